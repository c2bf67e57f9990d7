package inputschema

import (
	"fmt"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/testenv"
)

const modelSchema = `{
  "$schema": "http://json-schema.org/draft-07/schema#",
  "type": "object", "required": ["components"], "additionalProperties": false,
  "properties": {
    "components": {"type": "array", "items": {"$ref": "parts/component.yaml"}},
    "verbose": {"type": "boolean"}, "mode": {"enum": ["on", "off"]}, "date": {"type": "string"}, "common": {},
    "seed": {"anyOf": [{"type": "integer"}, {"type": "null"}]}
  }
}`

const componentSchema = `required: [name]
properties:
  name: {type: string}
  index: {type: number, maximum: 5}
  amplitude: {type: number, exclusiveMinimum: 1.0e-15}
  spatial:
    oneOf: [{type: "null"}, {type: object, properties: {radius: {type: number}}}]
`

func mustCompile(t testing.TB, file, schema string) *Schema {
	t.Helper()
	s, err := Compile(t.Context(), &definition.Input{File: file, Schema: "a schema.json"}, definition.NewFiles(map[string][]byte{
		"a schema.json": []byte(schema), "parts/component.yaml": []byte(componentSchema),
	}))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mistakesOf(t *testing.T, s *Schema, data []byte) []Mistake {
	t.Helper()
	mistakes, err := s.Check(t.Context(), data)
	if err != nil {
		t.Fatal(err)
	}
	return mistakes
}

func checked(t *testing.T, s *Schema, text string) string {
	var lines []string
	for _, m := range mistakesOf(t, s, []byte(text)) {
		lines = append(lines, m.Error())
	}
	return strings.Join(lines, "\n")
}

func TestYAML(t *testing.T) {
	s := mustCompile(t, "model.yaml", modelSchema)
	const start = "# a model\ncomponents:\n- name: a\n"
	for text, want := range map[string]string{
		start: "",
		start + "  amplitude: 1e-12\n  index: 0x2\n":               "",
		start + "verbose: yes\ndate: 2026-01-02\n":                 "",
		start + "mode: on\n":                                       "",
		"common: &c {name: a}\ncomponents:\n- <<: *c\n":            "",
		"\ufeffcomponents:\r\n- name: é\r\n  index: 2\r\n":         "",
		"{\n\t\"components\": [{\"name\": \"\\ud83d\\ude00\"}]\n}": "",

		start + "  index: 2,6\n":                        "line 4: components[0].index: must be of type number, not string",
		start + "  index: .inf\n":                       "line 4: components[0].index: must be at most 5, not 1.7976931348623157e+308",
		start + "  amplitude: 0\n":                      "line 4: components[0].amplitude: must be above 1e-15, not 0",
		start + "- index: 1\nverbos: true\n":            "line 4: components[1]: is missing the key name\nline 5: verbos: unknown key",
		start + "  spatial:\n    radius: big\n":         "line 5: components[0].spatial.radius: must be of type number, not string",
		start + "seed: x\n":                             "line 4: seed: must be of type integer, not string; or must be of type null, not string",
		"common: &c {name: 1}\ncomponents:\n- <<: *c\n": "line 1: components[0].name: must be of type string, not number",
		"components:\r- name: 1\r":                      "line 2: components[0].name: must be of type string, not number",

		"":                                   "line 1: must be of type object, not null",
		start + "  name: b\n":                "line 4: name: this key already appears in line 3",
		start + "  index: 1\n index: 2\n":    "line 5: not valid YAML: did not find expected key",
		start + "seed: [1,\n  2\n":           "line 5: not valid YAML: did not find expected ',' or ']' for the bracket in line 4",
		start + "seed: *nothing\nmode: on\n": "line 4: not valid YAML: unknown anchor 'nothing' referenced",
		start + "---\na: 1\n":                "line 4: not valid YAML: a second YAML document begins here; the file must have only one",
		"seed:\n\ta: 1\n": "line 2: not valid YAML: found character that cannot start any token; " +
			"indent with spaces, not with tabs",
		"a: &a [*a]":                   "line 1: the file has more than 200000 values, or more than 100 levels",
		strings.Repeat(" ", MaxSize+1): "is larger than 1 MiB, which is the limit for checking against a schema",
	} {
		if got := checked(t, s, text); got != want {
			t.Errorf("%.100q:\ngot  %s\nwant %s", text, got, want)
		}
	}
}

func TestJSON(t *testing.T) {
	s := mustCompile(t, "model.json", modelSchema)
	for text, want := range map[string]string{
		`{"components": [], "seed": 1e3}`:                             "",
		"{\"components\": [\n {\"name\": \"a\"},\n {\"name\":\n 3}]}": "line 3: components[1].name: must be of type string, not number",
		"{\n\"components\": [],\n}\n":                                 "line 3: not valid JSON: invalid character '}' looking for beginning of object key string",
		"components: []\n":                                            "line 1: not valid JSON: invalid character 'c' looking for beginning of value",
		`{"components": [], "verbose": "yes"}`:                        "line 1: verbose: must be of type boolean, not string",
	} {
		if got := checked(t, s, text); got != want {
			t.Errorf("%q:\ngot  %s\nwant %s", text, got, want)
		}
	}
	many := mistakesOf(t, s, []byte(`{"components": [`+strings.Repeat("1e999999999,\n{},\n", 50)+`{}]}`))
	if got, want := many[len(many)-1].Error(), "line 22: 41 more errors from here on"; len(many) != 11 || got != want {
		t.Errorf("got %d mistakes that end with %q, want 11 and %q", len(many), got, want)
	}
}

// TestNestedAlternatives has schemas whose work would double with each level of the file.
func TestNestedAlternatives(t *testing.T) {
	operation := func(name string) string {
		return `{"type": "object", "required": ["op", "parts"], "properties": {"op": {"const": "` + name + `"},
			"parts": {"type": "array", "items": {"$ref": "#"}}}}`
	}
	nested := func(leaf string) string {
		return strings.Repeat("{op: sum, parts: [", 45) + leaf + strings.Repeat("]}", 45)
	}
	alternatives := `[{"type": "string"}, ` + operation("product") + `, ` + operation("sum") + `, ` + operation("x") + `]}`
	const wrong = "must be of type string, not number; or must be of type object, not number"
	for _, c := range []struct{ schema, text, want string }{
		{`{"oneOf": ` + alternatives, nested("a"), ""},
		{`{"oneOf": ` + alternatives, nested("1"), wrong},
		{`{"anyOf": ` + alternatives, nested("1"), wrong},
		{`{"unevaluatedProperties": false, "oneOf": ` + alternatives, nested("a"), ""},
		{`{"type": "array", "allOf": [{"items": {"$ref": "#"}}, {"items": {"$ref": "#"}}]}`,
			strings.Repeat("[", 60) + "1" + strings.Repeat("]", 60), "must be of type array, not number"},
	} {
		s, got := mustCompile(t, "a", c.schema), ""
		testenv.CheckAllocations(t, 30<<20, func() { got = checked(t, s, c.text) })
		if !strings.HasSuffix(got, c.want) || strings.Contains(got, "\n") || c.want == "" && got != "" {
			t.Errorf("%.30s: got %q, want %q", c.schema, got, c.want)
		}
	}
}

func TestLimitsOfACheck(t *testing.T) {
	var chain strings.Builder
	for i := range 50 {
		fmt.Fprintf(&chain, `"%d": {"$ref": "#/$defs/%d"},`, i, i+1)
	}
	deep := func(text string) string { return strings.Repeat("[", 90) + text + strings.Repeat("]", 90) }
	for _, c := range []struct{ schema, text, want string }{
		{`{"pattern": "(a?){1000}(b?){1000}(c?){1000}x"}`, strings.Repeat("a", 500_000), errSteps.Error()},
		{`{"$ref": "#/$defs/0", "$defs": {` + chain.String() + `"50": {"items": {"$ref": "#"}}}}`, deep(""), errNesting.Error()},
		{`{"prefixItems": [{"$ref": "#"}], "items": false}`, deep(strings.Repeat("1,", 25_000) + "1"), errRoom.Error()},
		{`{"items": false}`, "[" + strings.Repeat("1,", 5000) + "1]", "at least 990 more errors from here on"},
		{`{}`, "[" + strings.Repeat("?,", 500_000) + "]", "to be checked as YAML"},
	} {
		s := mustCompile(t, "a", c.schema)
		if got := checked(t, s, c.text); !strings.HasSuffix(got, c.want) {
			t.Errorf("%.30s: got %.500q, want %q", c.schema, got, c.want)
		}
		if got := checked(t, s, "1"); got != "" {
			t.Errorf("%.30s, the next file: got %q, want no mistake", c.schema, got)
		}
	}
}

// TestReferencesAndFormats checks what depends on parts of the library that the guards replace.
func TestReferencesAndFormats(t *testing.T) {
	const tree = `{"$ref": "tree", "$defs": {"leaf": {"$dynamicAnchor": "leaf", "type": "string"},
		"tree": {"$id": "tree", "items": {"$dynamicRef": "#leaf"}, "$defs": {"any": {"$dynamicAnchor": "leaf"}}}}}`
	const closed = `{"allOf": [{"properties": {"a": true}}], "unevaluatedProperties": false}`
	const regex = `{"$schema": "http://json-schema.org/draft-07/schema#", "format": "regex"}`
	for _, c := range []struct{ schema, text, want string }{
		{tree, "[a]", ""}, {tree, "[1]", "line 1: [0]: must be of type string, not number"},
		{closed, "a: 1", ""}, {closed, "b: 1", "line 1: b: is not allowed here"},
		{regex, "a+", ""}, {regex, "a(", "missing closing )"},
		{`{"$ref": "#"}`, "1", "reference cycle"},
	} {
		if got := checked(t, mustCompile(t, "a", c.schema), c.text); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%.30s, %s: got %q, want %q", c.schema, c.text, got, c.want)
		}
	}
}

func TestCheckBundle(t *testing.T) {
	for schema, want := range map[string]string{
		`{"type": "object"}`:                                     "<nil>",
		`{"properties": {"b": {"type": "string"}}}`:              "example.yaml:2: b: must be of type string, not number",
		"{\n\"type\" 1}":                                         "schema.json:2: not valid JSON",
		`{"allOf": [` + strings.Repeat("{},", maxParts) + "{}]}": "more than 20000 objects",
		`{"type": "nothing"}`:                                    "schema.json: is not a valid JSON Schema",
		`{"$ref": "https://schemas.example/a"}`:                  `the file is not listed in the definition's "files"`,
		`{"$ref": "../other.json"}`:                              `the file is not listed in the definition's "files"`,
	} {
		b, err := definition.FromFiles(map[string][]byte{
			definition.MainFile: []byte(`format = 2
name = "a"
version = "1"
title = "A"
files = ["schema.json", "example.yaml"]
input = [{ name = "config", example = "example.yaml", schema = "schema.json" }]
output = [{ name = "out", main = true, file = "out" }]
run.command = ["true"]`),
			"schema.json": []byte(schema), "example.yaml": []byte("a: 1\nb: 2\n"),
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(CheckBundle(t.Context(), b)); !strings.Contains(got, want) {
			t.Errorf("%.100s: got %s, want %s", schema, got, want)
		}
	}
}

func FuzzCheck(f *testing.F) {
	f.Add("components:\n- &a {name: a, index: 2}\n- <<: [*a]\nverbose: off\n")
	f.Add(`{"components": [{"name": "a", "amplitude": 1e-9}], "seed": null}`)
	s := mustCompile(f, "model.yaml", modelSchema)
	f.Fuzz(func(t *testing.T, text string) {
		var mistakes []Mistake
		testenv.CheckAllocations(t, 200<<20, func() { mistakes = mistakesOf(t, s, []byte(text)) }) // aliases multiply
		for _, m := range mistakes {
			if m.Why == "" || m.Line < 0 || m.Line > len(text)+2 {
				t.Errorf("a mistake without a reason, or outside of the file: %+v", m)
			}
		}
	})
}

func TestAliasesOfLongTextsAreLimited(t *testing.T) {
	long := strings.Repeat("a", 100_000)
	for _, value := range []string{long, "{? " + long + " : 1}"} {
		_, mistake := read(nil, []byte("s: &s "+value+"\nl: ["+strings.Repeat("*s,", 100)+"]"), false)
		if mistake == nil || !strings.Contains(mistake.Why, "8 MiB of text") {
			t.Errorf("%.10s: got %v, want the limit of text", value, mistake)
		}
	}
}

func TestPatternsAreCountedBeforeTheyAreParsed(t *testing.T) {
	classes := `"` + strings.Repeat(`\\pL`, 30_000) + `"`
	ctx, counted := meter.NewQueue().Begin(t.Context(), func() bool { return false })
	defer counted.Close()
	s := mustCompile(t, "a.json", `{"$schema": "http://json-schema.org/draft-07/schema#", "format": "regex"}`)
	testenv.CheckAllocations(t, 16<<20, func() {
		files := definition.NewFiles(map[string][]byte{"s.json": []byte(`{"pattern": ` + classes + `}`)})
		if _, err := Compile(ctx, &definition.Input{Schema: "s.json"}, files); !meter.Stopped(err) {
			t.Errorf("in a schema: got %.200v, want the limit of memory", err)
		}
		if got := checked(t, s, classes); got == "" {
			t.Error("as a value: got no mistake, want one")
		}
		if got := checked(t, s, `"`+strings.Repeat(`\\pL`, 100)+`"`); got != "" {
			t.Errorf("a smaller value: got %.200q, want no mistake", got)
		}
	})
}
