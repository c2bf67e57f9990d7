package slurm_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/sitetest"
	"consort/agent/batch/slurm"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func submitOne(t *testing.T, s batch.System, spec batch.Spec) batch.Result {
	t.Helper()
	return s.Submit(t.Context(), spec)
}

func isQueued(t *testing.T, s batch.System, name string) bool {
	t.Helper()
	list, err := s.Queue(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(list, func(st batch.Status) bool { return st.Name == name })
}

// TestFaults changes and breaks a cluster, and checks what a submit returns.
func TestFaults(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{Lines: []string{
		"AccountingStorageEnforce=limits,qos", "MessageTimeout=2", "MaxJobCount=25"}})
	s := slurm.New(slurm.Config{ConfFile: cluster.ConfFile, Timeout: time.Minute})
	spec := func() batch.Spec {
		sp := batchtest.NewSpec(t, cluster.Dir, "exit 0")
		sp.WallTime = 5 * time.Minute
		return sp
	}

	t.Run("partition", func(t *testing.T) {
		for _, state := range []string{"INACTIVE", "DRAIN"} {
			cluster.SetPartition("main", state)
			r := s.Submit(t.Context(), spec())
			if !errors.Is(r.Err, batch.ErrBusy) || !strings.Contains(r.Err.Error(), "inactive or drain") {
				t.Errorf("%s: %+v", state, r)
			}
			if c, err := s.Capacity(t.Context()); err != nil || c.Partitions[0].Unavailable == "" {
				t.Errorf("%s: %+v, %v", state, c, err)
			}
		}
		cluster.SetPartition("main", "UP")
	})

	t.Run("submit limit", func(t *testing.T) {
		cluster.Run("sacctmgr", "-i", "add", "qos", "one", "MaxSubmitJobsPerUser=1", "MaxWall=5", "Flags=DenyOnLimit")
		cluster.Run("sacctmgr", "-i", "add", "qos", "few", "MaxSubmitJobsPerUser=1", "Flags=DenyOnLimit")
		user := cluster.Run("id", "-un")
		cluster.Run("sacctmgr", "-i", "add", "account", "survey")
		cluster.Run("sacctmgr", "-i", "add", "user", user, "account=survey", "qos=normal,one,few")
		first, second, long := spec(), spec(), spec()
		for _, sp := range []*batch.Spec{&first, &second, &long} {
			sp.Placement = batch.Placement{Account: "survey", QOS: "one", Options: []string{"--begin=now+1hour"}}
		}
		long.WallTime = time.Hour
		if r := submitOne(t, s, long); !errors.Is(r.Err, batch.ErrRejected) {
			t.Errorf("a wall time over the limit: %+v", r)
		}
		r := submitOne(t, s, first)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		if r := submitOne(t, s, second); !errors.Is(r.Err, batch.ErrBusy) {
			t.Errorf("a second job: %+v", r)
		}
		if err := s.Cancel(t.Context(), []batch.Ref{{ID: r.ID, Name: first.Name}}); err != nil {
			t.Error(err)
		}

		// Without a look at the ends, each job would wait for a minute. Jobs of different owners get different runners.
		for _, pack := range []bool{false, true} {
			p := batchtest.NewPacker(t, s, t.TempDir(), pack)
			var jobs []batchtest.Tracked
			for i := range 4 {
				sp := p.Spec(1, "true")
				sp.Placement = batch.Placement{Account: "survey", QOS: "few"}
				if pack {
					sp.Owner = fmt.Sprint(i / 2)
				}
				jobs = append(jobs, p.Track(sp))
			}
			var submits sync.WaitGroup
			for _, j := range jobs {
				submits.Go(func() { _ = j.Submit(t.Context(), func(string) {}) }) // the end shows a failure
			}
			testenv.WaitFor(t, "all jobs have run", func() bool {
				return !slices.ContainsFunc(jobs, func(j batchtest.Tracked) bool { return !j.Verdict().Record.Succeeded() })
			})
			submits.Wait()
			p.Stop()
		}
	})

	t.Run("wall time limit of a QoS", func(t *testing.T) {
		cluster.Run("sacctmgr", "-i", "add", "qos", "short", "MaxWall=5")
		cluster.Run("sacctmgr", "-i", "modify", "user", cluster.Run("id", "-un"), "set", "qos+=short")
		long := spec()
		long.WallTime, long.Placement = 10*time.Minute, batch.Placement{Account: "survey", QOS: "short"}
		r := submitOne(t, s, long)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		has := func(state batch.State) bool {
			list, err := s.Queue(t.Context())
			return err == nil && slices.ContainsFunc(list, func(j batch.Status) bool { return j.ID == r.ID && j.State == state })
		}
		testenv.WaitFor(t, "the job is over the limit", func() bool { return has(batch.Stuck) })
		if err := s.Shorten(t.Context(), []batch.Ref{{ID: r.ID, Name: long.Name}}, 5*time.Minute); err != nil {
			t.Error(err)
		}
		testenv.WaitFor(t, "the job runs", func() bool { return has(batch.Ended) })
	})

	t.Run("frozen controller", func(t *testing.T) {
		sp := spec()
		cluster.Freeze(slurmtest.Controller)
		r := submitOne(t, s, sp)
		if !errors.Is(r.Err, batch.ErrAmbiguous) {
			t.Errorf("%+v", r)
		}
		if _, err := s.Queue(t.Context()); !errors.Is(err, batch.ErrUnavailable) {
			t.Error(err)
		}
		cluster.Thaw(slurmtest.Controller)
		testenv.WaitFor(t, "Slurm has taken the job", func() bool { return isQueued(t, s, sp.Name) })
	})

	t.Run("dead controller", func(t *testing.T) {
		cluster.Kill(slurmtest.Controller)
		if r := submitOne(t, s, spec()); !errors.Is(r.Err, batch.ErrAmbiguous) {
			t.Errorf("%+v", r)
		}
		cluster.Repair()
	})

	t.Run("frozen accounting", func(t *testing.T) {
		cluster.Freeze(slurmtest.Accounting)
		quick := slurm.New(slurm.Config{ConfFile: cluster.ConfFile, Timeout: time.Second})
		start := time.Now()
		_, err := quick.History(t.Context(), []batch.Ref{{Name: "a"}})
		if !errors.Is(err, batch.ErrUnavailable) || time.Since(start) > time.Minute {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
		if r := submitOne(t, s, spec()); r.Err != nil {
			t.Errorf("a submit needs no accounting: %v", r.Err)
		}
		cluster.Thaw(slurmtest.Accounting)
	})

	t.Run("queue is full", func(t *testing.T) {
		var r batch.Result
		for range 30 {
			start := time.Now()
			if r = submitOne(t, s, spec()); r.Err != nil {
				if !errors.Is(r.Err, batch.ErrBusy) || time.Since(start) > time.Minute {
					t.Errorf("after %v: %+v", time.Since(start), r)
				}
				return
			}
		}
		t.Error("the queue did not become full")
	})
}

// TestHiddenPartition runs as an ordinary account, because Slurm hides nothing from root.
func TestHiddenPartition(t *testing.T) {
	t.Parallel()
	system := sitetest.Slurm
	system.NeedsRoot = true
	o := sitetest.Options{Settings: []string{"NODES=1", "ACCT=0"}}
	sitetest.AsAccount(t, system, o, func(t *testing.T, site *sitetest.Site) {
		s := slurm.New(slurm.Config{})
		spec := batchtest.NewSpec(t, t.TempDir(), "exit 0")
		spec.WallTime = time.Minute
		spec.Placement = batch.Placement{Partition: "low", Options: []string{"--begin=now+1hour"}}
		site.Run("scontrol", "update", "PartitionName=low", "Hidden=YES")
		if r := submitOne(t, s, spec); r.Err != nil || !isQueued(t, s, spec.Name) {
			t.Errorf("the job is not listed: %+v", r)
		}
	})
}

// TestNoAccounting: a site without accounting is complete, and its jobs end.
func TestNoAccounting(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 2, GPUs: 2})
	s := slurm.New(slurm.Config{ConfFile: cluster.ConfFile})
	if _, err := s.History(t.Context(), []batch.Ref{{ID: "1", Name: "up"}}); !errors.Is(err, batch.ErrUnavailable) {
		t.Errorf("%v; no job must wait for this accounting", err)
	}
	for _, f := range s.Check(t.Context()) {
		if f.Problem != "" || f.Detail == "" {
			t.Errorf("%+v", f)
		}
		if f.Subject == "Slurm accounting" && !strings.Contains(f.Detail, "switched off") {
			t.Errorf("%+v", f)
		}
	}

	t.Run("resources", func(t *testing.T) { testResources(t, s, cluster.Dir) })
}

// testResources runs a job of four tasks on two nodes. srun gets only the variables that the code will get.
func testResources(t *testing.T, s *slurm.System, dir string) {
	script := `#!/bin/sh
set --
for name in $(env | sed -n 's/^\([A-Za-z_][A-Za-z_0-9]*\)=.*/\1/p'); do
	case $name in
	` + strings.Join(slurm.Variables.Hidden, "|") + `) ;;
	` + strings.Join(slurm.Variables.Visible, "|") + `) eval "set -- \"\$@\" \"\$name=\$$name\"" ;;
	esac
done
env -i PATH="$PATH" "$@" srun sh -c \
	'echo "$SLURM_JOB_ID $SLURM_PROCID $SLURM_NODEID $CUDA_VISIBLE_DEVICES $SLURM_CPUS_PER_TASK"' >>OUT
# end of the wrapper
`
	spec := batchtest.NewSpec(t, dir, "")
	spec.Resources = siteapi.Resources{Nodes: 2, Tasks: 4, Cores: 2, GPUs: 1, MemoryBytes: 100 << 20}
	out := filepath.Join(spec.Dir, "out")
	if err := os.WriteFile(spec.Wrapper, []byte(strings.Replace(script, "OUT", out, 1)), 0o700); err != nil {
		t.Fatal(err)
	}
	r := submitOne(t, s, spec)
	if r.Err != nil {
		t.Fatal(r.Err)
	}

	var lines []string
	testenv.WaitFor(t, "four tasks", func() bool {
		data, _ := os.ReadFile(out)
		lines = slices.Sorted(strings.Lines(string(data)))
		return len(lines) == 4
	})
	for i, line := range lines {
		if want := fmt.Sprintf("%s %d %d %d 2\n", r.ID, i, i/2, i%2); line != want {
			t.Errorf("task, node, GPU and cores: %q, want %q", line, want)
		}
	}
}

// TestGraceTime: Slurm warns the steps of a job before it preempts the job. If that ends the code, it is not at fault.
func TestGraceTime(t *testing.T) {
	t.Parallel()
	cluster := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1, Cores: 8, Lines: []string{
		"PreemptType=preempt/partition_prio", "PreemptMode=CANCEL",
		"PartitionName=weak Nodes=ALL PriorityTier=1 GraceTime=600",
		"PartitionName=strong Nodes=ALL PriorityTier=100 PreemptMode=OFF",
	}})
	s := slurm.New(slurm.Config{ConfFile: cluster.ConfFile})
	start := func(tasks int, script string) batchtest.Tracked {
		spec := batchtest.NewSpecWith(t, cluster.Dir, slurm.Variables, "export SLURM_CONF="+cluster.ConfFile+"; "+script)
		spec.Resources.Tasks, spec.Placement.Partition = tasks, "weak"
		j := batchtest.Track(t, s, spec)
		j.Output("up")
		return j
	}
	checkEnd := func(j batchtest.Tracked, want batch.Cause) {
		t.Helper()
		j.WaitState(batch.Ended)
		if r := j.Verdict().Record; r.Cause != want {
			t.Errorf("the job ended as %+v, want %s", r, want)
		}
	}

	checkEnd(start(2, "srun echo up; exit 3"), batch.Exited)
	signalled := start(1, `exec srun sh -c 'echo up; exec sleep 600'`)
	failing := start(2, `srun sh -c 'echo up; exec sleep 600' || exit 1`)
	cluster.Run("sbatch", "-p", "strong", "-c", "8", "--mem=100", "-o", "/dev/null", "--wrap", "true")
	checkEnd(signalled, batch.Preempted)
	checkEnd(failing, batch.Preempted)

	t.Run("Parts", func(t *testing.T) { preemptParts(t, cluster.For(t), true, true) })
}
