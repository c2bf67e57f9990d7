package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/testenv"
)

// TestBrokenNode: each of two sites has two nodes of a real Slurm, and the code fails at once on one of them.
func TestBrokenNode(t *testing.T) {
	t.Parallel()
	w := &slurmWorld{cluster: slurmtest.Start(t, slurmtest.Options{Nodes: 4, Cores: 2, NoAccounting: true})}
	w.program = testenv.Build{Failpoints: true}.Programs(t).Agent
	n := w.cluster.NodePrefix()
	together(t, map[string]func(*testing.T){
		"arrays": func(t *testing.T) { w.testBrokenNode(t, n+"1", n+"[3-4]", false) },
		"packed": func(t *testing.T) { w.testBrokenNode(t, n+"3", n+"[1-2]", true) },
	})
}

func (w *slurmWorld) testBrokenNode(t *testing.T, broken, excluded string, pack bool) {
	const failures = 6 // that begin a trial
	script := fmt.Sprintf(`if [ "$SLURMD_NODENAME" = %s ]; then
		until [ "$(ls '%s' | wc -l)" -ge 2 ]; do sleep 0.1; done # the other node has two jobs
		echo No space left on device >&2; exit 1
	fi
	: >'%[2]s'/$CONSORT_JOB
	`, broken, t.TempDir()) + awaitGo + agenttest.Hello
	s, jobs := w.newBurst(t, failures+4, script, fmt.Sprintf("options = ['--exclude=%s']", excluded))
	if pack {
		s.enablePacking()
	}
	s.start("")
	eventually(t, "the failures", func() string {
		open := slices.DeleteFunc(slices.Clone(jobs), func(j *slurmJob) bool { return s.Job(j.ref).EndReported })
		if len(open) <= 4 {
			return ""
		}
		return fmt.Sprint(len(open), " jobs have not ended")
	})
	for _, j := range jobs {
		j.release()
	}
	eventually(t, "enough jobs for blame", func() string {
		if polls := s.Polls(); len(polls[len(polls)-1].Suspects) > 0 {
			return ""
		}
		jobs = slices.DeleteFunc(jobs, func(j *slurmJob) bool { return s.Job(j.ref).EndReported })
		for len(jobs) < 6 {
			jobs = append(jobs, s.run(t, script, nil))
			jobs[len(jobs)-1].release()
		}
		return "no node is suspected"
	})
	for _, j := range jobs {
		j.wait("the end", func(job agenttest.Job) bool { return job.EndReported })
	}
	wantSuspects := func(want string) {
		t.Helper()
		eventually(t, "a poll and a status with the nodes "+want, func() string {
			polls, got := s.Polls(), ""
			for _, n := range polls[len(polls)-1].Suspects {
				got += fmt.Sprint(n.Node, " avoided: ", !n.Until.IsZero())
			}
			status, _ := runCommandLine(t, w.program, "status", "--config", s.config)
			if got == want && strings.Contains(status, broken+" may be broken") == (want != "") {
				return ""
			}
			return got + "\n" + status
		})
	}
	wantSuspects(broken + " avoided: true")

	s.agent.kill()
	jobs = nil
	for range 5 {
		jobs = append(jobs, s.run(t, script, nil))
		jobs[len(jobs)-1].release()
	}
	s.start("")
	for _, j := range jobs {
		if job := j.wait("the end", func(job agenttest.Job) bool { return job.EndReported }); job.Phase != "COMPLETED" {
			t.Errorf("after a restart, a job is %s on %s: %s", job.Phase, job.Facts.Node, job.Message)
		}
	}

	if _, exit := runCommandLine(t, w.program, "resume", "--node", "n9", "--config", s.config); exit == 0 {
		t.Error("a node was resumed that is not suspected")
	}
	wantSuspects(broken + " avoided: true")
	runCommandLine(t, w.program, "resume", "--node", broken, "--config", s.config)
	wantSuspects("")
}
