package installation

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
)

// pythonToken matches what is skipped, or in its group: a string, a word or number, an operator, any other character.
var pythonToken = lazyregexp.New(`^(?:[ \t\f]+|#.*|\\\n|(` +
	`(?i:[rubf]{0,2})(?:"""(?s:\\.|[^\\])*?"""|'''(?s:\\.|[^\\])*?'''|"(?:\\(?s:.)|[^"\\\n])*"|'(?:\\(?s:.)|[^'\\\n])*')` +
	`|\d[\w.]*|\w+|[-+*/|=!<>]=|(?s:.)))`)

// statement is the tokens of one statement of Python.
type statement struct {
	line     int
	indented bool
	tokens   []string
	depths   []int // of the tokens, in brackets
}

// parsePython reads the assignments of literals in Python source. Nothing is run.
func parsePython(text string) (map[string]setting, error) {
	statements, err := splitStatements(text)
	if err != nil {
		return nil, err
	}
	found := map[string]setting{}
	for _, s := range statements {
		for i, name := range s.tokens[:len(s.tokens)-1] {
			next := s.tokens[i+1]
			assigned := slices.Contains([]string{"=", "+=", "-=", "*=", "|="}, next)
			changed := (i == 0 || s.tokens[i-1] == ":") && (next == "[" || next == "." || next == "," || next == ":")
			if s.depths[i] > 0 || !slices.Contains(settingNames, name) || !assigned && !changed {
				continue
			}
			rest := tokens(s.tokens[i+2:])
			value, ok := rest.literal(0)
			if i > 0 || s.indented || next != "=" || !ok || len(rest) > 0 {
				return nil, computed(s.line, name)
			}
			found[name] = setting{line: s.line, value: value, python: true}
		}
	}
	return found, nil
}

func splitStatements(text string) (all []statement, err error) {
	current := statement{}
	for line, depth, lineStart := 1, 0, true; text != ""; {
		m := pythonToken.FindStringSubmatch(text)
		switch token := m[1]; {
		case token == "":
			current.indented = current.indented || lineStart && depth == 0 && m[0][0] != '#'
		case depth == 0 && (token == "\n" || token == ";"):
			if len(current.tokens) > 0 {
				all = append(all, current)
			}
			// What follows "if x: a = 1;" is as conditional as an indented line.
			current = statement{indented: token == ";" && (current.indented || slices.Contains(current.tokens, "if"))}
		case token == `"` || token == "'":
			return nil, fmt.Errorf("line %d: a quote is not closed", line)
		case token != "\n":
			if len(current.tokens) == 0 {
				current.line = line
			}
			current.tokens, current.depths = append(current.tokens, token), append(current.depths, depth)
			if token == "(" || token == "[" || token == "{" {
				depth++
			} else if token == ")" || token == "]" || token == "}" {
				depth = max(depth-1, 0)
			}
		}
		text, line, lineStart = text[len(m[0]):], line+strings.Count(m[0], "\n"), m[0] == "\n"
		if text == "" && depth > 0 {
			return nil, fmt.Errorf("line %d: a bracket is not closed", current.line)
		}
	}
	if len(current.tokens) > 0 {
		all = append(all, current)
	}
	return all, nil
}

// tokens is the rest of a statement.
type tokens []string

// take removes the first token if it is this one.
func (t *tokens) take(token string) bool {
	if len(*t) == 0 || (*t)[0] != token {
		return false
	}
	*t = (*t)[1:]
	return true
}

const maxNesting = 20

// literal reads a string, a whole number, True, False, None, or a list, tuple or dict of these.
func (t *tokens) literal(depth int) (value any, ok bool) {
	switch {
	case len(*t) == 0 || depth > maxNesting:
		return nil, false
	case t.take("True"):
		return true, true
	case t.take("False"):
		return false, true
	case t.take("None"):
		return nil, true
	case t.take("["):
		return t.list("]", depth)
	case t.take("("):
		start := *t
		if value, ok := t.literal(depth + 1); ok && t.take(")") {
			return value, true // no tuple
		} else if !ok && len(start) > 0 && start[0] != ")" {
			return nil, false
		} else if ok && t.take(",") {
			rest, ok := t.list(")", depth)
			return append([]any{value}, rest...), ok
		}
		return []any{}, t.take(")")
	case t.take("{"):
		return t.dict(depth)
	}
	if n, err := strconv.ParseInt((*t)[0], 0, 64); err == nil {
		*t = (*t)[1:]
		return json.Number(strconv.FormatInt(n, 10)), true
	}
	var text strings.Builder
	for ; len(*t) > 0; *t = (*t)[1:] { // strings that follow each other are one
		part, isString := pythonString((*t)[0])
		if !isString {
			break
		}
		text.WriteString(part)
		ok = true
	}
	return text.String(), ok
}

func (t *tokens) list(end string, depth int) ([]any, bool) {
	list := []any{}
	for !t.take(end) {
		value, ok := t.literal(depth + 1)
		if !ok {
			return nil, false
		}
		if list = append(list, value); !t.take(",") {
			return list, t.take(end)
		}
	}
	return list, true
}

func (t *tokens) dict(depth int) (map[string]any, bool) {
	dict := map[string]any{}
	for !t.take("}") {
		key, ok := t.literal(depth + 1)
		if !ok || !t.take(":") {
			return nil, false
		}
		if dict[fmt.Sprint(key)], ok = t.literal(depth + 1); !ok {
			return nil, false
		}
		if !t.take(",") {
			return dict, t.take("}")
		}
	}
	return dict, true
}

// pythonString returns the value of a token that is a string without fields.
func pythonString(token string) (string, bool) {
	start := strings.IndexAny(token, `'"`)
	if start < 0 {
		return "", false
	}
	prefix, quoted, quotes := strings.ToLower(token[:start]), token[start:], 1
	if len(quoted) >= 6 && quoted[1] == quoted[0] {
		quotes = 3
	}
	body := quoted[quotes : len(quoted)-quotes]
	if strings.Contains(prefix, "f") && strings.ContainsAny(body, "{}") {
		return "", false
	}
	if strings.Contains(prefix, "r") {
		return body, true
	}
	var text strings.Builder
	for body != "" {
		r, _, rest, err := strconv.UnquoteChar(body, 0)
		switch {
		case strings.HasPrefix(body, "\\\n"):
			body = body[2:]
			continue
		case strings.HasPrefix(body, `\'`), strings.HasPrefix(body, `\"`):
			r, rest = rune(body[1]), body[2:]
		case err != nil: // Python keeps a backslash that means nothing
			r, rest = rune(body[0]), body[1:]
		}
		text.WriteRune(r)
		body = rest
	}
	return text.String(), true
}
