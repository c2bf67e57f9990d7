package batch

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// localCommand returns the wrapper's command with the variables and the socket that package local gives it.
func (a *attempt) localCommand(t *testing.T) (cmd *exec.Cmd, agent *os.File) {
	t.Helper()
	path, err := WriteWrapper(a.dir, a.Program)
	if err != nil {
		t.Fatal(err)
	}
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	agent, socket := os.NewFile(uintptr(fds[0]), "agent"), os.NewFile(uintptr(fds[1]), "wrapper")
	t.Cleanup(func() { agent.Close() })
	defer socket.Close()

	cmd = exec.Command(a.shell[0], append(a.shell[1:], path)...)
	cmd.Env = []string{"PATH=/usr/bin:/bin", "PWD=/", SyncVariable + "=1", TmpLinkVariable + "=/nowhere"}
	cmd.ExtraFiles = append(make([]*os.File, SyncFile-3), socket)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd, agent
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
					`[ ! -e /proc/$$/fd/8 ] && tr '\n\0' ' \n' </proc/$$/environ && echo "$0 $1" && `+
						`grep SigIgn /proc/$$/status`, "it's", "$HOME")
				a.Env, a.HasLocalEnvironment = env, i == 1
				cmd, agent := a.localCommand(t)
				agent.Close()
				if err := cmd.Wait(); err != nil {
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

// TestSyncByAgent: the file exit follows the agent's answer. Without one, the wrapper syncs by itself.
func TestSyncByAgent(t *testing.T) {
	shells(t, func(t *testing.T, shell []string) {
		for answer, wantError := range map[string]string{"synced\n": "", "failed\n": "sync", "": ""} {
			a := newAttempt(t, shell, "true")
			cmd, agent := a.localCommand(t)
			if _, err := bufio.NewReader(agent).ReadByte(); err != nil {
				t.Fatalf("no request for a sync: %v", err)
			}
			if e, err := ReadExit(a.dir); err == nil {
				t.Errorf("the file exit is there before the answer: %+v", e)
			}
			if _, err := io.WriteString(agent, answer); err != nil {
				t.Fatal(err)
			}
			agent.Close()
			_ = cmd.Wait() // the file exit has the status
			if e := a.exit(t); e.Status != 0 || e.Error != wantError {
				t.Errorf("after the answer %q: %+v, want the error %q", answer, e, wantError)
			}
		}
	})
}
