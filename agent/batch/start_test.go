package batch

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// localCommand starts the wrapper with the variables that package local gives it.
func (a *attempt) localCommand(t *testing.T) *exec.Cmd {
	t.Helper()
	path, err := WriteWrapper(a.dir, a.Program)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(a.shell[0], append(a.shell[1:], path)...)
	cmd.Env = []string{"PATH=/usr/bin:/bin", "PWD=/"}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd
}

// TestStartWithoutEnv: a script gets the same variables, files and signals with and without the command env.
func TestStartWithoutEnv(t *testing.T) {
	shells(t, func(t *testing.T, shell []string) {
		for _, env := range [][]string{
			{"PATH=/bin", "A=it's $(a)\n`b`", "IFS=x", "dir=/other", "mark=m", "LC_ALL=C.UTF-8"},
			{"PATH=/bin", "UID=abc", "OPTIND=1", "RANDOM=7"},
		} {
			var got [2][]string
			for i := range got {
				a := newAttempt(t, shell, "/bin/sh", "-c",
					`tr '\n\0' ' \n' </proc/$$/environ && echo "$0 $1" && `+
						`grep SigIgn /proc/$$/status`, "it's", "$HOME")
				a.Env, a.HasLocalEnvironment = env, i == 1
				if err := a.localCommand(t).Wait(); err != nil {
					t.Fatalf("%q: %v", env, err)
				}
				got[i] = slices.DeleteFunc(strings.Split(a.output(t), "\n"), func(v string) bool {
					return isMark(v) || strings.HasPrefix(v, "SHLVL=") // the code's shell sets it anew
				})
				slices.Sort(got[i])
			}
			if diff := cmp.Diff(got[0], got[1]); diff != "" {
				t.Errorf("with env (-) and without (+): %s", diff)
			}
		}
	})
}
