package batch

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"consort/shared/testenv"
)

func setLeftoverTimes(t *testing.T, idle, busy time.Duration) {
	oldIdle, oldBusy := leftoverIdle, leftoverBusy
	t.Cleanup(func() { leftoverIdle, leftoverBusy = oldIdle, oldBusy })
	leftoverIdle, leftoverBusy = idle, busy
}

// TestLeftoversFinish: the file exit appears only when the processes that outlive the code have written all.
func TestLeftoversFinish(t *testing.T) {
	setLeftoverTimes(t, time.Minute, time.Minute)
	const late = `sh -c 'until [ -e ../leftovers ]; do sleep 0.05; done; echo whole >answer'`
	shells(t, func(t *testing.T, shell []string) {
		for name, script := range map[string]string{
			"in the background":     late + " &",
			"in a session":          "$(command -v setsid) " + late + " >/dev/null 2>&1 &",
			"without variables":     "env -i " + late + " >/dev/null 2>&1 &",
			"without the open file": "exec 9<&- >/dev/null 2>&1; mkfifo up; (: >up; " + late + "; :) & : <up",
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				a := newAttempt(t, shell, "sh", "-c", script+"\nexit 3")
				e := a.run(t)
				answer, _ := os.ReadFile(filepath.Join(a.WorkDir, "answer"))
				if ended := ReadLeftovers(a.dir); e.Status != 3 || string(answer) != "whole\n" || ended != nil {
					t.Errorf("status %d, answer %q, ended %+v; want 3, the answer and none", e.Status, answer, ended)
				}
			})
		}

		a := newAttempt(t, shell, "sh", "-c", "true & wait")
		if a.run(t); HasLeftovers(a.dir) {
			t.Error("the wrapper waited, although the code has left no process")
		}
	})
}

func TestLeftoversAreEnded(t *testing.T) {
	const writer = `(trap '' TERM; while :; do echo x >>answer; done) & echo $! >pid`
	const sleeper = "sleep 600 & echo $! >pid"
	shell := testenv.Need(t, "sh")
	for _, c := range []struct {
		name, script      string
		idle, busy, limit time.Duration
		signal            bool
		why               string
		cause             Cause
	}{
		{"idle", sleeper, 200 * time.Millisecond, time.Hour, 0, false, "idle", Exited},
		{"writes", writer, time.Second, 1500 * time.Millisecond, 0, false, "busy", Exited},
		{"computes", "while :; do :; done & echo $! >pid", 2 * time.Second, 2500 * time.Millisecond, 0, false,
			"busy", Exited},
		{"run limit", writer, time.Second, time.Hour, 2 * time.Second, false, "stopped", Exited},
		{"cancel", writer, time.Second, time.Hour, 0, true, "stopped", Cancelled},
	} {
		setLeftoverTimes(t, c.idle, c.busy)
		a := newAttempt(t, shell, "sh", "-c", c.script)
		a.RunLimit = c.limit
		cmd := a.start(t)
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if c.signal {
				waitFor(t, func() bool { return HasLeftovers(a.dir) })
				_ = cmd.Process.Signal(syscall.SIGTERM)
			}
			_ = cmd.Wait()

			e, ended := a.exit(t), ReadLeftovers(a.dir)
			if e.Status != 0 || e.Cause != c.cause || ended == nil || ended.Why != c.why {
				t.Errorf("status %d, %s, ended %+v; want 0, %s, %s", e.Status, e.Cause, ended, c.cause, c.why)
			}
			pid, err := os.ReadFile(filepath.Join(a.WorkDir, "pid"))
			if line, _ := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/cmdline"); err != nil || len(line) > 0 {
				t.Errorf("the process still runs: %q, %v", line, err)
			}
		})
	}
}

// TestTask: the launcher sees the end of a task as without the shell around it, and the task has its files and
// variables.
func TestTask(t *testing.T) {
	defer func(n int) { silentSeconds = n }(silentSeconds)
	silentSeconds = 0
	setLeftoverTimes(t, 200*time.Millisecond, time.Minute)
	shells(t, func(t *testing.T, shell []string) {
		for _, c := range []struct{ script, output, end, ended string }{
			{`cat; cat <&9; echo "$dir $pid"; exit 3`, "input\npmi\na b\n", "exit status 3", ""},
			{`kill -USR2 $$`, "", "signal: user defined signal 2", ""},
			{`exit 147`, "", "exit status 147", ""},
			{`trap 'echo got; exit 4' USR1; until [ "/proc/$PPID/fd/1" -ef /dev/null ]; do :; done
kill -USR1 $PPID; while :; do :; done`, "got\n", "exit status 4", ""},
			{`env -i sleep 600 &`, "", "exit status 0", "idle"},
		} {
			dir := t.TempDir()
			args := slices.Concat(shell[1:], Task{Dir: dir}.Command()[1:], []string{"sh", "-c", c.script})
			cmd := exec.Command(shell[0], args...)
			pmi, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			_, _ = w.WriteString("pmi\n")
			w.Close()
			cmd.Stdin, cmd.ExtraFiles = strings.NewReader("input\n"), append(make([]*os.File, 6), pmi)
			cmd.Env = []string{"PATH=/usr/bin:/bin", "dir=a", "pid=b"}
			out, _ := cmd.CombinedOutput()
			pmi.Close()

			ended := ""
			if left := ReadLeftovers(dir); left != nil {
				ended = left.Why
			}
			if end := cmd.ProcessState.String(); string(out) != c.output || end != c.end || ended != c.ended {
				t.Errorf("got %q, %s, ended %q; want %q", out, end, ended, c)
			}
		}
	})
}

// TestTasksOfMpirun: a task ends neither other tasks nor their processes.
func TestTasksOfMpirun(t *testing.T) {
	setLeftoverTimes(t, 200*time.Millisecond, time.Minute)
	a := newAttempt(t, testenv.Need(t, "sh"))
	a.Args = slices.Concat(testenv.Need(t, "mpirun"), []string{"--allow-run-as-root", "--oversubscribe", "-n", "2"},
		Task{Dir: a.dir}.Command(), []string{"sh", "-c", `if [ "$OMPI_COMM_WORLD_RANK" = 0 ]; then sleep 600 & exit; fi
until [ -s ../task-leftovers ]; do sleep 0.05; done; echo whole`})
	e, ended := a.run(t), ReadLeftovers(a.dir)
	if out := a.output(t); e.Status != 0 || out != "whole\n" || ended == nil || len(ended.Names) != 1 {
		t.Errorf("status %d, output %q, ended %+v; want 0, the output of task 1, and sleep", e.Status, out, ended)
	}
}

// TestShortTmpDir: TMPDIR is a short path of the attempt's folder, or of one on the node, and is gone afterwards.
func TestShortTmpDir(t *testing.T) {
	long := filepath.Join(t.TempDir(), strings.Repeat("long ", 20))
	if err := os.MkdirAll(long+"/tmp", 0o700); err != nil {
		t.Fatal(err)
	}
	shells(t, func(t *testing.T, shell []string) {
		for ofNode, want := range map[string]string{"": long + "/tmp", long: long + "/consort-j1-7/tmp"} {
			a := newAttempt(t, shell, "sh", "-c", `echo "$TMPDIR"; cd "$TMPDIR" && pwd -P && mkdir -p a/b
[ "$(pwd -P)" = "$0" ] || chmod 500 a`, long+"/tmp")
			a.TmpDir, a.shell = long+"/tmp", append([]string{"env", "TMPDIR=" + ofNode}, shell...)
			a.run(t)

			short, real, _ := strings.Cut(strings.TrimSpace(a.output(t)), "\n")
			if len(short) > 50 || real != want {
				t.Errorf("TMPDIR is %q and leads to %q; want a short path of %q", short, real, want)
			}
			for _, path := range []string{filepath.Dir(short), long + "/consort-j1-7"} {
				if _, err := os.Lstat(path); err == nil {
					t.Errorf("%s is still there", path)
				}
			}
		}
	})
}

// TestClockOfNewMachine: in some containers, the time since the boot begins at 0 when the job starts.
func TestClockOfNewMachine(t *testing.T) {
	shells(t, func(t *testing.T, shell []string) {
		for uptime, want := range map[string]string{"0.09": "9", "0.19": "19", "1234.08": "123408"} {
			script := strings.ReplaceAll(leftoversScript(), "</proc/uptime", "") + "\nread_clock; echo $((now))"
			cmd := exec.Command(shell[0], append(shell[1:], "-c", script)...)
			cmd.Stdin = strings.NewReader(uptime + " 0.00\n")
			if got, err := cmd.CombinedOutput(); err != nil || string(got) != want+"\n" {
				t.Errorf("after %s s: %q, %v; want %s", uptime, got, err, want)
			}
		}
	})
}
