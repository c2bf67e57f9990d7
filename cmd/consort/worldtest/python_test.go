package worldtest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"consort/shared/testenv"
)

// python is Debian's Python, which has the packages python3-*.
const python = "/usr/bin/python3"

func needPython(t *testing.T, modules string, env ...string) {
	t.Helper()
	testenv.Need(t, python)

	cmd := exec.Command(python, "-c", "import "+modules)
	cmd.Env = append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		testenv.Skip(t, fmt.Sprintf("needs the Python modules %s: %s", modules, out))
	}
}

func runPython(t *testing.T, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*waitLimit) // a script has many steps
	defer cancel()
	cmd := exec.CommandContext(ctx, python, args...)
	// The test server is not behind a proxy. pyvo looks for its configuration in HOME.
	cmd.Env = append(os.Environ(), "NO_PROXY=*", "no_proxy=*", "HOME="+t.TempDir())
	var problems bytes.Buffer
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s%s", err, out, problems.String())
	}
	return string(out)
}

// TestPython runs jobs with pyvo.
func TestPython(t *testing.T) {
	t.Parallel()
	d := newDev(t, "")
	t.Run("pyvo", func(t *testing.T) {
		needPython(t, "pyvo, requests")
		if out := runPython(t, "testdata/pyvo_job.py", d.url); out != "all is well\n" {
			t.Errorf("got %q", out)
		}
	})
}
