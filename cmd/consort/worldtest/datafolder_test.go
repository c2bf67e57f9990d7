package worldtest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestDataFolderIsReplaced checks that the program ends with one line, and writes nothing into the new folder.
func TestDataFolderIsReplaced(t *testing.T) {
	consort, dir := programs(t).Consort, t.TempDir()
	t.Parallel()
	config, data := filepath.Join(dir, "coordinator.toml"), filepath.Join(dir, "data")
	writeFile(t, config, "data = 'data'\nhttp = '127.0.0.1:0'\nsftp = '127.0.0.1:0'\n")
	p := launch(t, "", consort, "coordinator", "--config", config, "--log-level", "error")
	p.waitReady()

	if err := os.Rename(data, data+".old"); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(data, "state"), 0o700); err != nil {
		t.Fatal(err)
	}
	p.wait()
	log := regexp.MustCompile(`(?m)^\{.*\n`).ReplaceAllString(p.log.String(), "") // other work can fail before the stop
	if fmt.Sprint(p.err) != "exit status 8" || strings.Count(log, "\n") != 1 || !strings.Contains(log, "data directory is gone") {
		t.Errorf("the program ended with %v and %q, want status 8 and one line about the folder", p.err, log)
	}
	if written, _ := filepath.Glob(filepath.Join(data, "*", "*")); len(written) > 0 {
		t.Errorf("the new folder has %q, want no files", written)
	}
}
