package returned

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"consort/shared/lazyregexp"
)

var (
	startsList = lazyregexp.New(`^\[\s*[-\d"{\[\]]`)

	// objectAfterRemarks matches JSON with comments before it, which would otherwise be read as a table.
	objectAfterRemarks = lazyregexp.New(`^(?:(?://|#).*\n\s*|/\*(?s:.*?)\*/\s*)+\[?\s*\{`)

	// notFinite matches strings, and what Python and C write outside of them for numbers that JSON lacks.
	notFinite = lazyregexp.New(`"(?:[^"\\]|\\.)*"|[-+]?\b(?i:nan|infinity|inf)\b`)
)

// notFiniteMark begins the strings that represent such numbers.
const notFiniteMark = `"\u0000`

func parseJSON(text string) (*Set, error) {
	data := []byte(notFinite.ReplaceAllStringFunc(text, func(found string) string {
		if found[0] == '"' {
			return found
		}
		return notFiniteMark + found + `"`
	}))

	var whole json.RawMessage
	if err := json.Unmarshal(data, &whole); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			err = fmt.Errorf("line %d: %w", 1+bytes.Count(data[:max(syntax.Offset-1, 0)], []byte("\n")), err)
		}
		return nil, fmt.Errorf("the file is not valid JSON: %w", err)
	}
	if whole = onlyElement(whole); whole[0] != '{' {
		return nil, errors.New(`the file must contain one JSON object, such as {"period": 11.0}`)
	}
	return readMembers(json.NewDecoder(bytes.NewReader(whole)))
}

// readMembers reads an object in the order of its file.
func readMembers(in *json.Decoder) (*Set, error) {
	if _, err := in.Token(); err != nil {
		return nil, err
	}
	s := new(Set)
	for in.More() {
		var member json.RawMessage
		key, err := in.Token()
		if err := errors.Join(err, in.Decode(&member)); err != nil {
			return nil, err
		}

		name, _ := key.(string)
		if member = onlyElement(member); member[0] == '{' || member[0] == '[' {
			s.notef("%.70q is left out: a value must be a number, a string, true, false or null, not a list or an "+
				"object", name)
			continue
		}
		v := scalar(string(member))
		v.Name = name
		s.Values = append(s.Values, v)
	}
	return s, nil
}

// onlyElement returns the element of a list of one, and anything else as it is. R writes each value as such a list, and
// pandas a table of one row.
func onlyElement(data json.RawMessage) json.RawMessage {
	var list []json.RawMessage
	if data[0] == '[' && json.Unmarshal(data, &list) == nil && len(list) == 1 {
		return list[0]
	}
	return data
}

// scalar converts valid JSON.
func scalar(data string) Value {
	switch {
	case data == "null":
		return Value{Type: Text}
	case data == "true" || data == "false":
		return Value{Text: data, Type: Boolean}
	}
	if text, t := ParseNumber(strings.TrimSuffix(strings.TrimPrefix(data, notFiniteMark), `"`)); t != Text {
		return Value{Text: text, Type: t}
	}
	v := Value{Type: Text}
	_ = json.Unmarshal([]byte(data), &v.Text) // only a string is left
	return v
}
