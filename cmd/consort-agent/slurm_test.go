package main

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"consort/agent/agenttest"
	"consort/agent/batch"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// TestSlurm runs jobs in a real Slurm while something goes wrong there. For each job it checks its phase, the words
// that its user reads, that its code ran once, and that there was one batch job, which has ended.
//
// The test is not parallel, because its cluster has short timeouts.
func TestSlurm(t *testing.T) {
	w := &slurmWorld{}
	w.cluster = slurmtest.Start(t, slurmtest.Options{Nodes: 6, Cores: 16, Lines: []string{
		"MessageTimeout=4", "MinJobAge=900", "SlurmdTimeout=10", "MaxArraySize=5",
	}})
	w.program = testenv.Build{Failpoints: true}.Programs(t).Agent

	s := w.newSite(t)
	s.start("")
	together(t, map[string]func(*testing.T){
		"completes":                  s.testCompletes,
		"accounting":                 s.testUsage,
		"cancelled by somebody else": s.testScancel,
		"ignores TERM, aborted":      s.testAbort,
		"ignores TERM, run limit":    s.testRunLimit,
		"leaves processes":           s.testLeftProcesses,
		"suspended":                  s.testSuspend,
		"in the queue":               w.testQueue,
		"partition in maintenance":   w.testMaintenance,
		"another login node":         w.testLoginNode,
		"full disk":                  w.testFullDisk,
		"killed agent":               w.testKilledAgent,
		"lost submit":                w.testLostSubmit,
		"refused":                    w.testRefused,
		"arrays":                     w.testArrays,
		"packing":                    w.testPacking,
		"recall":                     w.testRecall,
	})
	s.checkCalls(t, 7)
	t.Run("frozen controller", s.testFrozenController)
	together(t, map[string]func(*testing.T){
		"no accounting": s.testNoAccounting,
		"lost node":     s.testLostNode,
		"lost slurmd":   s.testLostSlurmd,
	})
}

// checkCalls checks that each job was submitted once, and that the agent queries Slurm at its own pace, whatever the
// jobs do.
func (s *slurmSite) checkCalls(t *testing.T, jobs int) {
	t.Helper()
	gaps := func(gap time.Duration) int { return 1 + int(speed*time.Since(s.since)/gap) }
	for name, most := range map[string]int{
		"sbatch": jobs, "sacct": jobs, "scancel": 2,
		"sinfo":  gaps(time.Minute) + gaps(speed*5*time.Second), // the pauses for idle nodes are not shortened
		"squeue": gaps(10*time.Second) + jobs,                   // early ones after a cancel
	} {
		if n := s.calls(name); n > most {
			t.Errorf("%d calls of %s for %d jobs in %v, want at most %d", n, name, jobs, time.Since(s.since), most)
		}
	}
}

func (s *slurmSite) testCompletes(t *testing.T) {
	s.run(t, agenttest.Hello, nil).check("COMPLETED", "", 1)
}

// testUsage checks that the peak memory comes from the accounting. Only a job that runs for some time waits for that.
func (s *slurmSite) testUsage(t *testing.T) {
	j := s.run(t, "sleep 35; echo >\"$1.half\"; sleep 35\n"+agenttest.Hello, nil)
	j.waitStarted() // each wait has its own deadline, which the whole job would nearly use up
	eventually(t, "half of the job", func() string {
		if _, err := os.Stat(j.mark + ".half"); err != nil {
			return err.Error()
		}
		return ""
	})
	job := j.check("COMPLETED", "", 1)
	if u := job.Facts.Usage; u == nil || u.MaxRSSBytes == 0 {
		t.Errorf("the peak memory is missing: %+v", u)
	}
}

// testRefused checks that a mistake in the rules of one site lets a job try other sites.
func (w *slurmWorld) testRefused(t *testing.T) {
	s := w.newSite(t, `options = ["--constraint=missing"]`)
	s.start("")
	job := s.run(t, agenttest.Hello, nil).wait("the end", func(job agenttest.Job) bool { return job.EndReported })
	if job.Class != "site-transient" || !strings.Contains(job.Message, "Invalid feature") {
		t.Errorf("%s: %s", job.Class, job.Message)
	}
}

func (s *slurmSite) testScancel(t *testing.T) {
	j := s.run(t, awaitGo, nil)
	j.waitStarted()
	j.slurm("scancel", j.batchID())
	j.check("ERROR", "the job was cancelled at the site", 1)
}

func (s *slurmSite) testAbort(t *testing.T) {
	j := s.run(t, "trap '' TERM\n"+awaitGo, nil)
	j.waitStarted()
	j.abort()
	j.check("ABORTED", "", 1)

	text, err := os.ReadFile(filepath.Join(s.dir, "state", "audit.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`"event":"ended","job":"` + j.ref.Job + `".*"wallSeconds":[0-9]`).Match(text) {
		t.Errorf("the audit file lacks the run time of the job %s:\n%s", j.ref.Job, text)
	}
}

func (s *slurmSite) testRunLimit(t *testing.T) {
	j := s.run(t, "trap '' TERM\n"+awaitGo, func(l *siteapi.Lease) { l.RunLimitSeconds = 2 })
	j.check("ERROR", "the job reached its run limit of 2s", 1)
}

// testLeftProcesses checks that Slurm ends the processes that a code leaves behind.
func (s *slurmSite) testLeftProcesses(t *testing.T) {
	s.world.cluster.NeedCgroups(t)
	j := s.run(t, "setsid sh -c 'trap \"\" TERM HUP; echo $$ >\"$1.pid\"; while :; do sleep 0.1; done' sh \"$1\" &\n"+
		"until [ -s \"$1.pid\" ]; do sleep 0.1; done\n"+agenttest.Hello, nil)
	j.check("COMPLETED", "", 1)
	data, err := os.ReadFile(j.mark + ".pid")
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the end of the remaining process", func() string {
		if _, err := os.Stat("/proc/" + strings.TrimSpace(string(data))); err != nil {
			return ""
		}
		return "it runs"
	})
}

func (s *slurmSite) testSuspend(t *testing.T) {
	j := s.run(t, awaitGo+agenttest.Hello, nil)
	j.waitStarted()
	id := j.batchID()
	j.slurm("scontrol", "suspend", id)
	j.wait("the report that it is suspended", func(job agenttest.Job) bool { return job.Reported == "suspended" })
	j.slurm("scontrol", "resume", id)
	j.wait("the report that it runs", func(job agenttest.Job) bool { return job.Reported == "running" })
	j.release()
	j.check("COMPLETED", "", 1)
}

// testQueue has jobs that wait in Slurm's queue. One waits longer than any limit of the agent for missing or stuck
// jobs.
func (w *slurmWorld) testQueue(t *testing.T) {
	s := w.newSite(t, `options = ["--begin=now+36"]`)
	s.start("")
	together(t, map[string]func(*testing.T){
		"long": func(t *testing.T) {
			j := s.run(t, agenttest.Hello, nil)
			j.waitReason("BeginTime")
			j.check("COMPLETED", "", 1)
		},
		"aborted": func(t *testing.T) {
			j := s.run(t, agenttest.Hello, nil)
			j.batchID()
			j.abort()
			j.check("ABORTED", "", 0)
		},
		"cancelled by somebody else": func(t *testing.T) {
			j := s.run(t, agenttest.Hello, nil)
			j.waitReason("BeginTime")
			j.slurm("scancel", j.batchID())
			j.check("ERROR", "the job was cancelled at the site", 0)
		},
		"held": func(t *testing.T) {
			j := s.run(t, agenttest.Hello, nil)
			id := j.batchID()
			j.slurm("scontrol", "hold", id)
			j.waitReason("JobHeldAdmin")
			j.slurm("scontrol", "release", id)
			j.startNow()
			j.check("COMPLETED", "", 1)
		},
	})
}

// testMaintenance closes a partition. The lease stays, and the site offers nothing meanwhile. Another rule of the site
// has a typing error, which the administrator sees.
func (w *slurmWorld) testMaintenance(t *testing.T) {
	s := w.newSite(t, `partition = "low"`, "[[allow]]", `definition = "other"`, `version = ["*"]`, `partition = "mian"`)
	s.start("")
	s.run(t, agenttest.Hello, nil).check("COMPLETED", "", 1)
	eventually(t, "the problem of rule 2", func() string {
		out, _ := runCommandLine(t, w.program, "status", "--config", s.config)
		if strings.Contains(out, "rule 2        no jobs, the batch system has no partition \"mian\"\n") {
			return ""
		}
		return out
	})
	for _, c := range []struct{ state, reason string }{
		{"INACTIVE", "inactive or drain"}, {"DRAIN", "inactive or drain"}, {"DOWN", "PartitionDown"},
	} {
		w.cluster.For(t).SetPartition("low", c.state)
		j, aborted := s.run(t, agenttest.Hello, nil), s.run(t, agenttest.Hello, nil)
		j.waitReason(c.reason)
		aborted.waitReason(c.reason)
		aborted.abort()
		aborted.wait("the end", func(job agenttest.Job) bool { return job.EndReported })
		s.waitOffer(t, false)
		w.cluster.For(t).SetPartition("low", "UP")
		j.check("COMPLETED", "", 1)
		s.waitOffer(t, true)
		if n := aborted.starts(); n != 0 {
			t.Errorf("%s: the code of an aborted job was started %d times", c.state, n)
		}
	}
}

// waitOffer waits until the agent offers slots, or reports why it does not.
func (s *slurmSite) waitOffer(t *testing.T, want bool) {
	t.Helper()
	eventually(t, "the right offer", func() string {
		polls := s.Polls()
		last := polls[len(polls)-1]
		if last.Drain != want && (last.Problem == "") == want {
			return ""
		}
		return "drain " + strconv.FormatBool(last.Drain) + ": " + last.Problem
	})
}

// testLoginNode starts an agent on another login node, which sees the work folder but not the journal.
func (w *slurmWorld) testLoginNode(t *testing.T) {
	s := w.newSite(t, `options = ["--begin=now+300"]`)
	first := s.start("")
	runs, waits := s.run(t, awaitGo+agenttest.Hello, nil), s.run(t, agenttest.Hello, nil)
	waits.waitReason("BeginTime")
	runs.startNow()
	runs.waitStarted()
	runs.wait("the report that it runs", func(job agenttest.Job) bool { return job.Reported == "running" })

	first.kill()
	s.changeConfig(`(?m)^state = .*$`, "state = '"+filepath.Join(s.dir, "state2")+"'")
	s.start("")
	runs.release()
	runs.check("COMPLETED", "", 1)
	waits.startNow()
	waits.check("COMPLETED", "", 1)
}

// testFullDisk fills the disk of the work folder for a while. Meanwhile one job ends, one starts, and one is prepared.
func (w *slurmWorld) testFullDisk(t *testing.T) {
	s := w.newSite(t, `options = ["--begin=now+300"]`)
	testenv.NeedRoot(t, "to mount a small disk")
	if err := errors.Join(os.Mkdir(s.work, 0o755), syscall.Mount("tmpfs", s.work, "tmpfs", 0, "size=4m")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(s.work, syscall.MNT_DETACH) })
	s.start("")

	ends, starts := s.run(t, agenttest.Hello+awaitGo, nil), s.run(t, awaitGo+agenttest.Hello, nil)
	ends.startNow()
	ends.waitStarted()
	starts.waitReason("BeginTime")

	filler := filepath.Join(s.work, "filler")
	fill := func() {
		if err := os.WriteFile(filler, make([]byte, 8<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("the disk is not full: %v", err)
		}
	}
	fill()
	ends.release() // it has kept room for its report
	if j := ends.wait("the end", func(j agenttest.Job) bool { return j.EndReported }); j.Class != "site-transient" ||
		!strings.Contains(j.Message, "was full while the job ran") {
		t.Errorf("got %s: %q, want the full disk as a fault of the site", j.Class, j.Message)
	}
	ends.site.WaitForgotten(ends.ref)

	fill() // the room that the first job has freed
	prepares := s.run(t, agenttest.Hello, nil)
	starts.startNow()
	starts.waitReason("waits for free space")
	prepares.waitReason("the site's disk or quota is full")
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}

	starts.release()
	starts.check("COMPLETED", "", 1)
	prepares.startNow()
	prepares.check("COMPLETED", "", 1)
}

// testKilledAgent kills the agent at each failpoint that has to do with the batch job, and starts it again.
func (w *slurmWorld) testKilledAgent(t *testing.T) {
	tests := map[string]func(*testing.T){}
	for _, point := range []string{
		"agent-after-journal-before-submit", "agent-after-submit-before-record", "agent-after-started",
		"agent-after-exit-file", "agent-before-commit", "agent-after-commit-before-cleanup",
	} {
		tests[point] = func(t *testing.T) {
			s := w.newSite(t)
			killed := s.start(point)
			j := s.run(t, "sleep 2\n"+agenttest.Hello, nil) // so that the agent sees the code running
			killed.waitKilled()
			s.start("")
			j.check("COMPLETED", "", 1)
		}
	}
	together(t, tests)
}

// testLostSubmit has a submit without an answer that Slurm does not get. Such a job can arrive and start at any time,
// so the agent must not touch the working directory before it submits again.
func (w *slurmWorld) testLostSubmit(t *testing.T) {
	s := w.newSite(t)
	s.wrapSbatch(`mkdir "$0.lost" 2>/dev/null || exec "$0.counted" "$@"` + "\n" +
		`cd "${0%/*}"/work/*/work && touch kept` + "\n" + noAnswer)
	s.start("")
	s.run(t, "[ -e kept ] || exit 1\n"+agenttest.Hello, nil).check("COMPLETED", "", 1)
}

// testFrozenController freezes Slurm's controller during a submit, for longer than sbatch waits. The controller takes
// the job when it continues.
func (s *slurmSite) testFrozenController(t *testing.T) {
	cluster := s.world.cluster.For(t)
	submit := func() *slurmJob {
		failed := s.calls("sbatch returned 1")
		cluster.Freeze(slurmtest.Controller)
		j := s.run(t, agenttest.Hello, nil)
		eventually(t, "the end of sbatch", func() string {
			if s.calls("sbatch returned 1") > failed {
				return ""
			}
			return "it waits"
		})
		return j
	}

	j := submit()
	j.waitReason("checking whether its batch system has the job")
	cluster.Thaw(slurmtest.Controller)
	j.check("COMPLETED", "", 1)

	aborted := submit()
	aborted.abort()
	cluster.Thaw(slurmtest.Controller)
	aborted.wait("the end", func(job agenttest.Job) bool { return job.EndReported })
	aborted.checkBatchJobs(1)
	if n := aborted.starts(); n > 1 {
		t.Errorf("the code ran %d times", n)
	}
}

// testNoAccounting stops Slurm's accounting. Jobs end without it, and can be aborted.
func (s *slurmSite) testNoAccounting(t *testing.T) {
	cluster := s.world.cluster.For(t)
	cluster.Freeze(slurmtest.Accounting)
	s.run(t, agenttest.Hello, nil).check("COMPLETED", "", 1)
	j := s.run(t, awaitGo, nil)
	j.waitStarted()
	j.abort()
	j.check("ABORTED", "", 1)

	cluster.Kill(slurmtest.Accounting)
	s.run(t, agenttest.Hello, nil).check("COMPLETED", "", 1)
}

// wholeNode makes a job reserve a node for itself.
func wholeNode(l *siteapi.Lease) { l.Resources.Cores = 16 }

// node returns the number of the node where the job runs.
func (j *slurmJob) node() int {
	j.t.Helper()
	name := j.wait("the name of the node", func(job agenttest.Job) bool { return job.Facts.Node != "" }).Facts.Node
	n, err := strconv.Atoi(name[strings.LastIndex(name, "n")+1:])
	if err != nil {
		j.t.Fatal(err)
	}
	return n
}

// testLostNode kills everything on the node of a job.
func (s *slurmSite) testLostNode(t *testing.T) {
	j := s.run(t, awaitGo+agenttest.Hello, wholeNode)
	j.waitStarted()
	s.world.cluster.For(t).Kill(slurmtest.Node(j.node()))
	j.killProcesses()
	j.check("ERROR", "the machine that ran the job failed: NodeDown", 1)
}

// testLostSlurmd kills Slurm's daemon on the node of a job. The code continues, and its results count.
func (s *slurmSite) testLostSlurmd(t *testing.T) {
	j := s.run(t, awaitGo+agenttest.Hello, wholeNode)
	j.waitStarted()
	s.world.cluster.For(t).Kill(slurmtest.Node(j.node()))
	j.release()
	j.check("COMPLETED", "", 1)
}

// killProcesses kills all processes of a running job, and first Slurm's process that watches them.
func (j *slurmJob) killProcesses() {
	j.t.Helper()
	started, err := batch.ReadStarted(filepath.Dir(j.file(batch.StartedFile)))
	if err != nil {
		j.t.Fatal(err)
	}
	status, err := os.ReadFile("/proc/" + strconv.Itoa(started.PID) + "/stat")
	if err != nil {
		j.t.Fatal(err)
	}
	fields := strings.Fields(string(status[strings.LastIndex(string(status), ")")+1:]))
	parent, err := strconv.Atoi(fields[1])
	if err != nil || parent <= 1 {
		j.t.Fatalf("the parent of the wrapper is %d: %v", parent, err)
	}
	_ = syscall.Kill(parent, syscall.SIGKILL)
	_ = syscall.Kill(started.PID, syscall.SIGKILL)
	environments, _ := filepath.Glob("/proc/[0-9]*/environ")
	for _, path := range environments {
		environment, _ := os.ReadFile(path)
		if strings.Contains(string(environment), batch.JobVariable+"="+j.ref.Job) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

// TestSlurmForgets kills the controller right after a submit. The job is submitted again, but only once.
func TestSlurmForgets(t *testing.T) {
	t.Parallel()
	w := &slurmWorld{
		cluster: slurmtest.Start(t, slurmtest.Options{Nodes: 1}),
		program: testenv.Build{Failpoints: true}.Programs(t).Agent,
	}
	s := w.newSite(t, `options = ["--begin=now+1hour"]`)
	s.start("")
	crashAfter := func(submits int) {
		s.waitSubmits(submits)
		w.cluster.Kill(slurmtest.Controller)
		// Whether Slurm has saved the job by now is a matter of chance.
		w.cluster.Run("find", filepath.Join(w.cluster.Dir, "spool/controller"), "-name", "job_state*", "-delete")
		w.cluster.Repair()
	}

	j := s.run(t, agenttest.Hello, nil)
	crashAfter(1)
	s.waitSubmits(2)
	j.slurm("scontrol", "update", "JobId="+w.cluster.Run("squeue", "--noheader", "--format=%i"), "StartTime=now")
	j.check("COMPLETED", "", 1)

	j = s.run(t, agenttest.Hello, nil)
	crashAfter(3)
	crashAfter(4)
	job := j.wait("the end", func(job agenttest.Job) bool { return job.EndReported })
	if n := s.calls("sbatch returned 0"); n != 4 || !strings.Contains(job.Message, "does not list the job") {
		t.Errorf("after %d submits: %s: %s", n, job.Phase, job.Message)
	}
}
