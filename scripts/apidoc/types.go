package main

import (
	"encoding/json"
	"maps"
	"reflect"
	"strings"

	"consort/shared/uws"

	"github.com/invopop/jsonschema"
)

const componentPrefix = "#/components/schemas/"

// types collects the schemas of named types.
type types struct {
	reflector *jsonschema.Reflector
	named     jsonschema.Definitions
}

func newTypes() (*types, error) {
	// Answers get more fields in later versions, so clients must accept unknown ones.
	r := &jsonschema.Reflector{Anonymous: true, AllowAdditionalProperties: true, Namer: nameOf}
	if err := r.AddGoComments("consort", "shared/userapi", jsonschema.WithFullComment()); err != nil {
		return nil, err
	}
	for key, comment := range r.CommentMap {
		r.CommentMap[key] = strings.Join(strings.Fields(comment), " ")
	}
	return &types{r, jsonschema.Definitions{}}, nil
}

// nameOf keeps json.RawMessage, which is an alias of jsontext.Value, from being taken for userapi.Value.
func nameOf(t reflect.Type) string {
	if t == reflect.TypeFor[json.RawMessage]() {
		return "RawMessage"
	}
	return t.Name()
}

// of returns the schema of the type of a value, with references to named types.
func (t *types) of(value any) *jsonschema.Schema {
	s := t.reflector.Reflect(value)
	for name, named := range s.Definitions {
		refine(name, named)
	}
	walk(s, func(part *jsonschema.Schema) {
		part.Ref = strings.Replace(part.Ref, "#/$defs/", componentPrefix, 1)
	})
	maps.Copy(t.named, s.Definitions)
	s.Version, s.Definitions = "", nil
	return s
}

// refine adds what the Go type of a schema does not show.
func refine(name string, s *jsonschema.Schema) {
	scalarOr := func(more ...*jsonschema.Schema) *jsonschema.Schema {
		return &jsonschema.Schema{AnyOf: append([]*jsonschema.Schema{
			{Type: "string"}, {Type: "number"}, {Type: "boolean"},
		}, more...)}
	}
	arrayOf := func(item *jsonschema.Schema) *jsonschema.Schema {
		return &jsonschema.Schema{Type: "array", Items: item}
	}
	null := &jsonschema.Schema{Type: "null"}

	switch name {
	case "Fields":
		s.AdditionalProperties = scalarOr(arrayOf(scalarOr(arrayOf(scalarOr()))), null)
	case "Texts":
		s.Items = scalarOr(arrayOf(scalarOr()), null)
	case "Job", "SavedJob", "Summary", "Why", "Sweep", "SweepRow":
		phase := s.Properties.Value("phase")
		for _, p := range uws.Phases {
			phase.Enum = append(phase.Enum, p)
		}
	}
}

// walk visits a schema and all its parts.
func walk(s *jsonschema.Schema, visit func(*jsonschema.Schema)) {
	if s == nil {
		return
	}
	visit(s)
	walk(s.Items, visit)
	walk(s.AdditionalProperties, visit)
	for _, part := range s.OneOf {
		walk(part, visit)
	}
	for _, part := range s.Definitions {
		walk(part, visit)
	}
	for _, part := range s.Properties.FromOldest() {
		walk(part, visit)
	}
}
