package schemas

import (
	"os"
	"os/exec"
	"testing"

	"consort/shared/testenv"
)

// CrateProblems runs roc-validator on unpacked RO-Crates, and opens them with ro-crate-py. It returns a line
// "DIR: PROBLEM" for each problem. It calls Need, so a test that also checks other things calls it in a subtest.
func CrateProblems(t testing.TB, crates ...string) string {
	t.Helper()
	cmd := exec.Command(testenv.Python(t), append([]string{testenv.RepositoryPath("scripts/validate/crates.py")}, crates...)...)
	cmd.Env = append(os.Environ(), Variable+"="+Need(t), "HOME="+t.TempDir(), "XDG_CACHE_HOME=")
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("run the validators: %v\n%s", err, out)
	}
	return string(out)
}
