package schemas

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"consort/shared/testenv"
)

// CrateProblems runs the validators of scripts/validate on unpacked RO-Crates. It returns a line "DIR: PROBLEM" for
// each problem. It calls Need, so a test that also checks other things calls it in a subtest.
func CrateProblems(t testing.TB, crates ...string) string {
	t.Helper()
	programs := testenv.Need(t, "node", "/usr/bin/python3")
	node, python := programs[0], programs[1]
	dir := Need(t)

	tools := testenv.RepositoryPath("scripts/validate")
	requireFiles(t, tools, "crate.mjs", "expand.py", "classes.ttl", "workflow-run-context.jsonld", "package-lock.json")
	if _, err := os.Stat(filepath.Join(tools, "node_modules")); err != nil {
		testenv.Skip(t, "needs the validators: run npm ci in scripts/validate")
	}
	if out, err := exec.Command(python, "-c", "import rdflib").CombinedOutput(); err != nil {
		testenv.Skip(t, "needs python3-rdflib: "+string(out))
	}

	cmd := exec.Command(node, append([]string{filepath.Join(tools, "crate.mjs")}, crates...)...)
	cmd.Env = append(os.Environ(), Variable+"="+dir)
	out, err := cmd.CombinedOutput()
	if (err != nil) != (len(out) > 0) {
		t.Fatalf("the validators end with %v and print %q; want either a failure with problems, or neither", err, out)
	}
	return string(out)
}
