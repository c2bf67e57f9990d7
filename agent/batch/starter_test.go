package batch

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// TestPlaceOfTemporaryFiles: they are on the node only where the sandboxes of all other jobs hide them.
func TestPlaceOfTemporaryFiles(t *testing.T) {
	const node = "/var/log" // stands for a scratch folder; nothing is written
	for _, c := range []struct {
		tmpdir, scratch string
		want            bool
	}{{"/tmp", "", true}, {node, "", false}, {node, filepath.Dir(node), true}, {node, "/usr", false}} {
		err := exec.Command("/bin/sh", "-c", "scratch=$2\n"+mountsText+`is_private "$1"`, "sh", c.tmpdir, c.scratch).Run()
		if got := err == nil; got != c.want {
			t.Errorf("TMPDIR %s with the scratch folder %q is private: %v, want %v", c.tmpdir, c.scratch, got, c.want)
		}
	}
}
