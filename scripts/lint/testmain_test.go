package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"consort/shared/testenv"
)

// Without testenv.Main, simulated time crashes the race detector, but only rarely.
func TestPackagesWithSimulatedTimeCallMain(t *testing.T) {
	call := regexp.MustCompile(`\bMain(InMemory)?\(m\)`)
	callsMain := func(file string) bool {
		source, _ := os.ReadFile(file)
		return call.Match(source)
	}

	checked := 0
	for _, folder := range []string{"agent", "cmd", "coordinator", "shared"} {
		err := filepath.WalkDir(testenv.RepositoryPath(folder), func(dir string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.IsDir() || !testenv.SimulatesTime(dir) {
				return err
			}
			checked++
			files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
			if !slices.ContainsFunc(files, callsMain) {
				t.Errorf("the tests in %s simulate time, so their TestMain must call testenv.Main", dir)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if checked == 0 {
		t.Error("found no package that simulates time, want many")
	}
}
