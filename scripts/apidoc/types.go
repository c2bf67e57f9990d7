package main

import (
	"maps"
	"reflect"
	"strings"

	"github.com/invopop/jsonschema"

	"consort/shared/userapi"
)

const componentPrefix = "#/components/schemas/"

// types collects the schemas of named types.
type types struct {
	reflector *jsonschema.Reflector
	named     jsonschema.Definitions
}

func newTypes() (*types, error) {
	// Answers get more fields in later versions, so clients must accept unknown ones.
	r := &jsonschema.Reflector{Anonymous: true, AllowAdditionalProperties: true}
	if err := r.AddGoComments("consort", "shared/userapi", jsonschema.WithFullComment()); err != nil {
		return nil, err
	}
	for key, comment := range r.CommentMap {
		r.CommentMap[key] = strings.Join(strings.Fields(comment), " ")
	}
	return &types{r, jsonschema.Definitions{}}, nil
}

// of returns the schema of the type of a value, with references to named types.
func (t *types) of(value any) *jsonschema.Schema {
	s := t.reflector.Reflect(value)
	if fields := s.Definitions[reflect.TypeFor[userapi.Fields]().Name()]; fields != nil {
		fields.AdditionalProperties = fieldValue()
	}
	walk(s, func(part *jsonschema.Schema) {
		part.Ref = strings.Replace(part.Ref, "#/$defs/", componentPrefix, 1)
	})
	maps.Copy(t.named, s.Definitions)
	s.Version, s.Definitions = "", nil
	return s
}

// fieldValue returns what userapi.Fields reads for one name.
func fieldValue() *jsonschema.Schema {
	scalarOr := func(more ...*jsonschema.Schema) *jsonschema.Schema {
		return &jsonschema.Schema{AnyOf: append([]*jsonschema.Schema{
			{Type: "string"}, {Type: "number"}, {Type: "boolean"},
		}, more...)}
	}
	arrayOf := func(item *jsonschema.Schema) *jsonschema.Schema {
		return &jsonschema.Schema{Type: "array", Items: item}
	}
	return scalarOr(arrayOf(scalarOr(arrayOf(scalarOr()))), &jsonschema.Schema{Type: "null"})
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
