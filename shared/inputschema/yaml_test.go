package inputschema

import (
	"strings"
	"testing"
)

func TestErrorInLargeYAML(t *testing.T) {
	half := strings.Repeat("- name: "+strings.Repeat("long", 90)+"\n  index: 2.5\n", 1000)
	for _, c := range []struct {
		text  string
		line  int
		words string
	}{
		{half + half + " index: 2\n" + "- name: b\n", 4001, "did not find expected '-' indicator"},
		{half + "- name: 'a\n" + half, 2001, "found unexpected end of stream"},
		{half + half + "- *nothing\n" + strings.Repeat("\n", 9000), 4001, "unknown anchor 'nothing' referenced"},
		{half + "- \x01\n" + half, 2001, "control characters are not allowed (value: 1)"},
	} {
		_, m := parseYAML(nil, []byte(c.text))
		if m == nil || m.Line != c.line || !strings.HasSuffix(m.Why, c.words) {
			t.Errorf("got %v, want line %d and %q", m, c.line, c.words)
		}
	}
}
