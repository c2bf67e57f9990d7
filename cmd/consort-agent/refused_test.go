package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/testenv"
)

// TestRuleThatSlurmRefuses: the site takes no more jobs of the rule, says why, and continues after the doctor's trial.
func TestRuleThatSlurmRefuses(t *testing.T) {
	t.Parallel()
	w := &slurmWorld{cluster: slurmtest.Start(t, slurmtest.Options{Nodes: 1, NoAccounting: true})}
	w.program = testenv.Build{Failpoints: true}.Programs(t).Agent
	s := w.newSite(t, `options = ["--constraint=avx512"]`)
	s.changeConfig(`(?m)^\[batch\]$`, "[batch]\nenvironment.SLURM_CONF = '"+w.cluster.ConfFile+"'") // for the doctor
	s.start("")
	for range 3 {
		s.run(t, agenttest.Hello, nil).wait("the refusal", func(job agenttest.Job) bool { return job.EndReported })
	}

	const reason = "Invalid feature specification"
	waitProblem := func(want bool) {
		t.Helper()
		eventually(t, "the poll and the status", func() string {
			polls := s.Polls()
			problem := polls[len(polls)-1].Accepts[0].Problem
			status, _ := runCommandLine(t, w.program, "status", "--config", s.config)
			if strings.Contains(problem, reason) != want || strings.Contains(status, reason) != want {
				return problem + "\n" + status
			}
			return ""
		})
	}
	waitProblem(true)
	report := filepath.Join(s.dir, "report.txt")
	_, exit := runCommandLine(t, w.program, "doctor", "--config", s.config, "--report", report)
	if text, _ := os.ReadFile(report); exit != 1 || !strings.Contains(string(text), "problem  trial job") ||
		!strings.Contains(string(text), "--constraint=avx512") {
		t.Errorf("the doctor has the exit status %d, want 1 and a report with the refusal and the rule:\n%s", exit, text)
	}

	node := strings.TrimSpace(w.cluster.Run("sinfo", "--noheader", "--partition=main", "--format=%N"))
	w.cluster.Run("scontrol", "update", "NodeName="+node, "AvailableFeatures=avx512", "ActiveFeatures=avx512")
	out, _ := runCommandLine(t, w.program, "doctor", "--config", s.config)
	if !strings.Contains(out, "ok       trial job") || !strings.Contains(out, "both ran") {
		t.Errorf("after the correction, want that both trial jobs run:\n%s", out)
	}
	waitProblem(false)
	job := s.run(t, agenttest.Hello, nil).wait("the end", func(job agenttest.Job) bool { return job.EndReported })
	if polls := s.Polls(); job.Phase != "COMPLETED" || polls[len(polls)-1].Unprotected == "" {
		t.Errorf("the job is %s: %s; want that it completes at a site that reports it is not protected: %+v",
			job.Phase, job.Message, polls[len(polls)-1])
	}
}
