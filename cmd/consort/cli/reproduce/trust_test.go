package reproduce

import (
	"strings"
	"testing"

	"consort/shared/userapi"
)

func TestTrustedSites(t *testing.T) {
	sites := []userapi.Site{
		{Name: "oslo", Tags: []string{"gpu", "rome", "fast"}}, {Name: "rome", Tags: []string{"gpu"}},
		{Name: "desk.ada", Tags: []string{"gpu"}}, {Name: "fast.ada"}, {Name: "rome.ada"}, {Name: "lab.bob"},
	}
	for words, want := range map[string]string{
		"rome": "rome", "rome gpu": "oslo rome", "desk": "desk.ada", "rome.ada": "rome.ada", "lab": "lab", "fast": "",
	} {
		names, err := TrustedSites(strings.Fields(words), "ada", sites)
		if got := strings.Join(names, " "); got != want || (err != nil) != (want == "") {
			t.Errorf("--site %s: got %q, %v; want %q", words, got, err, want)
		}
	}
}
