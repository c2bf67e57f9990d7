package htcondor

import (
	"errors"
	"strings"
	"testing"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/batch/sitetest"
)

func newSystem(t *testing.T) *System {
	t.Helper()
	s, err := New()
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
	sitetest.AsAccount(t, sitetest.HTCondor, o, func(t *testing.T, _ *sitetest.Site) {
		batchtest.Run(t, func(t *testing.T) batchtest.Fixture {
			return batchtest.Stateless{Adapter: newSystem(t), Folder: t.TempDir()}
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

func TestFaults(t *testing.T) {
	t.Parallel()
	o := sitetest.Options{Settings: []string{"CPUS=16", "GPUS=2", "EXTRA=MAX_JOBS_PER_SUBMISSION = 2\n" +
		"SUBMIT_REQUIREMENT_NAMES = Known\nSUBMIT_REQUIREMENT_Known = Project =!= 0\nSTART = TARGET.Wait =!= true\n" +
		"MaxJobRetirementTime = ifThenElse(TARGET.Retires =?= true, 3600, 0)"}}
	sitetest.AsAccount(t, sitetest.HTCondor, o, func(t *testing.T, site *sitetest.Site) {
		s := newSystem(t)
		checkHealthy(t, s)
		t.Run("Jobs", func(t *testing.T) {
			for name, test := range map[string]func(*testing.T, *System, *sitetest.Site){
				"Resources": resources, "Refused": refused, "CannotStart": cannotStart, "Evicted": evicted,
				"Held": heldAndReleased, "Removed": removedByAdministrator, "Warned": warned, "Redirected": redirected,
			} {
				t.Run(name, func(t *testing.T) { t.Parallel(); test(t, s, site.For(t)) })
			}
		})
		t.Run("ScheddDown", func(t *testing.T) { scheddDown(t, s, site.For(t)) })
	})
}

// scheddDown lets a job end, and removes its folder, while the schedd is down. The job must still leave the queue.
func scheddDown(t *testing.T, s *System, site *sitetest.Site) {
	spec := batchtest.NewSpec(t, t.TempDir()+`/it's "odd"`, "echo up; while [ ! -e ../go ]; do sleep 0.1; done")
	j := batchtest.Track(t, s, spec)
	j.Output("up")
	site.Run("condor_qedit", j.Ref().ID, "Saved", "true") // the schedd writes its queue to disk now

	site.Freeze(sitetest.HTCondor.Controller) // after a kill, the shadow could evict the job
	site.Run("touch", spec.Dir+"/go")
	j.WaitState(batch.Ended)

	site.Kill(sitetest.HTCondor.Controller)
	batchtest.Unavailable(t, s, j.Ref().ID)
	site.Run("rm", "-r", spec.Dir)
	site.Repair()
	j.WaitEnd(batch.Exited)
}

func resources(t *testing.T, s *System, _ *sitetest.Site) {
	c, err := s.Capacity(t.Context())
	if p := c.Partition(""); err != nil || p.Nodes != 1 || p.Cores != 16 || p.NodeGPUs != 2 || p.NodeMemory != 4000<<20 {
		t.Errorf("%+v, %v", c, err)
	}

	spec := batchtest.NewSpecWith(t, t.TempDir(), Variables,
		`cat "$_CONDOR_MACHINE_AD" "$_CONDOR_JOB_AD"; echo "devices $CUDA_VISIBLE_DEVICES"`)
	spec.Owner = "eve\"\nqueue $(x)"
	spec.Resources.Tasks, spec.Resources.Cores, spec.Resources.GPUs, spec.Resources.MemoryBytes = 2, 3, 1, 512<<20
	spec.Placement = batch.Placement{
		Account: "survey", Options: []string{"+Project = 7", "requirements = TARGET.TotalCpus > 1", "request_disk = 2M"},
	}
	j := batchtest.Track(t, s, spec)
	j.WaitEnd(batch.Exited)
	out := j.Output("devices")
	for _, want := range []string{
		"\nCpus = 6\n", "\nMemory = 512\n", "\nGPUs = 2\n", "devices 0,1", "Project = 7", `AcctGroup = "survey"`,
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the code did not get %q; its output ends with %q", want, out[max(0, len(out)-80):])
		}
	}
	if started, err := batch.ReadStarted(spec.Dir); err != nil || started.ID != j.Ref().ID {
		t.Errorf("the wrapper of %s wrote %+v, %v", j.Ref().ID, started, err)
	}
}

func refused(t *testing.T, s *System, _ *sitetest.Site) {
	for _, c := range []struct {
		change func(*batch.Spec)
		want   error
	}{
		{func(s *batch.Spec) { s.Resources.Nodes = 2 }, batch.ErrRejected},
		{func(s *batch.Spec) { s.Resources.GPUs = 3 }, batch.ErrRejected},
		{func(s *batch.Spec) { s.Placement.Options = []string{"+Project = 0"} }, batch.ErrRejected},
		{func(s *batch.Spec) { s.Placement.Options = []string{"+Project = ("} }, batch.ErrRejected},
		{func(s *batch.Spec) { s.Placement.Options = []string{`requirements = Arch == "VAX"`} }, batch.ErrBusy},
		{func(s *batch.Spec) { s.Placement.Options = []string{"request_disk = 900 TB"} }, batch.ErrRejected},
		{func(s *batch.Spec) { s.Placement.Options = []string{"request_disk = 1e6 * 1e6"} }, batch.ErrRejected},
	} {
		spec := newSpec(t, "true")
		c.change(&spec)
		batchtest.Refused(t, s, spec, c.want)
	}
	if _, err := s.SubmitArray(t.Context(), newSpec(t, "true"), 3); !errors.Is(err, batch.ErrBusy) {
		t.Errorf("over a limit on the number of jobs: %v", err)
	}
}

func evicted(t *testing.T, s *System, site *sitetest.Site) {
	j := startJob(t, s)
	site.Run("condor_vacate_job", "-fast", j.Ref().ID)
	j.WaitEnd(batch.Preempted)
	if r := j.Recorded(); r.Cause != batch.Preempted {
		t.Errorf("%+v", r)
	}
	if starts := site.Run("condor_history", j.Ref().ID, "-af", "NumJobStarts"); starts != "1" {
		t.Errorf("HTCondor has started the job %s times", starts)
	}
}

// warned: the code needs longer to save than the 3 s that the machine gives by itself.
func warned(t *testing.T, s *System, site *sitetest.Site) {
	spec := batchtest.NewPart(t, t.TempDir(), batchtest.EndsChild+batchtest.Saves(6), batch.Program{})
	spec.Placement.Options = []string{"+Retires = true"}
	j := batchtest.Track(t, s, spec)
	j.Output("up")
	site.Run("condor_vacate_job", j.Ref().ID)
	j.WaitSaved()
}

func heldAndReleased(t *testing.T, s *System, site *sitetest.Site) {
	spec := newSpec(t, "true")
	spec.Placement.Options = []string{"+Wait = true"}
	j := batchtest.Track(t, s, spec)
	site.Run("condor_hold", j.Ref().ID)
	j.WaitState(batch.Held)
	site.Run("condor_qedit", j.Ref().ID, "Wait", "false")
	site.Run("condor_release", j.Ref().ID)
	j.WaitEnd(batch.Exited)
}

// redirected makes a waiting job avoid the only machine, which Redirect refuses to do. A later job passes it.
func redirected(t *testing.T, s *System, site *sitetest.Site) {
	spec := newSpec(t, "true")
	spec.Placement.Options = []string{"+Wait = true"}
	j := batchtest.Track(t, s, spec)
	refs, machine := []batch.Ref{j.Ref()}, strings.Fields(site.Run("condor_status", "-af", "Machine"))[:1]
	if err := s.setAvoided(t.Context(), machine, refs); err != nil {
		t.Fatal(err)
	}
	site.Run("condor_qedit", j.Ref().ID, "Wait", "false")
	batchtest.Track(t, s, newSpec(t, "true")).WaitEnd(batch.Exited)
	if state := j.Verdict().State; state != batch.Queued {
		t.Errorf("a job that avoids the only machine is %s, want queued", state)
	}
	if err := s.Redirect(t.Context(), spec, refs); err != nil {
		t.Fatal(err)
	}
	j.WaitEnd(batch.Exited)
}

func removedByAdministrator(t *testing.T, s *System, site *sitetest.Site) {
	j := startJob(t, s)
	site.Run("condor_rm", "-reason", "too large", j.Ref().ID)
	if r := j.Recorded(); r.Cause != batch.Cancelled || !strings.Contains(r.Reason, "too large") {
		t.Errorf("%+v", r)
	}
	j.WaitState(batch.Ended)
}
