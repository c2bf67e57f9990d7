package main

import (
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/agenttest"
)

const waitInQueue = `options = ["--begin=now+900"]`

func (w *slurmWorld) testRecall(t *testing.T) {
	together(t, map[string]func(*testing.T){
		"killed at each step":  w.testRecallWithKills,
		"started at that time": w.testStartDuringRecall,
		"member of an array":   w.testRecallOfMember,
		"packed":               w.testRecallOfPacked,
	})
}

func (j *slurmJob) recall() { j.site.Change(j.ref, func(job *agenttest.Job) { job.Recalled = true }) }

// checkReturned waits for the end of a recalled attempt, whose code must not have run.
func (j *slurmJob) checkReturned() {
	j.t.Helper()
	job := j.wait("the end", func(job agenttest.Job) bool { return job.EndReported })
	if job.Returned == "" || j.starts() != 0 {
		j.t.Errorf("%s %q after %d starts, want no start and the lease back", job.Phase, job.Message, j.starts())
	}
	j.site.WaitForgotten(j.ref)
}

func (w *slurmWorld) testRecallWithKills(t *testing.T) {
	s := w.newSite(t, waitInQueue)
	j := s.run(t, agenttest.Hello, nil)
	first := s.start("agent-recall-before-block")
	j.waitReason("BeginTime")
	j.recall()
	first.waitKilled()

	for _, point := range []string{"agent-recall-after-block", "agent-recall-before-return", "agent-recall-after-return"} {
		s.start(point).waitKilled()
	}
	j.checkBatchJobs(1)

	s.start("")
	j.checkReturned()
}

func (w *slurmWorld) testStartDuringRecall(t *testing.T) {
	s := w.newSite(t, waitInQueue)
	j := s.run(t, awaitGo+agenttest.Hello, nil)
	first := s.start("agent-recall-before-block")
	j.waitReason("BeginTime")
	j.recall()
	first.waitKilled()

	j.startNow()
	j.waitStarted()
	s.start("")
	j.wait("the report that it runs", func(job agenttest.Job) bool { return job.Reported == "running" })
	j.release()
	j.check("COMPLETED", "", 1)
}

func (w *slurmWorld) testRecallOfMember(t *testing.T) {
	s, jobs := w.newBurst(t, 2, agenttest.Hello, waitInQueue)
	s.start("")
	for _, j := range jobs {
		j.waitReason("BeginTime")
	}

	jobs[0].recall()
	jobs[0].checkReturned()

	jobs[1].startNow()
	jobs[1].check("COMPLETED", "", 1)
	s.checkArrays(jobs)
}

func (w *slurmWorld) testRecallOfPacked(t *testing.T) {
	s, jobs := w.newBurst(t, 3, agenttest.Hello, waitInQueue)
	s.enablePacking()
	s.start("")
	for _, j := range jobs {
		j.waitReason("BeginTime")
	}
	tickets := func() string {
		found, _ := filepath.Glob(filepath.Join(s.work, "packs", "*", "*,*"))
		return strings.Join(found, " ")
	}
	if tickets() == "" {
		t.Fatal("no job waits for a runner, want packed jobs")
	}

	for _, j := range jobs {
		j.recall()
	}
	for _, j := range jobs {
		j.checkReturned()
	}
	eventually(t, "the removal of the tickets", tickets)
}
