package status

import (
	"strings"
	"testing"
)

func TestOnlyNamedCachesAreTrusted(t *testing.T) {
	const runs = "f <raw >d/cache >d/dump >out; edit raw; f <raw <d/cache >d/dump >out; "
	for events, isDoubted := range map[string]bool{
		"edit notes":                          true,
		"ignore d/cache":                      false,
		"ignore d":                            false,
		"rm d/dump; ignore d":                 true,
		"rm d/dump; ignore d; ignore d":       true,
		"rm d/dump; ignore d; ignore d/cache": false,
		"rm d/cache; ignore d/cache":          true,
	} {
		w := newWorld(t)
		w.do(runs + events)
		if _, lines := w.report(); strings.Contains(lines, "d/cache has data from before raw changed") != isDoubted {
			t.Errorf("after %q, have\n%s\nwant a doubt about d/cache: %v", events, lines, isDoubted)
		}
	}
}
