package worldtest

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"testing"

	"consort/shared/testenv"
)

func runPython(t *testing.T, args ...string) string {
	t.Helper()
	return runWithPython(t, testenv.Python(t), args...)
}

func runWithPython(t *testing.T, python string, args ...string) string {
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

// TestPython runs jobs with the current pyvo, and with Debian's old one.
func TestPython(t *testing.T) {
	t.Parallel()
	pythons := map[string]string{"pyvo": testenv.Python(t), "old pyvo": testenv.Need(t, "/usr/bin/python3")[0]}
	d := newDev(t, "")
	for name, python := range pythons {
		t.Run(name, func(t *testing.T) {
			if out := runWithPython(t, python, "testdata/pyvo_job.py", d.url); out != "all is well\n" {
				t.Errorf("got %q", out)
			}
		})
	}
}

func TestPyvoMatchesTwoTables(t *testing.T) {
	t.Parallel()
	d := newDev(t, "", "testdata/python")
	if out := runPython(t, "testdata/pyvo_match.py", d.url+"/vo/match"); out != "all is well\n" {
		t.Errorf("got %q", out)
	}
}

// TestPyvoAtCluster begins each job at one of three coordinators, and fetches its result from another.
func TestPyvoAtCluster(t *testing.T) {
	t.Parallel()
	w := newClusterWorld(t)
	codes := []string{"periodogram", "fold", "probe"}
	for _, code := range codes {
		w.publishFrom(os.DirFS(testenv.RepositoryPath("examples")), code)
	}
	w.addAgent("north", 0, codes...)

	args := []string{"testdata/pyvo_cluster.py", operatorToken, testenv.RepositoryPath("examples/periodogram/sunspots.csv")}
	for _, node := range w.nodes {
		args = append(args, node.farURL)
	}
	if out := runPython(t, args...); out != "all is well\n" {
		t.Errorf("got %q", out)
	}
}
