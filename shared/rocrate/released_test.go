package rocrate

import "testing"

// TestCratesOfRelease: Check writes the page and the metadata of a crate again, so other words in them would make
// published crates inconsistent. The programs of the third release made these crates, with and without --data, from a
// sweep of a script, and a second script that gathers the sweep.
func TestCratesOfRelease(t *testing.T) {
	for _, name := range []string{"scripts-1.crate.zip", "scripts-1-data.crate.zip"} {
		a := must(Open("testdata/" + name))
		defer a.Close()

		if _, err := a.Check(t.Context()); err != nil {
			t.Errorf("%s: got %v, want a consistent crate", name, err)
		}
	}
}
