package reproduce

import (
	"strings"
	"testing"

	"consort/shared/userapi"
)

func TestTrustedSites(t *testing.T) {
	sites := []userapi.Site{
		{Name: "oslo", Tags: []string{"gpu", "rome"}}, {Name: "rome", Tags: []string{"gpu"}},
		{Name: "desk.ada", Tags: []string{"gpu"}}, {Name: "gpu.ada"}, {Name: "rome.ada"}, {Name: "lab.bob"},
	}
	for words, want := range map[string]string{
		"rome": "rome", "rome gpu": "oslo rome", "desk": "desk.ada", "rome.ada": "rome.ada", "lab": "lab",
	} {
		if got := strings.Join(TrustedSites(strings.Fields(words), "ada", sites), " "); got != want {
			t.Errorf("--site %s: got %q, want %q", words, got, want)
		}
	}
}
