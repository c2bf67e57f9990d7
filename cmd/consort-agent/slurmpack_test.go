package main

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/shared/siteapi"
)

// testPacking kills the agent while one packed job runs and others wait. Only one runner can run at a time.
func (w *slurmWorld) testPacking(t *testing.T) {
	together(t, map[string]func(*testing.T){
		"killed agent":                 func(t *testing.T) { w.testPackAdopted(t, "state") },
		"killed agent without journal": func(t *testing.T) { w.testPackAdopted(t, "other-state") },
		"own batch job":                w.testOwnBatchJob,
		"next job is ready":            w.testSuccessors,
		"no contact":                   w.testPackWithoutContact,
	})
}

func (s *slurmSite) enablePacking() {
	s.changeConfig(`(?m)^system = .*$`, "system = 'slurm'\npack = true")
}

// testSuccessors: a site with two slots keeps further jobs ready. A code fails if two others run at its start.
func (w *slurmWorld) testSuccessors(t *testing.T) {
	takeSlot := "slot='" + t.TempDir() + `'/slot; mkdir "$slot" || { slot=$slot.2; mkdir "$slot"; } || exit 9` + "\n"
	s, jobs := w.newBurst(t, 5, takeSlot+awaitGo+`rmdir "$slot"; `+agenttest.Hello)
	s.enablePacking()
	s.changeConfig(`(?m)^slots = .*$`, "slots = 2")
	agent := s.start("")

	var next *slurmJob
	eventually(t, "two running jobs, and one that is next in a runner", func() string {
		running := 0
		for _, j := range jobs {
			running += j.starts()
			if strings.Contains(s.Job(j.ref).Facts.Reason, "is next") {
				next = j
			}
		}
		if running != 2 || next == nil {
			return fmt.Sprintf("%d jobs have started; one is next: %t", running, next != nil)
		}
		return ""
	})

	agent.kill() // the runner does not need it
	for _, j := range jobs {
		j.release()
	}
	next.waitStarted()

	s.start("")
	for _, j := range jobs {
		job := j.wait("the end", func(job agenttest.Job) bool { return job.EndReported })
		if job.Phase != "COMPLETED" || j.starts() != 1 {
			t.Errorf("%s %q after %d starts, want COMPLETED after one", job.Phase, job.Message, j.starts())
		}
	}
}

// testOwnBatchJob: only one batch job runs at a time, so packed jobs would find the folder of an earlier job.
func (w *slurmWorld) testOwnBatchJob(t *testing.T) {
	script := "mkdir '" + t.TempDir() + "'/$SLURM_JOB_ID || exit 9\n" + agenttest.Hello
	s, jobs := w.newBurst(t, 3, script, `options = ["--dependency=singleton"]`)
	s.enablePacking()
	s.start("")
	for _, j := range jobs {
		j.check("COMPLETED", "", 1)
	}
}

func (w *slurmWorld) testPackAdopted(t *testing.T, state string) {
	s, jobs := w.newBurst(t, 4, awaitGo+agenttest.Hello, `options = ["--dependency=singleton"]`)
	s.enablePacking()
	packs := filepath.Join(s.work, "packs")
	// A job that is submitted alone must not start, and so kill the agent, before another job is packed.
	s.wrapSbatch(`until [ -d '` + packs + `' ] || [ ! -e "$0" ]; do sleep 0.1; done; exec "$0.counted" "$@"`)
	s.start("agent-after-started").waitKilled()
	s.changeConfig(`(?m)^state = .*$`, "state = '"+filepath.Join(s.dir, state)+"'")
	s.start("")

	for _, j := range jobs {
		j.release()
	}
	completed := 0
	for _, j := range jobs {
		job := j.wait("the end", func(job agenttest.Job) bool { return job.EndReported })
		switch isReturned := job.Returned != "" && state != "state"; {
		case job.Phase == "COMPLETED" && j.starts() == 1:
			completed++
		case !isReturned || j.starts() != 0:
			t.Errorf("%s %q after %d starts; want one start and COMPLETED, or none and the lease back",
				job.Phase, job.Message, j.starts())
		}
	}
	if completed == 0 {
		t.Error("no job has completed, want at least the job that had started")
	}
	eventually(t, "the removal of the folders of packs", func() string {
		left, _ := filepath.Glob(filepath.Join(packs, "*"))
		return strings.Join(left, " ")
	})
}

// testPackWithoutContact: jobs that wait for a runner end if the lease requires contact, as those in the queue do. The
// coordinators may have given them to another site.
func (w *slurmWorld) testPackWithoutContact(t *testing.T) {
	s := w.newSite(t, `options = ["--begin=now+900"]`)
	s.owner = "ann"
	s.enablePacking()
	needsContact := func(lease *siteapi.Lease) { lease.SilenceSeconds = 25 }
	jobs := []*slurmJob{s.run(t, agenttest.Hello, needsContact), s.run(t, agenttest.Hello, needsContact)}
	s.start("")
	for _, j := range jobs {
		j.waitReason("BeginTime")
	}

	s.SetFault(func(*http.Request) agenttest.Fault { return agenttest.Cut })
	s.CutConnections()
	eventually(t, "the removal of the tickets", func() string {
		left, _ := filepath.Glob(filepath.Join(s.work, "packs", "*", "*,*"))
		return strings.Join(left, " ")
	})
	eventually(t, "a cancel", func() string {
		if s.calls("scancel") == 0 {
			return "there was none"
		}
		return ""
	})

	s.SetFault(nil)
	for _, j := range jobs {
		job := j.wait("the end", func(job agenttest.Job) bool { return job.EndReported || j.starts() > 0 })
		if job.Class != "lost" || j.starts() != 0 {
			t.Errorf("%s %q after %d starts, want lost and none", job.Class, job.Message, j.starts())
		}
	}
}
