package main

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/invopop/jsonschema"

	"consort/coordinator/api/route"
)

const referenceHead = `# Reference of the JSON API

[The guide](../users/json-api.md) shows its use. All paths are below ` + "`/api/v1`" + `. Any route can answer with a
[Problem](#problem). ` + "`scripts/generate`" + ` writes this page from the declarations of the routes.
`

// page is a Markdown file.
type page struct{ bytes.Buffer }

const pageWidth = 120

// paragraph writes text in lines that fit the page. Those after the first begin with indent.
func (p *page) paragraph(indent, text string) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		switch {
		case line == "":
			line = word
		case utf8.RuneCountInString(line+" "+word) > pageWidth:
			p.WriteString(line + "\n")
			line = indent + word
		default:
			line += " " + word
		}
	}
	p.WriteString(line + "\n")
}

func (p *page) item(format string, args ...any) { p.paragraph("  ", "- "+fmt.Sprintf(format, args...)) }

// plain keeps the characters of a comment from becoming markup.
var plain = strings.NewReplacer("*", `\*`, "<", `\<`, "[", `\[`).Replace

// reference returns the page of the manual.
func reference(groups []route.Group, t *types) []byte {
	p := &page{}
	p.WriteString(referenceHead)
	for _, g := range groups {
		fmt.Fprintf(p, "\n## Routes: %s\n", strings.ToLower(g.Title))
		for _, r := range g.Routes {
			p.route(r, t)
		}
	}
	p.WriteString("\n## Types\n\nA field with a question mark can be absent.\n")
	for _, name := range slices.Sorted(maps.Keys(t.named)) {
		p.namedType(name, t.named[name])
	}
	return p.Bytes()
}

func (p *page) route(r *route.Route, t *types) {
	fmt.Fprintf(p, "\n### `%s %s`\n\n", r.Method, templateOf(r))
	p.paragraph("", plain(r.Summary+". "+r.Details))
	p.WriteString("\n")
	for _, in := range placesOf(r) {
		for _, one := range in.parameters {
			facts := in.name
			if one.Many {
				facts += ", repeatable"
			}
			if one.IsRequired && in.name != "path" {
				facts += ", required"
			}
			p.item("`%s` (%s): %s", one.Name, facts, plain(one.About))
		}
	}
	switch {
	case r.BodyIsOptional:
		p.item("Body, optional: %s. %s", typeText(t.of(r.Body)), filesText[r.Files])
	case r.Body != nil:
		p.item("Body: %s. %s", typeText(t.of(r.Body)), filesText[r.Files])
	case r.Files != "":
		p.item("Body: %s", filesText[r.Files])
	}
	for _, a := range r.Answers {
		p.item("Answer %d: %s", a.Status, answerText(a, t))
	}
}

func answerText(a route.Answer, t *types) string {
	var parts []string
	if len(a.Types) > 0 {
		parts = append(parts, "`"+strings.Join(mediaTypes(a), "`, `")+"`")
	}
	if a.JSON != nil {
		parts = append(parts, typeText(t.of(a.JSON)))
	}
	text := cmp.Or(strings.Join(parts, " with "), "no body") + "."
	for _, h := range a.Headers {
		text += fmt.Sprintf(" Header `%s`: %s.", h.Name, plain(h.About))
	}
	return text
}

func (p *page) namedType(name string, s *jsonschema.Schema) {
	fmt.Fprintf(p, "\n### %s\n\n", name)
	p.paragraph("", plain(s.Description))
	if s.Properties.Len() > 0 {
		p.WriteString("\n")
	}
	for field, part := range s.Properties.FromOldest() {
		mark, about := "?", part.Description
		if slices.Contains(s.Required, field) {
			mark = ""
		}
		if len(part.OneOf) > 0 {
			about = part.OneOf[0].Description
		}
		if about != "" {
			about = ": " + plain(about)
		}
		p.item("`%s`%s (%s)%s", field, mark, typeText(part), about)
	}
}

func typeText(s *jsonschema.Schema) string {
	switch name := strings.TrimPrefix(s.Ref, componentPrefix); {
	case name != "":
		return fmt.Sprintf("[%s](#%s)", name, strings.ToLower(name))
	case len(s.OneOf) > 0:
		return typeText(s.OneOf[0]) + ", or null"
	case s.Type == "array":
		return "array of " + typeText(s.Items)
	case s.AdditionalProperties != nil:
		return "object of " + typeText(s.AdditionalProperties)
	case len(s.Enum) > 0:
		return "[phase](../users/json-api.md#phases)"
	case s.Format == "date-time":
		return "time"
	}
	return cmp.Or(s.Type, "any value")
}
