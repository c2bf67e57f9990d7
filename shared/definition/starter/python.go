package starter

import (
	"bytes"
	"math"
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
)

// assignment is a statement of Python.
type assignment struct {
	line              int
	code              string // the whole statement with its indentation, without comments
	name              string // "" for any other statement
	annotation, value string
	comment           string // after the statement, or else on the lines above it
}

var (
	assignsName = lazyregexp.New(`(?s)^([\pL_][\pL\pN_]*)\s*(?::([^=]+))?=([^=].*)$`)
	lineEnds    = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	cellTitle   = lazyregexp.New(`(?i)^\s*#\s*parameters\b`)
)

// readAssignments splits Python into its statements.
func readAssignments(source string) (all []assignment) {
	var code []byte
	var after, above string
	depth, line, start := 0, 1, 1
	for token := range tokens(lineEnds.Replace(strings.TrimPrefix(source, "\ufeff")) + "\n") {
		line += strings.Count(token, "\n")
		switch {
		case token[0] == '#':
			after += " " + strings.TrimLeft(token, "# ")
		case token == "\\\n":
		case depth > 0 || token != "\n" && token != ";":
			code = append(code, token...)
			depth += nesting(token)
		case len(bytes.TrimSpace(code)) == 0:
			if above += after; after == "" || start == 1 && cellTitle.MatchString(source) {
				above = ""
			}
			code, after, start = code[:0], "", line
		default:
			a := assignment{line: start, code: string(code), value: string(bytes.TrimSpace(code)), comment: strings.TrimSpace(after)}
			if a.comment == "" {
				a.comment = strings.TrimSpace(above)
			}
			if len(all) > 0 && all[len(all)-1].line == start { // after a semicolon, blanks do not indent
				a.code = a.value
			}
			if m := assignsName.FindStringSubmatch(a.code); m != nil {
				a.name, a.annotation, a.value = m[1], strings.TrimSpace(m[2]), strings.TrimSpace(m[3])
			}
			all = append(all, a)
			code, after, above, start = code[:0], "", "", line
		}
	}
	return all
}

// literal is a value of Python.
type literal struct {
	kind   definition.Type // "" for None
	values []string        // texts without their quotes, numbers and booleans as TOML has them
	isList bool
}

// text returns "" for any value but a single text.
func (l literal) text() string {
	if l.kind != definition.String || l.isList {
		return ""
	}
	return l.values[0]
}

func (l literal) toml() string {
	switch {
	case l.kind == definition.String && l.isList:
		return quoteAll(l.values)
	case l.kind == definition.String:
		return quote(l.values[0])
	case l.isList:
		return "[" + strings.Join(l.values, ", ") + "]"
	}
	return l.values[0]
}

var (
	joinedTexts = lazyregexp.New(`^[(\s]*([rRuU]?""+[+\s]*)+[)\s]*$`)
	realNumber  = lazyregexp.New(`^[-+]?(\d[\d_]*\.?[\d_]*|\.\d[\d_]*)([eE][-+]?\d+)?$`)
	unescape    = strings.NewReplacer(`\\`, `\`, `\'`, `'`, `\"`, `"`, `\n`, "\n", `\t`, "\t", "\\\n", "")
	rareEscape  = lazyregexp.New(`\\[abfrvxuUN0-7]`)
)

// parseLiteral reads None, a boolean, a number, a text, or a list or tuple of values of one kind.
func parseLiteral(text string) (l literal, ok bool) {
	if n := len(text); n < 2 || text[:1]+text[n-1:] != "[]" && (text[:1]+text[n-1:] != "()" || !strings.Contains(withoutTexts(text), ",")) {
		return parseScalar(text)
	}

	if strings.ContainsAny(withoutTexts(text[1:len(text)-1]), ")]") { // such as [1] + [2]
		return l, false
	}

	l.isList = true
	for _, element := range split(text[1:len(text)-1], ",") {
		one, ok := parseScalar(element)
		switch {
		case ok && one.kind.Numeric() && l.kind.Numeric() && one.kind != l.kind:
			l.kind = definition.Double
		case !ok || one.kind == "" || l.kind != "" && one.kind != l.kind:
			return l, false
		default:
			l.kind = one.kind
		}
		l.values = append(l.values, one.values...)
	}
	return l, l.kind != ""
}

// parseText reads quoted texts that follow each other, or are joined by +.
func parseText(code string) (text string, ok bool) {
	if !joinedTexts.MatchString(withoutTexts(code)) {
		return "", false
	}
	isRaw := false
	for token := range tokens(code) {
		if len(token) == 1 {
			isRaw = token == "r" || token == "R"
			continue
		}
		mark := 1
		if len(token) >= 6 && token[0] == token[1] {
			mark = 3
		}
		part := token[mark : len(token)-mark]
		if !isRaw {
			if rareEscape.MatchString(strings.ReplaceAll(part, `\\`, "")) {
				return "", false
			}
			part = unescape.Replace(part)
		}
		text, isRaw = text+part, false
	}
	return text, true
}

func parseScalar(text string) (literal, bool) {
	one := func(kind definition.Type, value string) (literal, bool) {
		return literal{kind: kind, values: []string{value}}, true
	}
	if content, ok := parseText(text); ok {
		return one(definition.String, content)
	}
	if text == "True" || text == "False" {
		return one(definition.Boolean, strings.ToLower(text))
	}
	if n, err := strconv.ParseInt(text, 0, 64); err == nil {
		return one(definition.Long, strconv.FormatInt(n, 10))
	}
	x, err := strconv.ParseFloat(strings.ReplaceAll(text, "_", ""), 64)
	if err != nil || !realNumber.MatchString(text) || !strings.ContainsAny(text, ".eE") {
		return literal{}, text == "None"
	}
	if x == math.Trunc(x) && math.Abs(x) < 1e6 {
		return one(definition.Double, strconv.FormatFloat(x, 'f', 1, 64))
	}
	return one(definition.Double, strconv.FormatFloat(x, 'g', -1, 64))
}

var annotatedType = lazyregexp.New(`\b(bool|int|float|str)\b`)

var pythonTypes = map[string]definition.Type{
	"bool": definition.Boolean, "int": definition.Long, "float": definition.Double, "str": definition.String,
}

// typeOf returns the type of a parameter. The annotation decides for None, and makes a whole number a real one.
func (a assignment) typeOf(l literal) definition.Type {
	declared := pythonTypes[annotatedType.FindString(a.annotation)]
	if l.kind == "" || l.kind == definition.Long && declared == definition.Double {
		return declared
	}
	return l.kind
}
