package delivery

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestRowMarkersKeepTheirFormats(t *testing.T) {
	for _, c := range []struct {
		row                   Row
		file, begun, finished string
	}{
		{Row{Sweep: "s1", IsAtSite: true}, ".consort-job", "unfinished s1\n", "j1 s1\n"},
		{
			Row{Sweep: "s1", IsAtSite: false}, ".consort-row.json", `{"sweep":"s1","job":"","files":null}`,
			`{"sweep":"s1","job":"j1","files":{"out":"aa"},"hasMetadata":true}`,
		},
	} {
		d := &Delivery{Job: "j1", Dir: t.TempDir(), Files: []*File{{Path: "out", SHA256: "aa"}}}
		check := func(err error, want string) {
			t.Helper()
			if got, _ := os.ReadFile(filepath.Join(d.Dir, c.file)); err != nil || string(got) != want {
				t.Errorf("%s has %q (%v), want %q", c.file, got, err, want)
			}
		}
		_, err := c.row.begin(d)
		check(err, c.begun)
		check(c.row.finish(d), c.finished)

		if err := os.WriteFile(filepath.Join(d.Dir, "out"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		other := Row{Sweep: "s2", IsAtSite: c.row.IsAtSite}
		if err := other.Check(d.Dir); !errors.Is(err, ErrForeign) {
			t.Errorf("%s: another sweep gets %v, want a refusal", c.file, err)
		}
		if isDelivered, err := c.row.begin(d); err != nil || isDelivered == c.row.IsAtSite {
			t.Errorf("%s: the same job is delivered: %t (%v), want that only for the client", c.file, isDelivered, err)
		}
	}
}
