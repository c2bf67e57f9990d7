package slurm_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/slurm"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/testenv"
)

// packSite is one node with two cores, in a cluster that several tests share.
type packSite struct {
	*batchtest.Packer
	cluster *slurmtest.Cluster
	system  batch.System
	work    string
	node    string
}

const (
	runsLong  = "echo up; exec sleep 600"
	waitsToGo = "echo up; while [ ! -e ../go ]; do sleep 0.1; done"
	usesMuch  = "exec tail /dev/zero"
	// losesWorker waits for a process that was killed, as a pool of Python does.
	losesWorker = "i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done; tail /dev/zero; exec sleep 3000"
)

func TestPacking(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*testing.T, packSite){
		"RunnerDies": runnerDies, "Restart": restartWithoutPacking, "Memory": killForMemory, "WholeNode": wholeNode,
		"Refused": refusedRunners, "Lone": loneJob, "IdleAfterKill": idleAfterKill, "Steps": steps,
		"Gap": gap, "GrantedTime": grantedTime,
	}
	cluster := slurmtest.Start(t, slurmtest.Options{
		Nodes: len(tests), Cores: 2, NoAccounting: true,
		Lines: []string{wholePartition},
	})
	nodes := strings.Fields(cluster.Run("sinfo", "-hN", "-p", "main", "-o", "%N"))

	var all sync.WaitGroup
	defer all.Wait()
	for name, test := range tests {
		node := nodes[0]
		nodes = nodes[1:]
		all.Go(func() {
			t.Run(name, func(t *testing.T) {
				system, work := slurm.New(slurm.Config{ConfFile: cluster.ConfFile}), t.TempDir()
				test(t, packSite{batchtest.NewPacker(t, system, work, true), cluster.For(t), system, work, node})
			})
		})
	}
}

// specs returns jobs that use the whole node.
func (s packSite) specs(scripts ...string) (specs []batch.Spec) {
	for _, script := range scripts {
		spec := s.Spec(2, script)
		spec.Placement.Options = []string{"--nodelist=" + s.node}
		specs = append(specs, spec)
	}
	return specs
}

func letGo(t *testing.T, spec batch.Spec) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(spec.Dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

func runnerDies(t *testing.T, s packSite) {
	jobs := s.SubmitAll(s.specs("true", runsLong, "true")...)
	jobs[1].WaitState(batch.Running)
	jobs[1].Output("up")
	s.cluster.Run("scancel", jobs[1].Ref().ID)

	jobs[1].WaitEnd(batch.Cancelled)
	jobs[0].WaitEnd(batch.Exited)
	if r := jobs[2].WaitEnd(batch.Exited); !r.Succeeded() || jobs[2].Ref().ID == jobs[1].Ref().ID {
		t.Errorf("the job that waited: %+v, want a success in another batch job", r)
	}
}

func restartWithoutPacking(t *testing.T, s packSite) {
	specs := s.specs(runsLong, "true")
	s.SubmitAll(specs...)[0].Output("up")
	s.Stop()

	next := batchtest.NewPacker(t, s.system, s.work, false)
	runs, waits := next.Track(specs[0]), next.Track(specs[1])
	for j, want := range map[*batchtest.Tracked]bool{&runs: true, &waits: false} {
		if found, err := j.Find(t.Context()); found != want || err != nil {
			t.Fatalf("Find of %s: %v, %v; want %v", j.Ref().Name, found, err, want)
		}
	}
	runs.WaitState(batch.Running)
	runs.Cancel()
	runs.WaitEnd(batch.Cancelled)
	if _, err := batch.ReadStarted(specs[1].Dir); err == nil {
		t.Error("a job has started after Find said that the batch system does not have it")
	}
}

func killForMemory(t *testing.T, s packSite) {
	s.cluster.NeedCgroups(t)
	specs := s.specs(waitsToGo, usesMuch, "exit 3")
	jobs := s.SubmitAll(specs...)
	jobs[0].Output("up")
	letGo(t, specs[0])

	jobs[0].WaitEnd(batch.Exited)
	jobs[1].WaitEnd(batch.OutOfMemory)
	jobs[2].WaitEnd(batch.Exited)
}

// withSlurm returns jobs that can call srun.
func (s packSite) withSlurm(t *testing.T, scripts ...string) []batch.Spec {
	specs := s.specs(scripts...)
	for i, script := range scripts {
		own := batchtest.NewSpecWith(t, s.work, slurm.Variables, "export SLURM_CONF="+s.cluster.ConfFile+"; "+script)
		own.Resources, own.RunLimit, own.Placement = specs[i].Resources, time.Hour/2, specs[i].Placement
		specs[i] = own
	}
	return specs
}

// idleAfterKill: the test would fail before any of these jobs reaches its run limit.
func idleAfterKill(t *testing.T, s packSite) {
	s.cluster.NeedCgroups(t)
	scripts := []string{losesWorker, "srun sh -c '" + losesWorker + "'", "srun tail /dev/zero; true"}
	for i, j := range s.SubmitAll(s.withSlurm(t, scripts...)...) {
		if r := j.WaitEnd(batch.OutOfMemory); r.NodeMemoryBytes < 64<<20 {
			t.Errorf("%s: used %d KiB, want at least the 64 MiB that it had", scripts[i], r.NodeMemoryBytes>>10)
		}
	}
}

// steps: the tasks of srun are no descendants of the wrapper.
func steps(t *testing.T, s packSite) {
	const task = `{ head -c 20m /dev/zero; until awk "{ exit (\$2 < 20480 || \$4 == 0) }" ../usage; do sleep 0.1; done; }`
	script := "srun sh -c '" + task + " | tail -c 20m >/dev/null'"
	for _, j := range s.SubmitAll(s.withSlurm(t, script, script)...) {
		if r := j.WaitEnd(batch.Exited); !r.Succeeded() || r.CPUSeconds != 0 || r.NodeMemoryBytes < 20<<20 {
			t.Errorf("got %+v, want a success with at least 20 MiB, and no CPU time without an accounting", r)
		}
	}
}

func wholeNode(t *testing.T, s packSite) {
	s.cluster.NeedCgroups(t)
	const cpus = "grep Cpus_allowed_list /proc/self/status; "
	const group = "cat /proc/self/cgroup; "
	specs := s.specs(cpus+group+waitsToGo+"; until [ -s ../usage ]; do sleep 0.1; done", cpus+runsLong,
		usesMuch, "kill -s KILL 0", "true")
	for i := range specs {
		specs[i].Resources.Cores, specs[i].Placement.Partition = 1, "whole"
	}
	jobs := s.SubmitAll(specs...)
	if a, b := jobs[0].Output("up"), jobs[1].Output("up"); strings.HasPrefix(a, strings.TrimSuffix(b, "up\n")) && runtime.NumCPU() > 1 {
		t.Errorf("two jobs side by side have the same cores: %q", a)
	}

	jobs[1].Cancel()
	for i, want := range []batch.Cause{batch.Cancelled, batch.OutOfMemory, batch.Unknown, batch.Exited} {
		if want == batch.OutOfMemory {
			waitForKill(t, jobs[i+1], specs[i+1])
		} else {
			jobs[i+1].WaitEnd(want)
		}
		if jobs[i+1].Ref().ID != jobs[0].Ref().ID {
			t.Errorf("job %d ran in %s, want %s", i+1, jobs[i+1].Ref().ID, jobs[0].Ref().ID)
		}
	}
	letGo(t, specs[0])
	if r := jobs[0].WaitEnd(batch.Exited); !r.Succeeded() || r.MaxRSSBytes == 0 || r.MaxRSSBytes > 10<<20 {
		t.Errorf("the job next to them: %+v, want a success with its own small peak of memory", r)
	}
	if isShared := !strings.Contains(jobs[0].Output("up"), "consort-attempt-"); batch.ReadSamples(specs[0].Dir).NodeRanOut != isShared {
		t.Errorf("the job next to the kill is warned: %v, want %v", !isShared, isShared)
	}
}

func refusedRunners(t *testing.T, s packSite) {
	var jobs []batchtest.Tracked
	for _, spec := range s.specs("true", "true") {
		spec.Placement.Options = []string{"--constraint=nothing"}
		jobs = append(jobs, s.Track(spec))
	}
	for _, j := range jobs {
		err := j.Submit(t.Context(), func(string) {})
		if !errors.Is(err, batch.ErrRejected) || !strings.Contains(fmt.Sprint(err), "feature") {
			t.Errorf("submit: %v, want the refusal of Slurm", err)
		}
	}
}

// gap: the node is reserved in ten minutes. The pilot job of the short jobs asks for 17 minutes, and with these it would
// take the long job, too.
func gap(t *testing.T, s packSite) {
	s.cluster.Run("scontrol", "create", "reservation", "ReservationName=soon", "StartTime=now+10minutes", "Duration=60",
		"Users=nobody", "Nodes="+s.node)
	specs := s.specs("true", "true", "true", "true")
	for i, minutes := range []time.Duration{11, 2, 2, 2} {
		specs[i].RunLimit = minutes * time.Minute
	}
	jobs := s.SubmitAll(specs...)
	for _, j := range jobs[1:] {
		if r := j.WaitEnd(batch.Exited); !r.Succeeded() || !j.IsPacked() {
			t.Errorf("a short job: %+v, want a success in a pilot job", r)
		}
	}
	if _, err := batch.ReadStarted(specs[0].Dir); err == nil {
		t.Error("a job of 11 minutes has started in a gap of 10")
	}

	s.cluster.Run("scontrol", "delete", "ReservationName=soon")
	if r := jobs[0].WaitEnd(batch.Exited); !r.Succeeded() || !jobs[0].IsPacked() {
		t.Errorf("the long job: %+v, want a success in a pilot job", r)
	}
}

// grantedTime: a pilot job learns from Slurm that it has got more than the least time, and takes a longer job.
func grantedTime(t *testing.T, s packSite) {
	specs := s.specs("true", "true")
	for i, minutes := range []time.Duration{2, 7} {
		specs[i].RunLimit = minutes * time.Minute
		specs[i].Placement.Options = append(specs[i].Placement.Options, "--begin=now+1hour")
	}
	jobs := s.SubmitAll(specs...)

	var pilot string
	testenv.WaitFor(t, "a pilot job that asks for 17 minutes", func() bool {
		for line := range strings.Lines(s.cluster.Run("squeue", "-h", "-o", "%n %l %i")) {
			if id, found := strings.CutPrefix(strings.TrimSpace(line), s.node+" 17:00 "); found {
				pilot = id
			}
		}
		return pilot != ""
	})
	s.cluster.Run("scontrol", "update", "JobId="+pilot, "TimeMin=14", "StartTime=now") // backfill grants no more
	for _, j := range jobs {
		if j.WaitEnd(batch.Exited); j.Ref().ID != pilot {
			t.Errorf("a job ran in %s, want the pilot job %s", j.Ref().ID, pilot)
		}
	}
}

func loneJob(t *testing.T, s packSite) {
	spec := s.specs("true")[0]
	j := s.SubmitAll(spec)[0]
	j.WaitState(batch.Ended)
	if got := s.cluster.Run("squeue", "-h", "-t", "all", "-o", "%j %l", "-j", j.Ref().ID); got != spec.Name+" 15:00" {
		t.Errorf("Slurm has %q, want the job's own name and 15 minutes", got)
	}
}
