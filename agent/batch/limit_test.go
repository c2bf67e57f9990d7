package batch

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/shared/testenv"
)

// TestRunLimit checks that the wrapper ends a code at its run limit, also one that ignores TERM, and reports the cause.
func TestRunLimit(t *testing.T) {
	defer func(d time.Duration) { killGrace = d }(killGrace)
	killGrace = time.Second

	shells(t, func(t *testing.T, shell []string) {
		for _, c := range []struct {
			name, script string
			limit        time.Duration
			cause        Cause
			status       int
		}{
			{"in time", "exit 3", 10 * time.Minute, Exited, 3},
			{"too long", "exec sleep 600", time.Second, OverRunLimit, 128 + 15},
			{"saves its work", "trap 'exit 0' TERM; while :; do sleep 0.01; done", time.Second, OverRunLimit, 0},
			{"ignores TERM", "trap '' TERM; while :; do sleep 0.01; done", time.Second, OverRunLimit, 128 + 9},
		} {
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				testenv.WithPatience(t, c.limit, func(limit time.Duration) error {
					a := newAttempt(t, shell, "sh", "-c", c.script)
					a.RunLimit = limit
					start := time.Now()
					e := a.run(t)
					if spent := time.Since(start); spent > 3*time.Minute {
						t.Fatalf("it took %v", spent)
					}
					if e.Cause != c.cause || e.Status != c.status {
						return fmt.Errorf("%s with status %d, want %s with %d", e.Cause, e.Status, c.cause, c.status)
					}
					return nil
				})
			})
		}
	})
}

// TestVariables checks that the code gets the variables of the batch system that it may see, whatever is in them, and
// no others.
func TestVariables(t *testing.T) {
	strange := "a 'b' \"c\" $HOME `x`\nSLURM_FAKE=1 \\"
	for name, value := range map[string]string{
		"SLURM_JOB_NAME": "consort-array-1", "SLURM_SUBMIT_DIR": "/",
		"SLURM_JOB_ID": "17", "SLURM_NOTE": strange, "SLURM_EXPORT_ENV": "NONE", "PMI_RANK": "3", "SECRET": "x", "BASH_FUNC_f%%": "() { :; }",
	} {
		t.Setenv(name, value)
	}

	shells(t, func(t *testing.T, shell []string) {
		a := newAttempt(t, shell, os.Args[0], "argument")
		a.Env = append(a.Env, dumper+"=1")
		a.Variables = Variables{Visible: []string{"SLURM_*", "PMI*"}, Hidden: []string{"SLURM_EXPORT_ENV"}}
		if e := a.run(t); e.Status != 0 || e.ID != "17" {
			t.Fatalf("%+v", e)
		}

		arguments, variables, _ := strings.Cut(a.output(t), "==\x00")
		if arguments != "argument\x00" {
			t.Errorf("arguments %q", arguments)
		}

		got := strings.Split(strings.TrimSuffix(variables, "\x00"), "\x00")
		got = slices.DeleteFunc(got, isMark)
		slices.Sort(got)
		want := []string{
			dumper + "=1", EpochVariable + "=7", JobVariable + "=j1", "PATH=/usr/bin:/bin",
			"PMI_RANK=3", "SLURM_JOB_ID=17", "SLURM_NOTE=" + strange,
			"SLURM_JOB_NAME=consort-j1-7", "SLURM_SUBMIT_DIR=" + a.WorkDir,
		}
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("variables %q, want %q", got, want)
		}
	})
}

// TestWrapperInPBS: the wrapper finds the number of the job, and uses the node's TMPDIR only on a single node.
func TestWrapperInPBS(t *testing.T) {
	node := t.TempDir()
	t.Setenv("TMPDIR", node)
	t.Setenv("PBS_JOBID", "17.head.obs.example")
	t.Setenv("PBS_NODEFILE", node+"/nodes")
	shells(t, func(t *testing.T, shell []string) {
		for nodes, want := range map[string]string{"a\na\n": node + "/consort-j1-7/tmp\n", "a\nb\n": "/shared\n"} {
			if err := os.WriteFile(node+"/nodes", []byte(nodes), 0o600); err != nil {
				t.Fatal(err)
			}
			a := newAttempt(t, shell, "sh", "-c", `readlink -f "$TMPDIR"`)
			a.TmpDir = "/shared"
			a.Variables = Variables{Visible: []string{"PBS_*"}}
			if e := a.run(t); e.ID != "17" || a.output(t) != want {
				t.Errorf("on %q: id %s, TMPDIR %q", nodes, e.ID, a.output(t))
			}
		}
	})
}
