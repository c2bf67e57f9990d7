package rocrate

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/shared/schemas"
	"consort/shared/testenv"
)

// unpack writes the entries of a zip file to a folder.
func unpack(t *testing.T, entries map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range entries {
		path := filepath.Join(dir, filepath.FromSlash(name))
		if strings.HasSuffix(name, "/") {
			path = filepath.Join(path, ".")
			if err := os.MkdirAll(path, 0o755); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// TestValidators checks the crates of different jobs with roc-validator and ro-crate-py. Only a running job lacks
// something recommended: its end.
func TestValidators(t *testing.T) {
	t.Run("some", func(t *testing.T) { validate(t, "with data", "in progress") })
	t.Run("all", func(t *testing.T) {
		testenv.Soak(t)
		validate(t, slices.Collect(maps.Keys(crates))...)
	})
}

func validate(t *testing.T, names ...string) {
	var dirs []string
	running := ""
	for _, name := range names {
		dir := unpack(t, unzip(t, writeCrate(t, crates[name]())))
		dirs = append(dirs, dir)
		if name == "in progress" {
			running = dir
		}
	}

	out := schemas.CrateProblems(t, dirs...)
	if strings.Count(out, "\n") != 1 || !strings.HasPrefix(out, running+": ") || !strings.Contains(out, "endTime") {
		t.Errorf("got these problems, want only that %s lacks endTime:\n%s", running, out)
	}
}

// TestValidatorsFindErrors checks that each kind of problem that CrateProblems promises is reported.
func TestValidatorsFindErrors(t *testing.T) {
	entries := unzip(t, writeCrate(t, crates["with data"]()))
	byID := readEntities(t, entries)
	delete(byID["./"], "license")
	delete(byID[authority+"/id/jdl/stars.v1.2"], "name")
	delete(byID["data/table/stars.vot"], "encodingFormat")
	entries[metadataFile] = string(must(json.Marshal(map[string]any{
		"@context": []string{contextCrate, contextRun}, "@graph": slices.Collect(maps.Values(byID)),
	})))

	said := schemas.CrateProblems(t, unpack(t, entries))
	for _, want := range []string{"MUST have a `license`", "Application SHOULD have a name", "encodingFormat"} {
		if !strings.Contains(said, want) {
			t.Errorf("the validators say %q, want %q", said, want)
		}
	}
}
