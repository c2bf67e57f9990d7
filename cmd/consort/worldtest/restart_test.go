package worldtest

import (
	"fmt"
	"testing"

	"consort/shared/userapi"
	"consort/shared/uws"
)

// TestRestart stops and starts all programs while two jobs run. One job ends in the meantime, the other one continues.
func TestRestart(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		make func(*testing.T) *world
	}{
		{"in one process", newInProcess},
		{"dev", func(t *testing.T) *world { return newDev(t, "").world }},
		{"standalone", func(t *testing.T) *world { return newStandalone(t, "", "").world }},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := c.make(t)
			u := w.userIn(t)
			done := u.run("probe")
			u.wait(done, uws.Completed)
			short, long := u.startWork(), u.startWork()
			u.stopWhileRunning(func() { w.stop(t) }, short)
			w.start(t)
			u.endWork(long)
			for _, ref := range []userapi.Ref{short, long} {
				u.wait(ref, uws.Completed)
				u.checkStartedOnce(ref)
				if answer := u.readResults(ref)["answer"]; answer != "done\n" {
					u.Errorf("the answer is %q", answer)
				}
				if log := u.readLog(ref, "stdout"); log != "working\nfinished\n" {
					u.Errorf("the log is %q", log)
				}
				u.readProvenance(ref)
				u.waitForNoProcess(ref)
			}
			u.wait(done, uws.Completed)
			u.readResults(done)
		})
	}
}

// TestCutOff kills coordinator or agent while a job runs, and starts it again after the job has ended.
func TestCutOff(t *testing.T) {
	t.Parallel()
	s := newStandalone(t, "", "")
	for _, c := range []struct {
		name        string
		kill, start func()
	}{
		// These programs stop at the end of the whole test, so they take its t, not that of the subtest.
		{"coordinator", func() { s.coordinator.kill() }, func() { s.startCoordinator(t, "") }},
		{"agent", func() { s.agent.kill() }, func() { s.startAgent(t, "") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			u := s.userIn(t)
			ref := u.startWork()
			u.stopWhileRunning(c.kill, ref)
			c.start()
			u.wait(ref, uws.Completed)
			u.checkStartedOnce(ref)
			if answer := u.readResults(ref)["answer"]; answer != "done\n" {
				u.Errorf("the answer is %q", answer)
			}
			u.readProvenance(ref)
		})
	}
}

// TestKillInTheMiddle does the same as docs/tour.md: it kills "consort dev" while a job runs, and starts it again.
func TestKillInTheMiddle(t *testing.T) {
	t.Parallel()
	d := newDev(t, "")
	u := d.userIn(t)
	ref := u.startWork()
	d.server.kill()
	if len(jobProcesses(t, ref.ID)) == 0 {
		t.Error("the job was killed too")
	}
	d.launch(t, "")
	u.endWork(ref)
	u.wait(ref, uws.Completed)
	u.checkStartedOnce(ref)
	u.readResults(ref)
}

// startWork submits a job that runs until endWork, and waits until its code runs.
func (u *user) startWork() userapi.Ref {
	u.Helper()
	writeFile(u, u.startLog+".hold", "")
	ref := u.run("work")
	u.waitForPhase(ref, uws.Executing)
	eventually(u, "the code has begun", func() error {
		if n := len(u.codeStarts(u, ref.ID)); n != 1 {
			return fmt.Errorf("it was started %d times", n)
		}
		return nil
	})
	return ref
}

func (u *user) endWork(ref userapi.Ref) { writeFile(u, u.startLog+"."+ref.ID, "") }

// stopWhileRunning stops a program while a job runs, and waits until the processes of the job have ended. The caller
// checks by the results that the job was not stopped.
func (u *user) stopWhileRunning(stop func(), ref userapi.Ref) {
	u.Helper()
	stop()
	u.endWork(ref)
	u.waitForNoProcess(ref)
}
