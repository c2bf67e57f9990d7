package gridengine

import (
	"strings"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/sitetest"
)

func newSystem(t *testing.T) *System {
	t.Helper()
	s, err := New("")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func newSpec(t *testing.T, script string) batch.Spec {
	return batchtest.NewSpec(t, t.TempDir(), script)
}

// startJob returns a job that runs until it is ended.
func startJob(t *testing.T, s *System) batchtest.Tracked {
	t.Helper()
	j := batchtest.Track(t, s, newSpec(t, "echo up; exec sleep 600"))
	j.Output("up")
	return j
}

func TestConformance(t *testing.T) {
	t.Parallel()
	o := sitetest.Options{Settings: []string{"CPUS=16"}}
	sitetest.AsAccount(t, sitetest.GridEngine, o, func(t *testing.T, _ *sitetest.Site) {
		batchtest.Run(t, func(t *testing.T) batchtest.Fixture {
			return fixture{batchtest.Stateless{Adapter: newSystem(t), Folder: t.TempDir()}}
		})
	})
}

func checkHealthy(t *testing.T, s *System) {
	t.Helper()
	for _, f := range s.Check(t.Context()) {
		if f.Problem != "" {
			t.Errorf("%+v", f)
		}
	}
}

func cannotStart(t *testing.T, s *System, _ *sitetest.Site) {
	spec := newSpec(t, "true")
	batchtest.BlockLog(t, spec)
	if r := batchtest.Track(t, s, spec).WaitEnd(batch.NeverStarts); !strings.Contains(r.Reason, "open") {
		t.Errorf("the reason is %q", r.Reason)
	}
}

type fixture struct{ batchtest.Stateless }

func (fixture) ForgetsQueued() {}

// configure makes memory consumable, and adds a parallel environment that may spread a job over several nodes.
const configure = `cd "$0" && qconf -sc | awk '$1 == "h_vmem" { $6 = "YES" } 1' >resources && qconf -Mc resources &&
	qconf -mattr exechost complex_values h_vmem=8G localhost &&
	qconf -sp smp | sed 's/smp/mpi/; s/pe_slots/fill_up/' >mpi && qconf -Ap mpi && qconf -aattr queue pe_list mpi main.q`

func TestFaults(t *testing.T) {
	t.Parallel()
	o := sitetest.Options{Settings: []string{"CPUS=16"}}
	sitetest.AsAccount(t, sitetest.GridEngine, o, func(t *testing.T, site *sitetest.Site) {
		s := newSystem(t)
		checkHealthy(t, s)
		t.Run("Jobs", func(t *testing.T) {
			for name, test := range map[string]func(*testing.T, *System, *sitetest.Site){
				"Refused": refused, "CannotStart": cannotStart, "Deleted": deletedByAdministrator, "Directives": directives,
				"NoProfile": noProfile, "Redirected": redirected,
			} {
				t.Run(name, func(t *testing.T) { t.Parallel(); test(t, s, site.For(t)) })
			}
		})
		t.Run("Limits", func(t *testing.T) { limits(t, s, site.For(t)) })
		site.Run("sh", "-c", configure, site.Dir)
		t.Run("Resources", func(t *testing.T) { resources(t, s) })
		t.Run("Disabled", func(t *testing.T) { disabled(t, s, site.For(t)) })
		site.Kill(sitetest.GridEngine.Controller)
		batchtest.Unavailable(t, s, "1")
	})
}

// redirected changes a job that waits for the cores of another one.
func redirected(t *testing.T, s *System, site *sitetest.Site) {
	first, spec := startJob(t, s), newSpec(t, "true")
	spec.Resources.Cores = 16
	j := batchtest.Track(t, s, spec)
	for _, c := range []struct {
		avoid []string
		want  string
	}{{[]string{"n9"}, "*@!(n9|n9.*)"}, {nil, "*"}} {
		spec.Avoid = c.avoid
		err := s.Redirect(t.Context(), spec, []batch.Ref{{ID: "999999"}, j.Ref()})
		_, queues, _ := strings.Cut(site.Run("qstat", "-j", j.Ref().ID), "hard_queue_list:")
		if queues, _, _ = strings.Cut(queues, "\n"); err != nil || strings.TrimSpace(queues) != c.want {
			t.Errorf("the job has the queues %q, %v; want %q", queues, err, c.want)
		}
	}
	first.Cancel()
	j.WaitEnd(batch.Exited)
}

func resources(t *testing.T, s *System) {
	spec := batchtest.NewSpecWith(t, t.TempDir(), Variables, `echo "$QUEUE $PE $NSLOTS $(ulimit -v) KiB"`)
	spec.Resources.Tasks, spec.Resources.Cores, spec.Resources.MemoryBytes = 2, 2, 1000<<20
	spec.Owner, spec.Placement = "eve,\n=", batch.Placement{Partition: "main.q", Options: []string{"-l arch=lx*"}}
	j := batchtest.Track(t, s, spec)
	j.WaitEnd(batch.Exited)
	if got := j.Output("KiB"); got != "main.q smp 4 1024000 KiB\n" {
		t.Errorf("the code got %q", got)
	}
	if started, err := batch.ReadStarted(spec.Dir); err != nil || started.ID != j.Ref().ID {
		t.Errorf("the wrapper of %s wrote %+v, %v", j.Ref().ID, started, err)
	}

	for parallel, cores := range map[string]int{"smp": 16, "mpi": 1, "missing": 1} {
		other := newSystem(t)
		other.parallel = parallel
		if c, err := other.Capacity(t.Context()); err != nil || c.Partition("").NodeCores != cores {
			t.Errorf("with %s: %+v, %v", parallel, c, err)
		}
		if cores == 1 {
			batchtest.Refused(t, other, spec, batch.ErrRejected)
		}
	}
}

// limits adds a queue with limits that jobs do not request.
func limits(t *testing.T, s *System, site *sitetest.Site) {
	site.Run("sh", "-c", `cd "$0" && qconf -sq main.q |
		sed 's/main.q/a.q/; s/^h_vmem.*/h_vmem 300M/; s/^s_rt.*/s_rt 600/' >a.q && qconf -Aq a.q`, site.Dir)
	defer site.Run("qconf", "-dq", "a.q")
	if c, err := s.Capacity(t.Context()); err != nil || c.Partition("a.q").LongestWall != 10*time.Minute {
		t.Errorf("%+v, %v", c, err)
	}
	spec := newSpec(t, `echo "$(ulimit -v) KiB"`)
	spec.Resources.MemoryBytes, spec.Placement.Partition = 1<<30, "a.q"
	batchtest.Refused(t, s, spec, batch.ErrRejected)
	spec.Placement.Partition = ""
	j := batchtest.Track(t, s, spec)
	if j.WaitEnd(batch.Exited); j.Output("KiB") != "unlimited KiB\n" {
		t.Errorf("the code got %q", j.Output("KiB"))
	}
}

func refused(t *testing.T, s *System, _ *sitetest.Site) {
	for _, change := range []func(*batch.Spec){
		func(s *batch.Spec) { s.Resources.Nodes = 2 },
		func(s *batch.Spec) { s.Resources.GPUs = 1 },
		func(s *batch.Spec) { s.Placement.Partition = "missing.q" },
		func(s *batch.Spec) { s.Placement.Account = "missing" },
		func(s *batch.Spec) { s.Placement.Options = []string{"-l arch=vax"} },
	} {
		spec := newSpec(t, "true")
		change(&spec)
		batchtest.Refused(t, s, spec, batch.ErrRejected)
	}
}

// directives checks that a parameter of a job cannot set options of qsub.
func directives(t *testing.T, s *System, _ *sitetest.Site) {
	batchtest.Track(t, s, newSpec(t, "true\n#$ -q missing.q\n-q missing.q\n")).WaitEnd(batch.Exited)
}

// noProfile checks that the wrapper is no login shell, whose name would begin with a hyphen.
func noProfile(t *testing.T, s *System, _ *sitetest.Site) {
	j := batchtest.Track(t, s, newSpec(t, "cat /proc/$PPID/cmdline; echo end"))
	if got := j.Output("end"); !strings.HasPrefix(got, "/bin/sh") {
		t.Errorf("the wrapper is %q", got)
	}
	j.WaitEnd(batch.Exited)
}

// TestSilentNode stops the daemon of the node. Its jobs fail, whether their wall time is over or not.
func TestSilentNode(t *testing.T) {
	t.Parallel()
	sitetest.AsAccount(t, sitetest.GridEngine, sitetest.Options{}, func(t *testing.T, site *sitetest.Site) {
		site.Run("sh", "-c", `cd "$0" && qconf -sconf | sed 's/^max_unheard.*/max_unheard 00:00:12/' >global &&
			qconf -Mconf global`, site.Dir)
		s := newSystem(t)
		aborted, unlimited := startJob(t, s), startJob(t, s)
		spec := newSpec(t, "echo up; exec sleep 600")
		spec.RunLimit = time.Hour
		limited := batchtest.Track(t, s, spec)
		limited.Output("up")

		site.Freeze("execd")
		aborted.Cancel()
		for _, j := range []batchtest.Tracked{aborted, unlimited, limited} {
			j.WaitState(batch.Ended)
		}

		site.Thaw("execd") // the jobs leave the queue, so the Tracker has deleted them
		unlimited.WaitEnd(batch.NodeFailed)
		limited.WaitEnd(batch.NodeFailed)
	})
}

func deletedByAdministrator(t *testing.T, s *System, site *sitetest.Site) {
	j := startJob(t, s)
	site.Run("qdel", j.Ref().ID)
	j.WaitEnd(batch.Cancelled)
}

// disabled lets a job wait for a queue in maintenance, reaches the limit on jobs, and cancels the job without a record.
func disabled(t *testing.T, s *System, site *sitetest.Site) {
	site.Run("qmod", "-d", "main.q")
	if c, err := s.Capacity(t.Context()); err != nil || c.Partition("").Unavailable == "" {
		t.Errorf("%+v, %v", c, err)
	}
	j := batchtest.Track(t, s, newSpec(t, "true"))
	site.Run("qhold", j.Ref().ID)
	j.WaitState(batch.Held)

	site.Run("sh", "-c", `cd "$0" && qconf -sconf | sed 's/^max_u_jobs.*/max_u_jobs 1/' >global && qconf -Mconf global`,
		site.Dir)
	batchtest.Refused(t, s, newSpec(t, "true"), batch.ErrBusy)

	j.Cancel()
	j.WaitEnd(batch.Cancelled)
}
