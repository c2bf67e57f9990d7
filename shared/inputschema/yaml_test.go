package inputschema

import (
	"strings"
	"testing"
)

// TestErrorInLargeYAML counts allocations, which show how often a text is parsed, in place of time.
func TestErrorInLargeYAML(t *testing.T) {
	half := strings.Repeat("- name: "+strings.Repeat("long", 90)+"\n  index: 2.5\n", 1000)
	once := testing.AllocsPerRun(1, func() { parseYAML(nil, []byte(half+half)) })
	for _, c := range []struct {
		text  string
		line  int
		words string
	}{
		{half + half + " index: 2\n" + "- name: b\n", 4001, "did not find expected '-' indicator"},
		{half + "- name: 'a\n" + half, 2001, "found unexpected end of stream"},
		{half + half + "- *nothing\n" + strings.Repeat("\n", 9000), 4001, "the cause can be in an earlier line"},
	} {
		var m *Mistake
		cost := testing.AllocsPerRun(1, func() { _, m = parseYAML(nil, []byte(c.text)) })
		isRight := m != nil && (m.Line == c.line || m.Line > c.line && strings.Contains(c.words, "earlier"))
		if !isRight || !strings.HasSuffix(m.Why, c.words) || cost > 7*once {
			t.Errorf("got %v at %.1f times the cost of parsing, want line %d and %q at 7 times at most",
				m, cost/once, c.line, c.words)
		}
	}
}
