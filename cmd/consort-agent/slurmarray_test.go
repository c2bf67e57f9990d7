package main

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"consort/agent/agenttest"
)

// burstsWithArrays counts the bursts of which some jobs went as an array.
var burstsWithArrays atomic.Int32

// testArrays runs bursts of equal jobs. The cluster allows arrays of four. A busy machine can prepare the jobs of a
// burst so slowly that each goes alone, but not those of all bursts. Package batch tests the exact grouping.
func (w *slurmWorld) testArrays(t *testing.T) {
	before := burstsWithArrays.Load()
	t.Run("members end alone", w.testMembers)
	t.Run("killed agent", func(t *testing.T) { w.testArrayAdopted(t, "state") })
	t.Run("killed agent without journal", func(t *testing.T) { w.testArrayAdopted(t, "other-state") })
	t.Run("no answer", w.testArrayWithoutAnswer)
	t.Run("too large", w.testLargeArray)
	if burstsWithArrays.Load() == before {
		t.Error("all jobs of all bursts were submitted alone, want arrays")
	}
}

// newBurst returns a site whose agent will get n equal jobs by its first poll.
func (w *slurmWorld) newBurst(t *testing.T, n int, script string, rule ...string) (s *slurmSite, jobs []*slurmJob) {
	s = w.newSite(t, rule...)
	s.owner = "ann"
	for range n {
		jobs = append(jobs, s.run(t, script, nil))
	}
	return s, jobs
}

// checkArrays checks that no job was submitted again, and that nothing is left.
func (s *slurmSite) checkArrays(jobs []*slurmJob) {
	s.t.Helper()
	submits := map[string]bool{}
	for _, j := range jobs {
		id, _, _ := strings.Cut(j.batchID(), "_")
		submits[id] = true
	}
	s.t.Logf("%d jobs by %d submits", len(jobs), len(submits))
	if len(submits) < len(jobs) {
		burstsWithArrays.Add(1)
	}
	if n := s.calls("sbatch returned 0"); n > len(submits) {
		s.t.Errorf("Slurm accepted %d submits for %d jobs, which belong to %v", n, len(jobs), submits)
	}
	eventually(s.t, "the removal of the folders of arrays", func() string {
		left, _ := filepath.Glob(filepath.Join(s.work, "arrays", "*"))
		return strings.Join(left, " ")
	})
}

func (w *slurmWorld) testMembers(t *testing.T) {
	script := "[ -z \"${SLURM_ARRAY_TASK_ID:-}\" ] || exit 9\n" + awaitGo + agenttest.Hello
	s, jobs := w.newBurst(t, 4, script, `options = ["--begin=now+900"]`)
	s.start("")
	for _, j := range jobs {
		j.waitReason("BeginTime")
	}
	for _, j := range jobs[:2] {
		j.startNow()
		j.waitStarted()
	}

	jobs[1].abort()
	jobs[2].slurm("scancel", jobs[2].batchID())
	jobs[3].abort()
	jobs[1].check("ABORTED", "", 1)
	jobs[2].check("ERROR", "the job was cancelled at the site", 0)
	jobs[3].check("ABORTED", "", 0)
	jobs[0].release()
	jobs[0].check("COMPLETED", "", 1)
	s.checkArrays(jobs)
}

// testArrayAdopted kills the agent before it has stored any id. The members wait, so only the index file identifies
// them.
func (w *slurmWorld) testArrayAdopted(t *testing.T, state string) {
	s, jobs := w.newBurst(t, 3, agenttest.Hello, `options = ["--begin=now+900"]`)
	s.start("agent-after-submit-before-record").waitKilled()
	s.changeConfig(`(?m)^state = .*$`, "state = '"+filepath.Join(s.dir, state)+"'")
	s.start("")
	s.completeWaiting(jobs)
}

func (s *slurmSite) completeWaiting(jobs []*slurmJob) {
	s.t.Helper()
	for _, j := range jobs {
		j.startNow()
	}
	for _, j := range jobs {
		j.check("COMPLETED", "", 1)
	}
	s.checkArrays(jobs)
}

func (w *slurmWorld) testArrayWithoutAnswer(t *testing.T) {
	s, jobs := w.newBurst(t, 3, agenttest.Hello, `options = ["--begin=now+900"]`)
	s.wrapSbatch(`"$0.counted" "$@" >/dev/null` + "\n" + noAnswer)
	s.start("")
	s.completeWaiting(jobs)
}

func (w *slurmWorld) testLargeArray(t *testing.T) {
	s, jobs := w.newBurst(t, 7, agenttest.Hello)
	s.start("")
	for _, j := range jobs {
		j.check("COMPLETED", "", 1)
	}
	s.checkArrays(jobs)
}
