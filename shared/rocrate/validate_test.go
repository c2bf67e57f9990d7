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

// TestValidators checks the crates of different jobs with the package ro-crate and the shapes of CRS4. Only a running job
// lacks something recommended: its end.
func TestValidators(t *testing.T) {
	var dirs []string
	running := ""
	for name, crate := range crates {
		dir := unpack(t, unzip(t, writeCrate(t, crate())))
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

// TestValidatorsFindErrors checks that the validators notice errors in a crate.
func TestValidatorsFindErrors(t *testing.T) {
	const action, tool = authority + "/id/job/j01a", authority + "/id/jdl/stars.v1.2"
	var dirs []string
	wanted, names := map[string]string{}, map[string]string{}
	for name, c := range map[string]struct {
		harm func(byID map[string]map[string]any)
		want string
	}{
		"no licence": {
			func(e map[string]map[string]any) { delete(e["./"], "license") }, "MUST have a `license`",
		},
		"bad date": {
			func(e map[string]map[string]any) { e["./"]["datePublished"] = "yesterday" }, "datePublished",
		},
		"no profile": {
			func(e map[string]map[string]any) { delete(e["./"], "conformsTo") },
			"Root Data Entity MUST reference a CreativeWork",
		},
		"another version": {
			func(e map[string]map[string]any) { delete(e["ro-crate-metadata.json"], "conformsTo") },
			"`conformsTo` property with the RO-Crate specification",
		},
		"no descriptor": {
			func(e map[string]map[string]any) { delete(e["ro-crate-metadata.json"], "about") },
			"an entity with @id `ro-crate-metadata.json`",
		},
		"no instrument": {
			func(e map[string]map[string]any) { delete(e[action], "instrument") }, "MUST have an instrument",
		},
		"unlinked file": {func(e map[string]map[string]any) { delete(e["./"], "hasPart") }, "shacl"},
		"not mentioned": {
			func(e map[string]map[string]any) { delete(e["./"], "mentions") },
			"referenced from the Root Data Entity via mentions",
		},
		"no tool name": {
			func(e map[string]map[string]any) { delete(e[tool], "name") }, "Application SHOULD have a name",
		},
		"error without failure": {
			func(e map[string]map[string]any) { e[action]["error"] = "x" }, "error SHOULD NOT be specified",
		},
		"unknown status": {
			func(e map[string]map[string]any) { e[action]["actionStatus"] = "done" }, "actionStatus",
		},
		"no such file": {
			func(e map[string]map[string]any) { e["data/table/stars.vot"]["@id"] = "data/none.vot" }, "does not exist",
		},
		"registry": {
			func(e map[string]map[string]any) { delete(e["#container-image"], "registry") },
			"ContainerImage SHOULD have a registry",
		},
		"no agent": {
			func(e map[string]map[string]any) { e[action]["agent"] = "me" }, "SHOULD have an agent",
		},
	} {
		entries := unzip(t, writeCrate(t, crates["with data"]()))
		byID := readEntities(t, entries)
		c.harm(byID)
		text, err := json.Marshal(map[string]any{
			"@context": []string{contextCrate, contextRun}, "@graph": slices.Collect(maps.Values(byID)),
		})
		if err != nil {
			t.Fatal(err)
		}
		entries["ro-crate-metadata.json"] = string(text)
		dir := unpack(t, entries)
		dirs, wanted[dir], names[dir] = append(dirs, dir), c.want, name
	}
	noJSON := unpack(t, map[string]string{"ro-crate-metadata.json": "{"})
	dirs, wanted[noJSON], names[noJSON] = append(dirs, noJSON), "not JSON", "no JSON"
	said := map[string]string{}
	for line := range strings.Lines(schemas.CrateProblems(t, dirs...)) {
		dir, problem, _ := strings.Cut(line, ": ")
		said[dir] += problem
	}
	for dir, want := range wanted {
		if !strings.Contains(said[dir], want) {
			t.Errorf("%s: they say %q, which has nothing of %q", names[dir], said[dir], want)
		}
	}
}
