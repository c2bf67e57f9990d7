// Package testenv gives tests what they need from outside: programs, root, servers and hosts. It also decides their
// tier.
//
// "go test" runs the quick tier: it skips every test that calls Need, NeedRoot or Slow, whatever the machine has. With
// CONSORT_SLOW=1, a test is skipped only if the machine lacks what the test needs. If CONSORT_REQUIRE_ALL is set too, as
// in continuous integration, that test fails instead, so that no test is skipped by mistake. A test that calls Soak also
// needs the flag -soak, which "make soak" gives.
package testenv

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// shellPrograms are on every Linux, so quick tests may use them.
var shellPrograms = []string{"sh", "bash", "awk", "grep", "cut", "sha256sum"}

// Need returns the paths of programs. If one is missing, it calls Skip. It also searches /usr/sbin, which is not in the
// PATH of every user. A test that needs more than a shell is left to the slow tier.
func Need(t testing.TB, programs ...string) []string {
	t.Helper()
	var paths []string
	for _, p := range programs {
		if !slices.Contains(shellPrograms, p) {
			needSlowTier(t, "needs "+filepath.Base(p))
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

// NeedRoot leaves a test to the slow tier, and there calls Skip for an ordinary account. purpose continues "needs
// root", such as "to mount a disk".
func NeedRoot(t testing.TB, purpose string) {
	t.Helper()
	needSlowTier(t, "needs root")
	if os.Getuid() != 0 {
		Skip(t, "needs root "+purpose)
	}
}

// Slow leaves a test to the slow tier although it needs only Go and a shell.
func Slow(t testing.TB) {
	t.Helper()
	needSlowTier(t, "is slow")
}

// SlowPackage leaves all tests of a package to the slow tier. TestMain calls it first. "make test" looks for this call,
// and does not compile the package.
func SlowPackage() {
	if !SlowTier() {
		fmt.Println("all tests of this package are slow; set CONSORT_SLOW=1 to run them")
		os.Exit(0)
	}
}

// SlowTier reports whether the slow tests were asked for. A test that checks less without them should skip a subtest,
// because the stage "system" of .ci/run does not repeat a quick test that has passed completely.
func SlowTier() bool {
	value := os.Getenv("CONSORT_SLOW")
	return value != "" && value != "0"
}

var soak = flag.Bool("soak", false, `also run the tests of "make soak", and the full form of each test`)

// Soak leaves a test to "make soak". A cheaper test of the same behaviour should stay in another tier.
func Soak(t testing.TB) {
	t.Helper()
	if !SoakTier() {
		t.Skip(`is part of "make soak"; set CONSORT_SLOW=1 and add -soak to run this test`)
	}
	Slow(t)
}

// SoakExcept leaves the current case of a matrix to "make soak", unless the case is one of the few that show the wiring.
func SoakExcept(t testing.TB, current string, few ...string) {
	t.Helper()
	if !slices.Contains(few, current) {
		Soak(t)
	}
}

// SoakTier reports whether a test should run its full matrix instead of one or two cases.
func SoakTier() bool { return *soak }

func needSlowTier(t testing.TB, reason string) {
	t.Helper()
	if !SlowTier() {
		t.Skip(reason + "; set CONSORT_SLOW=1 to run this test")
	}
	DependOn(repository) // slow tests start make, Python and many scripts, which can read any file
}

// Skip skips the test, or fails it if CONSORT_REQUIRE_ALL is set.
func Skip(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("CONSORT_REQUIRE_ALL") != "" {
		t.Fatalf("%s, and CONSORT_REQUIRE_ALL is set", reason)
	}
	t.Skip(reason)
}
