// Package testenv gives tests what they need from outside: programs, root, servers and hosts. It also decides their
// tier.
//
// "make test" passes -short. It skips every test that calls Need, NeedRoot or Slow, whatever the machine has.
// "make test-all" skips a test only if the machine lacks what it needs. If CONSORT_REQUIRE_ALL is set, as in continuous
// integration, that test fails instead, so that no test is skipped by mistake.
package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// shellPrograms are on every Linux, so quick tests may use them.
var shellPrograms = []string{"sh", "bash", "awk", "grep", "cut", "sha256sum"}

// Need returns the paths of programs. If one is missing, it calls Skip. It also searches /usr/sbin, which is not in the
// PATH of every user. A test that needs more than a shell is left to "make test-all".
func Need(t testing.TB, programs ...string) []string {
	t.Helper()
	var paths []string
	for _, p := range programs {
		if !slices.Contains(shellPrograms, p) {
			leaveToTestAll(t, "needs "+filepath.Base(p))
		}
		path, err := exec.LookPath(p)
		if err != nil {
			path, err = exec.LookPath("/usr/sbin/" + p)
		}
		if err != nil {
			Skip(t, "needs the program "+p)
		}
		paths = append(paths, path)
	}
	return paths
}

// NeedRoot leaves a test to "make test-all", and there calls Skip for an ordinary account. purpose continues "needs
// root", such as "to mount a disk".
func NeedRoot(t testing.TB, purpose string) {
	t.Helper()
	leaveToTestAll(t, "needs root")
	if os.Getuid() != 0 {
		Skip(t, "needs root "+purpose)
	}
}

// Slow leaves a test to "make test-all" although it needs only Go and a shell.
func Slow(t testing.TB) {
	t.Helper()
	leaveToTestAll(t, "is slow")
}

func leaveToTestAll(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skip("left to make test-all: " + reason) // scripts/testrun counts these lines
	}
}

// Skip skips the test, or fails it if CONSORT_REQUIRE_ALL is set.
func Skip(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("CONSORT_REQUIRE_ALL") != "" {
		t.Fatalf("%s, and CONSORT_REQUIRE_ALL is set", reason)
	}
	t.Skip(reason)
}
