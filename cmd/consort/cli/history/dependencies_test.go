package history

import (
	"os"
	"path/filepath"
	"testing"

	"consort/shared/packages"
)

func TestEditsOfDependencyList(t *testing.T) {
	const list = "scipy>=1.10\nemcee\n"
	lock := &packages.Lock{Environments: []packages.Environment{{Packages: []packages.Package{{Name: "NumPy", Version: "2.1"}}}}}
	path := filepath.Join(t.TempDir(), "requirements.txt")
	save := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(list)
	recorded := ReadDependencies(path, lock)

	lock.Environments[0].Packages = []packages.Package{{Name: "numpy", Version: "1.26"}}
	if !recorded.HasOtherVersions(ReadDependencies(path, lock)) || recorded.HasOtherVersions(recorded) {
		t.Error("want other versions only for the lock with an older numpy")
	}

	for text, isHarmless := range map[string]bool{
		list + "astropy\n":                      true,
		list + "astropy[all] == 6.1 # plots":    true,
		list + "  - corner=2.2\n":               true,
		list + "numpy\n":                        true,
		"# fit\r\nemcee\r\n\r\nscipy>=1.10\r\n": true,

		list + "numpy<2\n":            false,
		list + "-c constraints.txt\n": false,
		list + "numpy @ file:///np\n": false,
		list + "./mypackage\n":        false,
		"scipy>=1.11\nemcee\n":        false,
		"scipy>=1.10\n":               false,
		"":                            false,
	} {
		save(text)
		if got := recorded.hasOnlyGrown(path); got != isHarmless {
			t.Errorf("%q counts as harmless: %t, want %t", text, got, isHarmless)
		}
	}
}
