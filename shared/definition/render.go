package definition

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"consort/shared/lazyregexp"
)

// MaxConfig is the maximum size of a configuration file, in bytes.
const MaxConfig = 16 << 20

// RenderConfig returns a configuration file: its template with placeholders replaced by values. The style decides how
// values are written:
//
//	style     text          true     several     unset
//	plain     it's          true     a b c       nothing
//	ini       it's          true     a, b, c     nothing
//	namelist  'it''s'       .true.   'a', 'b'    nothing (a null value in Fortran)
//	json      "it's"        true     ["a", "b"]  null
//	yaml      "it's"        true     ["a", "b"]  null
//
// A float or double has a point, because PyYAML reads 1e-05 as text, and Fortran's formats scale a number without one.
// In format 1, plain and ini have the stored text, and whole numbers below a million get no point.
//
// It returns ErrNotRenderable if the style has no safe way to write a value.
func (d *Definition) RenderConfig(c ConfigFile, template []byte, ctx ArgvContext) ([]byte, error) {
	parts, err := parseParts(string(template))
	if err != nil {
		return nil, fmt.Errorf("read template %s: %w", c.Template, err)
	}

	var b strings.Builder
	for _, p := range parts {
		text := p.text
		if p.kind != literal {
			if text, err = d.renderPart(c.Style, ctx, p); err != nil {
				return nil, fmt.Errorf("render %s: %s: %w", c.File, p.name(), err)
			}
		}
		if b.Len()+len(text) > MaxConfig {
			return nil, fmt.Errorf("render %s: %w: the file would be larger than %d bytes", c.File, ErrNotRenderable, MaxConfig)
		}
		b.WriteString(text)
	}
	return []byte(b.String()), nil
}

// renderPart returns the text for one placeholder.
func (d *Definition) renderPart(style Style, ctx ArgvContext, p part) (string, error) {
	values := d.lookup(ctx, p)
	t, many, asSent := String, d.canHaveMany(p), false
	if p.kind == resourceRef {
		t = Long
	}
	if param := d.Parameter(p.text); p.kind == paramRef && param != nil {
		t, asSent = param.Type, param.Verbatim && (style == Plain || style == INI)
		if param.Verbatim && !asSent {
			values = slices.Clone(values)
			for i, v := range values {
				values[i] = param.Standard(v)
			}
		}
		if param.isArray() && !many { // write the elements of an array like several values
			many = true
			values = strings.Fields(strings.Join(values, " "))
		}
	}

	words := make([]string, len(values))
	for i, v := range values {
		if t.isReal() && !asSent && (d.Format >= 2 || style != Plain && style != INI) {
			v = style.spellReals(v, d.Format)
		}
		word, err := style.quote(t, v)
		if err != nil {
			return "", err
		}
		words[i] = word
	}
	return style.join(words, many), nil
}

var (
	yamlInfinity = strings.NewReplacer("+Inf", ".inf", "-Inf", "-.inf")
	smallWhole   = lazyregexp.New(`^-?[0-9]{1,6}$`)
)

// spellReals returns the numbers of a value so that readers of the style take them for real numbers.
func (s Style) spellReals(v string, format int) string {
	words := strings.Fields(v)
	for i, word := range words {
		digits, _, _ := strings.Cut(word, "e")
		if !strings.ContainsAny(digits, ".I") && (format >= 2 || !smallWhole.MatchString(word)) {
			words[i] = digits + ".0" + word[len(digits):]
		}
	}
	switch v = strings.Join(words, " "); s {
	case YAML:
		return yamlInfinity.Replace(v)
	case JSON:
		return jsonInfinity.Replace(v)
	}
	return v
}

// join joins quoted values.
func (s Style) join(words []string, many bool) string {
	switch s {
	case JSON, YAML:
		if len(words) == 0 {
			return "null"
		}
		if many {
			return "[" + strings.Join(words, ", ") + "]"
		}
		return words[0]
	case Plain:
		return strings.Join(words, " ")
	}
	return strings.Join(words, ", ")
}

// quote returns a value of type t in the syntax of the style.
func (s Style) quote(t Type, v string) (string, error) {
	if t == Boolean && s == Namelist {
		return "." + v + ".", nil
	}
	if !t.Textual() {
		return v, nil
	}
	if s == JSON || s == YAML {
		text, err := marshalJSON(v)
		return escapeC1(string(text)), err
	}
	if strings.ContainsFunc(v, unicode.IsControl) {
		return "", fmt.Errorf("%w: it contains a line break or another control character", ErrNotRenderable)
	}
	if s == Namelist {
		return "'" + strings.ReplaceAll(v, "'", "''") + "'", nil
	}
	return v, nil
}

// escapeC1 escapes control characters that are allowed in JSON strings but not in YAML.
func escapeC1(s string) string {
	if !strings.ContainsFunc(s, yamlForbids) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if yamlForbids(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
			continue
		}
		b.WriteRune(r)
	}
	return b.String()
}

func yamlForbids(r rune) bool { return r >= 0x7f && r < 0xa0 || r == 0xFEFF }

// checkTemplate checks the placeholders of a template. It refuses free text: many programs do not read quoted text in
// configuration files correctly.
func (l *lint) checkTemplate(key string, d *Definition, c ConfigFile, text []byte) {
	if l.templates += len(text); l.templates > maxTemplates {
		l.add(key, "the templates together are larger than %d MiB", maxTemplates>>20)
		return
	}
	parts, err := parseParts(string(text))
	if err != nil {
		l.add(key, "%s: %v", c.Template, err)
		return
	}
	if !l.countPlaceholders(key, parts) {
		return
	}

	var reported []part
	for _, p := range parts {
		if p.kind == literal || slices.Contains(reported, p) {
			continue
		}
		reported = append(reported, p)
		if problem := d.placeholderProblem(p); problem != "" {
			l.add(key, "%s: %s", c.Template, problem)
			continue
		}
		if p.kind == jobRef {
			l.add(key, "%s: {%s} is only supported in run.command", c.Template, p.name())
		}
		param := d.ParameterOfValue(p.text)
		if p.kind == paramRef && param.Type.Textual() && len(param.Options) == 0 && param.Pattern == "" &&
			(d.Format < 2 || xtypes[param.XType].parse == nil) {
			l.add(key, "%s: {%s} can be any text; in configuration files, a text parameter needs options or a pattern",
				c.Template, p.name())
		}
	}
}

// PutsIntoText reports whether the path of an input becomes a part of a text that does not quote it: a configuration
// file of the style plain or ini, or an argument with several words, such as a command for a shell.
func (b *Bundle) PutsIntoText(in *Input) bool {
	placeholder := in.placeholder()
	for _, c := range b.Definition.Config {
		template := b.File(c.Template)
		if (c.Style == Plain || c.Style == INI) && template != nil && strings.Contains(string(template.Data), placeholder) {
			return true
		}
	}
	return slices.ContainsFunc(b.Definition.Run.Command, func(e Element) bool {
		return slices.ContainsFunc(e.List, func(argument string) bool {
			return strings.Contains(argument, placeholder) && len(strings.Fields(argument)) > 1
		})
	})
}
