package jsonapi

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/setting"
)

const schemaType = "application/schema+json"

// schema is a JSON Schema of the draft 2020-12.
type schema = map[string]any

func (h *Handlers) getSchema(c *fiber.Ctx) error {
	published, err := h.findDefinition(c)
	if err != nil {
		return err
	}
	d := published.Definition
	return c.JSON(requestSchema(d, h.accountRunLimit(c, d)), schemaType)
}

// requestSchema returns the schema of userapi.CreateJob for a complete job of a definition. It has values in their
// standard spelling; the server also reads others, such as "3 keV". No input is required, because a file can come in
// another part of the request. maxRunSeconds is the longest run limit that is not refused, or 0.
func requestSchema(d *definition.Definition, maxRunSeconds int64) schema {
	values, required := schema{}, []string{}
	for i := range d.Parameters {
		p := &d.Parameters[i]
		values[p.Name] = parameterSchema(p)
		if p.Required {
			required = append(required, p.Name)
		}
	}
	for i := range d.Inputs {
		values[d.Inputs[i].Name] = inputSchema(&d.Inputs[i])
	}
	for _, kind := range definition.ResourceKinds {
		if !kind.IsFixed(d.Limits) {
			values[kind.Field()] = resourceSchema(kind, d.Limits)
		}
	}

	needed := []string{"definition"}
	if len(required) > 0 {
		needed = append(needed, "values")
	}
	s := objectSchema(needed, schema{
		"definition": schema{"type": "string", "default": d.Name + "@" + d.Version},
		"values":     objectSchema(required, values),
		"settings":   settingsSchema(maxRunSeconds),
		"run":        schema{"type": "boolean", "default": false},
		"reuse":      schema{"type": "boolean", "default": false},

		"allowRetracted": schema{"type": "boolean", "default": false},
	})
	s["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	return withTexts(s, "title", d.Title, "description", d.Description)
}

func objectSchema(required []string, properties schema) schema {
	return schema{"type": "object", "properties": properties, "required": required, "additionalProperties": false}
}

// withTexts sets keywords to texts, unless these are empty. pairs are keywords and texts.
func withTexts(s schema, pairs ...string) schema {
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			s[pairs[i]] = pairs[i+1]
		}
	}
	return s
}

// isArray reports whether one value of a parameter is several numbers or booleans.
func isArray(p *definition.Parameter) bool { return p.ArraySize != "" && !p.Type.Textual() }

func parameterSchema(p *definition.Parameter) schema {
	s := elementSchema(p)
	if isArray(p) {
		s = schema{"type": "array", "items": s}
		if n, err := strconv.Atoi(p.ArraySize); err == nil {
			s["minItems"], s["maxItems"] = n, n
		}
	}
	if len(p.Options) > 0 {
		var options []any
		for _, o := range p.Options {
			options = append(options, jsonValue(p, o.Value))
		}
		s["enum"] = options
	}
	s = repeated(s, p.Multiplicity)

	var usual []any
	for _, text := range p.Default {
		usual = append(usual, jsonValue(p, text))
	}
	switch {
	case p.Secret:
		s["writeOnly"] = true
	case len(usual) > 0 && p.Multiplicity.Many():
		s["default"] = usual
	case len(usual) > 0:
		s["default"] = usual[0]
	}
	return withTexts(s, "title", p.Title, "description", p.Description, "x-unit", p.Unit, "x-ucd", p.UCD, "x-xtype", p.XType)
}

// elementSchema returns the schema of one text, number or boolean of a parameter.
func elementSchema(p *definition.Parameter) schema {
	switch p.Type {
	case definition.Boolean:
		return schema{"type": "boolean"}
	case definition.Int, definition.Long:
		return numberSchema("integer", p.Min.String(), p.Max.String())
	case definition.Float, definition.Double:
		return numberSchema("number", p.Min.String(), p.Max.String())
	}
	s := schema{"type": "string"}
	if p.Type == definition.URI {
		s["format"] = "uri"
	}
	if p.Pattern != "" {
		s["pattern"] = "^(?:" + p.Pattern + ")$"
	}
	if p.MaxLength > 0 {
		s["maxLength"] = p.MaxLength
	}
	return s
}

// numberSchema leaves out limits that JSON cannot express, such as infinity.
func numberSchema(kind, least, most string) schema {
	s := schema{"type": kind}
	for keyword, limit := range map[string]string{"minimum": least, "maximum": most} {
		if json.Valid([]byte(limit)) {
			s[keyword] = json.Number(limit)
		}
	}
	return s
}

// jsonValue returns a stored value of a parameter in its type of JSON. A number that JSON lacks stays a string.
func jsonValue(p *definition.Parameter, text string) any {
	if p.Type.Textual() {
		return text
	}
	words := []any{}
	for word := range strings.FieldsSeq(p.Standard(text)) {
		if json.Valid([]byte(word)) {
			words = append(words, json.RawMessage(word))
		} else {
			words = append(words, word)
		}
	}
	if isArray(p) || len(words) != 1 {
		return words
	}
	return words[0]
}

// repeated returns the schema of several values, if the multiplicity allows them.
func repeated(one schema, m definition.Multiplicity) schema {
	if !m.Many() {
		return one
	}
	s := schema{"type": "array", "items": one, "minItems": m.Min}
	if m.Max != definition.Unbounded {
		s["maxItems"] = m.Max
	}
	return s
}

func inputSchema(in *definition.Input) schema {
	s := repeated(schema{"type": "string"}, definition.Multiplicity{Max: in.Multiplicity.Max}) // files can be added
	s["x-input"] = schema{"required": in.Required, "from": in.From, "contentType": append([]string{}, in.ContentType...)}
	return withTexts(s, "title", in.Title, "description", in.Description)
}

func resourceSchema(kind definition.ResourceKind, limits definition.Limits) schema {
	usual, least, most := kind.Limits(limits)
	if !json.Valid([]byte(most)) { // a size, such as 4GiB
		return schema{"type": "string", "title": kind.Title, "default": usual, "description": kind.Allowed(limits)}
	}
	s := numberSchema("integer", least, most)
	s["title"], s["default"] = kind.Title, json.Number(usual)
	return s
}

func settingsSchema(maxRunSeconds int64) schema {
	all := schema{}
	for _, row := range setting.All {
		s := schema{"type": "string"}
		switch {
		case row.Many():
			s = schema{"type": "array", "items": s}
		case row.Switch:
			s = schema{"type": "boolean"}
		case row.Field == setting.RunLimitField:
			s = schema{"type": "integer", "minimum": 0, "x-unit": "s"}
			if maxRunSeconds > 0 {
				s["maximum"] = maxRunSeconds
			}
		case row.Field == setting.PriorityField:
			s = schema{"type": "integer", "minimum": -state.MaxPriority, "maximum": state.MaxPriority, "default": 0}
		case row.Field == setting.NotifyField:
			s["enum"] = []string{setting.NotifyNone, state.NotifyMail, state.NotifyWebhook}
		}
		all[row.Field] = withTexts(s, "title", row.Title, "description", row.About)
	}
	return objectSchema([]string{}, all)
}
