package batch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"consort/shared/testenv"
)

// passesUSR1 is a launcher of one task. Like srun and mpirun, it passes USR1 on to all processes of the task.
const passesUSR1 = `trap 'kill -s USR1 -- -$!' USR1; setsid "$@" & wait $! || wait $!`

// awaitsTrap is a script that waits until its parent, which may be slow, catches USR1.
const awaitsTrap = `until grep -q '^SigCgt:.*[2367abef]..$' /proc/$PPID/status; do sleep 0.05; done`

// TestNotice: the code gets its own signal, whatever has caused the notice.
func TestNotice(t *testing.T) {
	request := func(_ *testing.T, a *attempt, _ int) error { return RequestNotice(a.dir, NoticeDowntime) }
	shells(t, func(t *testing.T, shell []string) {
		for name, c := range map[string]struct {
			signal, want string
			cause        func(t *testing.T, a *attempt, wrapper int) error
		}{
			"request": {"INT", NoticeDowntime, request},
			"task":    {"HUP", NoticeDowntime, request},
			"warning": {"TERM", NoticeBatchSystem, func(_ *testing.T, _ *attempt, pid int) error {
				return syscall.Kill(pid, syscall.SIGUSR2)
			}},
			"TERM to all": {"USR1", NoticeBatchSystem, func(t *testing.T, a *attempt, pid int) error {
				err := os.WriteFile(filepath.Join(a.WorkDir, "term"), nil, 0o600)
				a.awaitWorkFile(t, "survived")
				return errors.Join(err, syscall.Kill(pid, syscall.SIGTERM))
			}},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				a := newAttempt(t, shell, "sh", "-c", "trap 'exit 85' "+c.signal+"; "+awaitsTrap+
					`; : >up; while :; do sleep 0.05; if [ -e term ]; then kill $$; : >survived; fi; done`)
				a.Notice, a.RunLimit = Notice{Signal: c.signal}, 10*time.Minute
				if name == "TERM to all" {
					a.shell = slices.Concat([]string{"env", PreemptionVariable + "=" + TermToCode}, shell)
				}
				if a.HasTasks = name == "task"; a.HasTasks {
					a.Args = slices.Concat([]string{"sh", "-c", passesUSR1, "launcher"}, shell,
						Task{Dir: a.dir, OK: []int{0, 85}, NoticeSignal: c.signal}.Command()[1:], a.Args)
				}
				if err := RequestNotice(a.dir, ""); err != nil {
					t.Fatal(err)
				}
				wrapper := a.start(t)
				a.awaitWorkFile(t, "up")
				if err := c.cause(t, a, wrapper.Process.Pid); err != nil {
					t.Fatal(err)
				}
				_ = wrapper.Wait() // the exit file has the status
				if status, why := a.exit(t).Status, ReadNotice(a.dir); status != 85 || why != c.want {
					t.Errorf("status %d after the notice %q, want 85 after %q", status, why, c.want)
				}
			})
		}
	})
}

// TestNoticeToGroup: INT reaches the children of a script, and TERM still ends them at a site that preempts with it.
func TestNoticeToGroup(t *testing.T) {
	shells(t, func(t *testing.T, shell []string) {
		a := newAttempt(t, shell, "sh", "-c",
			`trap 'sh -c "kill \$\$"; exit $(($? - 100))' INT; sh -c ': >up; while :; do sleep 0.05; done'`)
		a.Notice = Notice{Signal: "INT", ToGroup: true}
		a.RunLimit = time.Minute
		a.shell = slices.Concat([]string{"env", PreemptionVariable + "=" + TermToCode}, shell)

		wrapper := a.start(t)
		a.awaitWorkFile(t, "up")
		if err := RequestNotice(a.dir, NoticeDowntime); err != nil {
			t.Fatal(err)
		}
		_ = wrapper.Wait() // the exit file has the status
		if status := a.exit(t).Status; status != 43 {
			t.Errorf("status %d, want 43 from a handler of INT whose child TERM has ended", status)
		}
	})
}

// TestSignalAtRunLimit: a code can end its children with TERM, and still gets its own signal at the run limit.
func TestSignalAtRunLimit(t *testing.T) {
	t.Parallel()
	testenv.WithPatience(t, 4*time.Second, func(limit time.Duration) error {
		a := newAttempt(t, []string{"/bin/sh"}, "sh", "-c",
			`trap 'sh -c "kill \$\$"; exit $(($? - 100))' USR1; while :; do sleep 0.05; done`)
		a.Notice, a.RunLimit = Notice{Signal: "USR1"}, limit
		if err := RequestNotice(a.dir, ""); err != nil {
			t.Fatal(err)
		}
		if status, why := a.run(t).Status, ReadNotice(a.dir); status != 43 || why != NoticeWallTime {
			return fmt.Errorf("status %d after the notice %q, want 43 for a child that TERM has ended, at the wall time",
				status, why)
		}
		return nil
	})
}

// TestPartEnd: the time counts from the start of the wrapper, which may be long after it was written.
func TestPartEnd(t *testing.T) {
	t.Parallel()
	now := time.Now().Truncate(time.Second)
	for _, c := range []struct {
		downtime, want time.Duration // 0: never
		isLast         bool
	}{
		{-time.Minute, time.Hour, false}, {30 * time.Minute, 25 * time.Minute, false}, {2 * time.Hour, time.Hour, false},
		{30 * time.Minute, 25 * time.Minute, true}, {2 * time.Hour, 0, true},
	} {
		a := newAttempt(t, []string{"/bin/sh"}, "sh", "-c", "echo $CONSORT_PART_END >end")
		start := now.Add(c.downtime)
		a.Notice = Notice{Signal: "TERM", Limit: time.Hour, Downtime: start, Latest: start.Add(-5 * time.Minute)}
		if !c.isLast {
			a.Notice.After = 55 * time.Minute
		}
		if err := RequestNotice(a.dir, ""); err != nil {
			t.Fatal(err)
		}
		a.run(t)
		text, _ := os.ReadFile(filepath.Join(a.WorkDir, "end"))
		end, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if c.want == 0 {
			if end != 9999999999 {
				t.Errorf("the last part ends at %q, want 9999999999", text)
			}
		} else if err != nil || end < now.Add(c.want).Unix() || end > time.Now().Add(c.want).Unix() {
			t.Errorf("with a downtime in %v, the part ends at %q, want %v after %d", c.downtime, text, c.want, now.Unix())
		}
	}
}

// TestSqueueFails: a script whose step has saved in a grace time ends like one that has finished.
func TestSqueueFails(t *testing.T) {
	tools := t.TempDir()
	for name, text := range map[string]string{"srun": "#!/bin/sh\n", "slurm.conf": "no configuration\n"} {
		if err := os.WriteFile(filepath.Join(tools, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("SLURM_JOB_ID", "7")
	t.Setenv("SLURM_CONF", filepath.Join(tools, "slurm.conf"))
	a := newAttempt(t, []string{"/bin/sh"}, "true")
	a.Notice, a.Srun = Notice{Signal: "TERM"}, filepath.Join(tools, "srun")
	if err := RequestNotice(a.dir, ""); err != nil {
		t.Fatal(err)
	}
	if e := a.run(t); e.Status != 0 || !MayBePreempted(a.dir) {
		t.Errorf("status %d, in doubt: %v; want 0 and a doubt", e.Status, MayBePreempted(a.dir))
	}
}

func (a *attempt) awaitWorkFile(t *testing.T, name string) {
	t.Helper()
	waitFor(t, func() bool {
		_, err := os.Stat(filepath.Join(a.WorkDir, name))
		return err == nil
	})
}
