package doctor

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent"
	"consort/shared/testenv"
)

func TestSyncOfBusyBox(t *testing.T) {
	link := filepath.Join(t.TempDir(), "sync")
	if err := os.Symlink(testenv.Need(t, "busybox")[0], link); err != nil {
		t.Fatal(err)
	}
	site := agent.Config{Batch: agent.Batch{System: "slurm"}}
	for program, want := range map[string]bool{"/bin/sync": false, link: true} {
		argv := trialCommand(site)
		argv[2] = strings.ReplaceAll(argv[2], "/bin/sync", program)
		output, err := exec.Command(argv[0], argv[1:]...).Output()
		if got := fmt.Sprint(readTrial(site, string(output), false)); err != nil || strings.Contains(got, "BusyBox") != want {
			t.Errorf("with %s: %s, %v; want a problem: %v", program, got, err, want)
		}
	}
}
