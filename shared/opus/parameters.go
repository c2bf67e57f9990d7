package opus

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
	typed "consort/shared/value"
)

// kind returns the type that a parameter has in a definition.
func (p param) kind() definition.Type {
	switch kind := definition.Type(p.Datatype); {
	case kind == "short" || kind == "unsignedByte":
		return definition.Int
	case kind == definition.Boolean || kind.Numeric():
		return kind
	}
	return definition.String
}

// options returns the values that a parameter offers. If there are any, its default is one of them.
func (p param) options() (all []string) {
	declared, seen := definition.Parameter{Type: p.kind(), Verbatim: !p.kind().Textual()}, map[string]bool{}
	add := func(text string) {
		if standard := declared.Standard(text); text != "" && !seen[standard] {
			all, seen[standard] = append(all, text), true
		}
	}
	for _, o := range cmp.Or(p.Values, new(values)).Options {
		add(strings.TrimSpace(o.Text))
	}
	if all != nil {
		add(p.Value)
	}
	return all
}

// hasType reports whether a text is a value of the parameter's type.
func (p param) hasType(text string) bool {
	d := definition.Definition{Format: definition.Format, Parameters: []definition.Parameter{{
		Name: "p", Type: p.kind(), ArraySize: p.ArraySize, XType: p.XType, Verbatim: !p.kind().Textual(),
		Multiplicity: definition.Multiplicity{Min: 1, Max: 1},
	}}}
	checked, problems := d.Check(map[string][]string{"p": {text}}, false)
	got, _ := checked.Get("p")
	return problems == nil && slices.Equal(got, []string{strings.Join(strings.Fields(text), " ")})
}

// addParameter adds a parameter. Its default always reaches the script, because OPUS does not check it.
// A pattern is for text, and may be empty.
func (m *importer) addParameter(p param, pattern string) {
	t := m.addTable("parameter", p.Name, m.fields[p.Name])
	if !p.kind().Textual() {
		p.Value = strings.TrimSpace(p.Value)
	}
	if wider := wideTypes[p.kind()]; wider != "" && p.Value != "" && !p.hasType(p.Value) {
		p.Datatype = string(wider)
	}

	m.checkDefault(t, p.Value)
	if definition.ParseReference(p.Value).Kind == definition.FromURL {
		m.changes.add("parameter %s: OPUS would download the URL in its default, but Consort treats it as text. "+
			"For a file, make it an input",
			t.name)
	}

	kind := p.kind()
	if !kind.Textual() && p.Value != "" && !p.hasType(p.Value) { // such as INDEF
		m.changes.add("parameter %s became a string, because its default %.60q does not match its type; min and "+
			"max are not checked", t.name, p.Value)
		if p.options() == nil {
			pattern = regexp.QuoteMeta(p.Value) + "|" + typePatterns[kind]
		}
		kind, p.XType = definition.String, ""
	}
	t.setText("type", string(kind))
	if !kind.Textual() {
		t.setText("arraysize", p.ArraySize)
		t.set("verbatim", "true")
	}
	t.setText("pattern", pattern)
	t.args = []string{t.old + "={param." + t.name + "}"}
	if isFree := kind.Textual() && pattern+p.XType == "" && p.options() == nil; p.Value != "" || isFree {
		t.set("default", quote(p.Value))
	}
	if t.set("required", "false"); p.Value == "" { // the argument is left out if the parameter is not set
		t.args = slices.Insert(t.args, 0, t.old+"=")
	}
	if t.setText("group", "required"); p.Type == optional {
		t.setText("group", "advanced")
	}

	if limits := p.Values; limits != nil && kind.Numeric() {
		m.setLimit(t, "min", limits.Min, p.Value, -1)
		m.setLimit(t, "max", limits.Max, p.Value, +1)
	}
	var options []string
	for _, o := range p.options() {
		options = append(options, "{ value = "+quote(o)+" }")
	}
	if options != nil {
		t.set("options", "["+strings.Join(options, ", ")+"]")
	}

	t.setText("xtype", p.XType)
	t.setText("unit", p.Unit)
	t.setText("ucd", p.UCD)
	t.setText("utype", p.UType)
	t.setText("description", p.Description)
}

// checkDefault reports a default that the shell of OPUS expands.
func (m *importer) checkDefault(t *table, usual string) {
	if reads.MatchString(usual) || strings.Contains(usual, "$(") || strings.Contains(usual, "`") {
		m.changes.add("%s %s: the default %.60q is not expanded as in OPUS, whose shell replaced variables and "+
			"commands in it; compute the value in the script instead", t.kind, t.name, usual)
	}
}

// wideTypes are for parameters whose default does not fit into 32 bits.
var wideTypes = map[definition.Type]definition.Type{definition.Int: definition.Long, definition.Float: definition.Double}

// typePatterns match the values of a parameter that had to become text.
var typePatterns = map[definition.Type]string{
	definition.Long:    `[+-]?[0-9]+`,
	definition.Double:  `[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eEdD][+-]?[0-9]+)?`,
	definition.Boolean: `(?i:true|false|yes|no|on|off|[tfyn01])`,
}

// setLimit sets min or max. beyond is the sign of a comparison with a value that is outside of it.
func (m *importer) setLimit(t *table, key string, limit *value, usual string, beyond int) {
	if limit == nil || strings.TrimSpace(limit.Text) == "" {
		return
	}
	text := limit.Text
	bound, err := typed.ParseNumber(text)
	if n, usualErr := typed.ParseNumber(usual); err == nil && usualErr == nil && n.Compare(bound) == beyond {
		m.changes.add("parameter %s: its limit %s was changed to %s, because the default was out of range", t.name, key, usual)
		text = usual
	}
	t.set(key, number(text))
}

// number returns a number in TOML. A wrong one becomes a string, which is left out later.
func number(text string) string {
	if n, err := typed.ParseWhole(text, 64); err == nil {
		return strconv.FormatInt(n, 10)
	}
	n, err := typed.ParseNumber(text)
	switch {
	case err != nil || math.IsInf(n.Float(64), 0):
		return quote(text)
	case !strings.ContainsAny(n.String(), ".e"): // too long for an integer of TOML
		return n.String() + ".0"
	}
	return n.String()
}

// addFileName adds a parameter whose value is the file of a result.
func (m *importer) addFileName(p param) {
	pattern := `[\pL\pN_.+,=@:/-]+`
	if isPattern(p.Value) {
		pattern = `[\pL\pN_.+,=@:/*?\[\]-]+`
	}
	p.Datatype, p.XType, p.Value = "char", "", strings.TrimPrefix(p.Value, "./")
	if options := p.options(); options != nil {
		for i := range options {
			options[i] = regexp.QuoteMeta(options[i])
		}
		pattern = strings.Join(options, "|")
	}
	p.Values = nil
	m.addParameter(p, pattern)
}
