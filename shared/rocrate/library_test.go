package rocrate

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"consort/shared/testenv"
)

// saveAgain saves each crate next to itself, as a zip file and as a directory.
const saveAgain = `import sys
from rocrate.rocrate import ROCrate
for name in sys.argv[1:]:
    ROCrate(name).write_zip(name + ".saved.zip")
    ROCrate(name).write(name + ".saved")`

// TestSavedByLibrary: upload tools save each crate with ro-crate-py. That adds no warning to a crate of any release.
func TestSavedByLibrary(t *testing.T) {
	python, dir := testenv.Python(t), t.TempDir()
	args, warnings := []string{"-W", "error::UserWarning", "-c", saveAgain}, map[string]int{}
	add := func(name string, data []byte, count int) {
		path := filepath.Join(dir, name)
		must(0, os.WriteFile(path, data, 0o600))
		args, warnings[path] = append(args, path), count
	}
	for name, count := range storedCrates {
		add(filepath.Base(name), must(os.ReadFile(name)), count)
	}
	add("today.zip", zipOf(writtenToday(t, firstCrate)), 0)
	if out, err := exec.Command(python, args...).CombinedOutput(); err != nil {
		t.Fatalf("ro-crate-py: %v\n%s", err, out)
	}

	for path, want := range warnings {
		for _, saved := range []string{path + ".saved.zip", path + ".saved"} {
			a := must(Open(saved))
			defer a.Close()
			report, err := a.Check(t.Context())
			if err != nil || len(report.Warnings) != want || report.Foreign != nil {
				t.Errorf("%s: got %+v and %v, want a consistent crate with %d warnings", filepath.Base(saved), report, err, want)
			}
		}
	}

	for old, forged := range map[string]string{`"value": "1"`: `"value": "7"`, `"sha256": "`: `"sha256": "0`} {
		files := unzip(t, must(os.ReadFile(filepath.Join(dir, "today.zip.saved.zip"))))
		replacing(metadataFile, old, forged)(files)
		if _, err := checkFiles(t, files); err == nil {
			t.Errorf("a saved crate with %s is consistent, want an error", forged)
		}
	}
}
