package yamlerror

import (
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

func TestExplain(t *testing.T) {
	for text, want := range map[string]string{
		"a: 1\n":                      "<nil>",
		"a: b: c":                     "line 1: mapping values are not allowed",
		"a:\n  b: 1\n c: 2\nd: 1\n":   "line 3: did not find expected key",
		"a: 1\nb\n\n# c\nd: 2\n":      "line 2: could not find expected ':'",
		"a: 1\nb: 'x\nc: 2\nd: 3\n":   "line 2: found unexpected end of stream",
		"a: 1\nb: \"x\n  y \\q\"\n":   "line 3: found unknown escape character",
		"a: [1, 2\nb: 3\nc: 4\n":      "line 2: did not find expected ',' or ']' for the bracket in line 1",
		"a: 1\nb: {c: 1,\n  d: 2\n":   "line 3: did not find expected ',' or '}' for the bracket in line 2",
		"a: 1\r\nb: \x01\r\nc: 1\r\n": "line 2: control characters are not allowed",
		"a: 1\n\nb: *x\nc: 1\n":       "line 3: unknown anchor 'x' referenced",
		"a: 1\nb: x\n\ty: 1\nc: 1\n":  "line 3: found a tab character that violates indentation; indent with spaces",
	} {
		got := fmt.Sprint(Explain([]byte(text), yaml.Unmarshal([]byte(text), new(yaml.Node))))
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %q, want %q at the start", text, got, want)
		}
	}
}
