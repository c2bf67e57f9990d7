package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/agent/agenttest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// slurmWorld is a Slurm cluster with several sites. Each site has a coordinator and an agent of its own.
type slurmWorld struct {
	cluster *slurmtest.Cluster
	program string
}

// speed makes the waiting times of the agents shorter. A query of the queue comes every half second, not every ten.
const speed = 20

// slurmSite is a site whose agent uses the cluster of a slurmWorld.
type slurmSite struct {
	*agenttest.Coordinator
	world  *slurmWorld
	t      *testing.T
	dir    string
	config string // path of agent.toml
	work   string // folder of the attempts
	agent  *process
	since  time.Time
	owner  string // of all jobs; empty: each has another one, so that they form no arrays
}

// newSite enrols a site. The lines are added to the rule in its policy.
func (w *slurmWorld) newSite(t *testing.T, rule ...string) *slurmSite {
	t.Helper()
	s := &slurmSite{Coordinator: agenttest.New(t), world: w, t: t, dir: newFolder(t), since: time.Now()}
	s.config = enrolSite(t, w.program, s.URL)
	s.work = filepath.Join(s.dir, "work")
	s.changeConfig(`(?m)^state = .*$`, "state = '"+filepath.Join(s.dir, "state")+"'\nwork = '"+s.work+"'")
	s.changeConfig(`(?m)^system = .*$`, "system = 'slurm'")
	policy := agenttest.AllowCode + strings.Join(rule, "\n") + "\n"
	if err := os.WriteFile(filepath.Join(filepath.Dir(s.config), "policy.toml"), []byte(policy), 0o600); err != nil {
		t.Fatal(err)
	}
	s.countCalls()
	return s
}

// newFolder is like t.TempDir. Commands of a killed agent may still write to it, so it repeats its removal.
func newFolder(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "site")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { eventually(t, "the removal of "+dir, func() string { return errorText(os.RemoveAll(dir)) }) })
	return dir
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// changeConfig replaces a line of agent.toml.
func (s *slurmSite) changeConfig(pattern, line string) {
	s.t.Helper()
	text, err := os.ReadFile(s.config)
	if err != nil {
		s.t.Fatal(err)
	}
	lines := regexp.MustCompile(pattern)
	if !lines.Match(text) {
		s.t.Fatalf("agent.toml has no line %s:\n%s", pattern, text)
	}
	text = lines.ReplaceAllLiteral(text, []byte(line))
	if err := os.WriteFile(s.config, text, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// slurmCommands are the commands whose calls are counted.
var slurmCommands = []string{"sbatch", "squeue", "sacct", "scancel", "sinfo"}

// countCalls makes scripts that write the calls of Slurm's commands to a file, and their ends.
func (s *slurmSite) countCalls() {
	s.t.Helper()
	for _, name := range slurmCommands {
		path, err := exec.LookPath(name)
		if err != nil {
			s.t.Fatal(err)
		}
		script := fmt.Sprintf("#!/bin/sh\necho %[1]s >>%[2]s/calls\n%[3]s \"$@\"\nstatus=$?\n"+
			"echo %[1]s returned $status >>%[2]s/calls\nexit $status\n", name, s.dir, path)
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte(script), 0o700); err != nil {
			s.t.Fatal(err)
		}
	}
}

// noAnswer ends a script as sbatch does when the controller does not answer.
const noAnswer = "echo 'Socket timed out on send/recv operation' >&2\nexit 1\n"

// wrapSbatch replaces sbatch by a script, which can call it as "$0.counted".
func (s *slurmSite) wrapSbatch(script string) {
	s.t.Helper()
	sbatch := filepath.Join(s.dir, "sbatch")
	if err := os.Rename(sbatch, sbatch+".counted"); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(sbatch, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		s.t.Fatal(err)
	}
}

// calls returns how often the agents of the site have called a command, or how often it returned, for example
// "sbatch returned 1".
func (s *slurmSite) calls(what string) int {
	data, _ := os.ReadFile(filepath.Join(s.dir, "calls"))
	return strings.Count("\n"+string(data), "\n"+what+"\n")
}

// waitSubmits waits until Slurm has accepted a number of submits.
func (s *slurmSite) waitSubmits(want int) {
	s.t.Helper()
	eventually(s.t, fmt.Sprint("submit number ", want), func() string {
		if n := s.calls("sbatch returned 0"); n < want {
			return fmt.Sprint("there were ", n)
		}
		return ""
	})
}

// start starts the agent, which dies at a failpoint if there is one.
func (s *slurmSite) start(failpoint string) *process {
	s.t.Helper()
	s.agent = startAgent(s.t, s.world.program, s.config, failpoint,
		"PATH="+s.dir+":"+os.Getenv("PATH"), "SLURM_CONF="+s.world.cluster.ConfFile, fmt.Sprint("CONSORT_SPEED=", speed))
	return s.agent
}

// slurmJob is a job whose code counts its starts.
type slurmJob struct {
	t    *testing.T
	site *slurmSite
	ref  siteapi.AttemptRef
	mark string // file with one line for each start of the code
}

// awaitGo is the part of a script that waits for slurmJob.release.
const awaitGo = "until [ -e \"$1.go\" ]; do sleep 0.1; done\n"

// run queues a job with a script. change may be nil.
func (s *slurmSite) run(t *testing.T, script string, change func(*siteapi.Lease)) *slurmJob {
	t.Helper()
	j := &slurmJob{t: t, site: s, mark: filepath.Join(t.TempDir(), "mark")}
	lease := s.Lease(agenttest.Code("echo started >> \"$1\"\n"+script),
		siteapi.Parameter{Name: "mark", Values: []string{j.mark}})
	lease.RunLimitSeconds = 600
	lease.Resources.MemoryBytes = 32 << 20 // without control groups, Slurm kills a job that has less than a shell needs
	lease.Owner = cmp.Or(s.owner, strings.ToLower(rand.Text()))
	if change != nil {
		change(&lease)
	}
	j.ref = s.Queue(lease)
	return j
}

// release lets the code continue after awaitGo.
func (j *slurmJob) release() {
	j.t.Helper()
	if err := os.WriteFile(j.mark+".go", nil, 0o600); err != nil {
		j.t.Fatal(err)
	}
}

// abort ends the job as its user.
func (j *slurmJob) abort() { j.site.Change(j.ref, func(job *agenttest.Job) { job.Phase = "ABORTED" }) }

func (j *slurmJob) starts() int {
	data, _ := os.ReadFile(j.mark)
	return strings.Count(string(data), "started")
}

// batchID returns the id of the job in Slurm, as reported to the coordinator.
func (j *slurmJob) batchID() string {
	j.t.Helper()
	return j.wait("its id in Slurm", func(job agenttest.Job) bool { return job.Facts.BatchID != "" }).Facts.BatchID
}

// wait waits until the coordinator's job satisfies a condition.
func (j *slurmJob) wait(what string, want func(agenttest.Job) bool) agenttest.Job {
	j.t.Helper()
	var job agenttest.Job
	eventually(j.t, what, func() string {
		if job = j.site.Job(j.ref); want(job) {
			return ""
		}
		return fmt.Sprintf("%s (%s) %s %s, %s", job.Phase, job.Reported, job.Class, job.Message, job.Facts.Reason)
	})
	return job
}

func (j *slurmJob) waitStarted() {
	j.t.Helper()
	eventually(j.t, "the start of the code", func() string {
		if j.starts() > 0 {
			return ""
		}
		return "it has not started; " + j.site.Job(j.ref).Facts.Reason
	})
}

// waitReason waits until the user reads a reason why the job does not run.
func (j *slurmJob) waitReason(reason string) {
	j.t.Helper()
	j.wait("the reason "+reason, func(job agenttest.Job) bool { return strings.Contains(job.Facts.Reason, reason) })
}

// check waits for the end of the job, and checks it: its phase, what the user reads, how often the code ran, and that
// there was one batch job, which has ended.
func (j *slurmJob) check(phase, message string, starts int) agenttest.Job {
	j.t.Helper()
	job := j.wait("the end", func(job agenttest.Job) bool { return job.EndReported })
	if job.Phase != phase || job.Message != message {
		j.t.Errorf("%s: %q; want %s: %q", job.Phase, job.Message, phase, message)
	}
	if phase == "COMPLETED" && string(j.site.Output(j.ref, "answer.txt")) != "hello\n" {
		j.t.Error("the output is wrong")
	}
	if n := j.starts(); n != starts {
		j.t.Errorf("the code was started %d times, not %d", n, starts)
	}
	if strings.Contains(job.Facts.BatchID, "_") { // a member of an array has no batch job with its own name
		j.checkBatchJobs(0)
	} else {
		j.checkBatchJobs(1)
	}
	return job
}

// slurm runs a command of Slurm for the job, as an administrator.
func (j *slurmJob) slurm(name string, args ...string) {
	j.t.Helper()
	j.site.world.cluster.For(j.t).Run(append([]string{name}, args...)...)
}

// startNow ends the time for which the job had to wait in the queue.
func (j *slurmJob) startNow() {
	j.t.Helper()
	j.slurm("scontrol", "update", "JobId="+j.batchID(), "StartTime=now")
}

// file returns the path of a file of the wrapper.
func (j *slurmJob) file(name string) string {
	return filepath.Join(j.site.work, fmt.Sprintf("%s-%d", j.ref.Job, j.ref.Epoch), "meta", name)
}

// checkBatchJobs waits until all batch jobs of the attempt have ended, and compares their number.
func (j *slurmJob) checkBatchJobs(want int) {
	j.t.Helper()
	name := ids.BatchName(j.ref.Job, j.ref.Epoch)
	eventually(j.t, "the end of all batch jobs", func() string {
		states := strings.Fields(j.site.world.cluster.For(j.t).Run(
			"squeue", "--noheader", "--states=all", "--name="+name, "--format=%T"))
		for _, state := range states {
			if strings.Contains("PENDING CONFIGURING RUNNING SUSPENDED COMPLETING", state) {
				return state
			}
		}
		if len(states) != want {
			return fmt.Sprintf("%d batch jobs, not %d: %v", len(states), want, states)
		}
		return ""
	})
}

// together runs subtests at the same time. They wait most of the time, so t.Parallel would run too few of them.
func together(t *testing.T, tests map[string]func(*testing.T)) {
	var wg sync.WaitGroup
	for name, test := range tests {
		wg.Go(func() { t.Run(name, test) })
	}
	wg.Wait()
}

// eventually waits until a function returns an empty string. What it returned last is in the error.
func eventually(t *testing.T, what string, missing func() string) {
	t.Helper()
	var now string
	if !testenv.Poll(90*time.Second, func() bool { now = missing(); return now == "" }) {
		t.Fatalf("timeout while waiting for %s: %s", what, now)
	}
}
