package state

import (
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"consort/shared/testenv"
)

// TestAppliedSurvivesPowerCut: the log drops entries that were applied, so they must be on the disk.
func TestAppliedSurvivesPowerCut(t *testing.T) {
	const variable = "STATE_BEFORE_POWER_CUT"
	if dir := os.Getenv(variable); dir != "" { // a process of its own, because Close would write everything
		s, err := Open(Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		(&testStore{t: t, s: s}).setUp().completed(1)
		syscall.Exit(0)
	}

	hosts := testenv.NewHosts(t, 1)
	dir := filepath.Join(hosts.Disk(1, 128), "state")
	if err := openStore(t, dir).Close(); err != nil {
		t.Fatal(err)
	}
	writer := exec.Command(os.Args[0], "-test.run", t.Name())
	writer.Env = append(os.Environ(), variable+"="+dir)
	if out, err := writer.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	hosts.Run("disk", "1", "cut")
	(&testStore{t: t, s: openStore(t, dir)}).phase(jobID(1), "COMPLETED")
}
