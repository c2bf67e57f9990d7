package allow

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/shared/definition"
)

// withTables is a code with invented collision rates, as data and as Fortran.
func withTables(t *testing.T, rate string) *definition.Bundle {
	rows := strings.Repeat("  1  2  1  "+rate+"  3.3D-11\n", 200)
	files := agenttest.Code(rows)
	files["definition.toml"] = strings.Replace(files["definition.toml"], `["run.sh"]`,
		`["run.sh", "data/co.dat", "rates.f", "short.dat", "notes"]`, 1)
	files["data/co.dat"], files["rates.f"] = "!MOLECULE\nCO\n"+rows, rows
	files["short.dat"], files["notes"] = "1 2 3\n", strings.Repeat("call exit now\n", 200)
	return bundle(t, files)
}

func TestTablesAreListed(t *testing.T) {
	b := withTables(t, "2.9e-11")
	listed := fmt.Sprintf("data/co.dat (%d bytes), SHA-256 %s\nThat is a guess", b.File("data/co.dat").Size, b.File("data/co.dat").SHA256)
	for _, all := range []bool{false, true} {
		var shown, changes strings.Builder
		if err := Show(&shown, b, all); err != nil {
			t.Fatal(err)
		}
		if err := ShowChanges(&changes, withTables(t, "1e-11"), b, all); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{shown.String(), changes.String()} {
			if strings.Contains(text, "!MOLECULE") != all || strings.Contains(text, listed) == all {
				t.Errorf("with all = %v, want either the table or %q in:\n%.2000s", all, listed, text)
			}
		}
		for _, name := range []string{"run.sh", "rates.f", "short.dat", "notes"} {
			if !strings.Contains(shown.String(), "----- "+name) {
				t.Errorf("with all = %v, %s is not shown", all, name)
			}
		}
	}
}

func TestSave(t *testing.T) {
	b, dir := withTables(t, "1"), filepath.Join(t.TempDir(), "files")
	if err := Save(dir, b); err != nil {
		t.Fatal(err)
	}
	if saved, err := definition.Load(os.DirFS(dir), "."); err != nil || saved.Digest != b.Digest {
		t.Errorf("the saved files do not have the digest %s: %v", b.Digest, err)
	}
	if err := Save(dir, b); err == nil {
		t.Error("the files were saved into a directory that exists")
	}
}
