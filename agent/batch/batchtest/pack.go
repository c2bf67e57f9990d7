package batchtest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/agent/batch"
)

// Packer is a Tracker with a work folder, for tests of packing.
type Packer struct {
	*batch.Tracker
	// Stop ends the Tracker and all submits, as the end of an agent does.
	Stop func()

	ctx     context.Context
	running *sync.WaitGroup
	env     *env
}

// NewPacker starts a Tracker, which runs as long as the test.
func NewPacker(t *testing.T, system batch.System, work string, pack bool) *Packer {
	ctx, cancel := context.WithCancel(t.Context())
	p := &Packer{ctx: ctx, running: &sync.WaitGroup{}, env: &env{t, Stateless{system, work}}}
	p.Tracker = batch.NewTracker(batch.TrackerConfig{
		System: system, Work: work, Pack: pack, QueryGap: time.Second, FileDelay: time.Second,
	})
	p.running.Go(func() { p.Run(ctx) })
	p.Stop = func() { cancel(); p.running.Wait() }
	t.Cleanup(p.Stop)
	return p
}

// Spec prepares an attempt with a run limit, which runs a shell script.
func (p *Packer) Spec(cores int, script string) batch.Spec {
	spec := p.env.spec(script)
	spec.Resources.Cores, spec.Resources.MemoryBytes, spec.RunLimit = cores, 64<<20, 10*time.Minute
	return spec
}

// Track follows a job without submitting it.
func (p *Packer) Track(spec batch.Spec) Tracked {
	return Tracked{p.Follow(spec, batch.Ref{}, func() {}), spec, p.env}
}

// SubmitAll submits jobs in their order, and returns when all wait in the queue or have started.
func (p *Packer) SubmitAll(specs ...batch.Spec) (jobs []Tracked) {
	p.env.Helper()
	for _, spec := range specs {
		jobs = append(jobs, p.Track(spec))
	}
	for _, j := range jobs {
		p.running.Go(func() {
			if err := j.Submit(p.ctx, func(string) {}); err != nil && p.ctx.Err() == nil {
				p.env.Errorf("submit %s: %v", j.spec.Name, err)
			}
		})
		p.env.eventually("the job is accepted", p.env.Timeout(), func() bool { return !j.Accepted().IsZero() })
	}
	return jobs
}

// ShareBatchJob checks that jobs share one batch job, with their own ends and outputs, and that an abort ends no other
// job. Only one job with so many cores may fit into the cluster.
func ShareBatchJob(t *testing.T, system batch.System, work string, cores int) {
	t.Helper()
	p := NewPacker(t, system, work, true)
	specs := []batch.Spec{p.Spec(cores, "echo up; sleep 600 & wait"), p.Spec(cores, "echo aborted")}
	for i := range 3 {
		specs = append(specs, p.Spec(cores, fmt.Sprintf("echo job %d; exit %d", i, i)))
	}
	jobs := p.SubmitAll(specs...)
	jobs[0].Output("up")
	jobs[1].Cancel()
	jobs[1].WaitEnd(batch.Cancelled)
	jobs[0].Cancel()

	runner := jobs[0].WaitEnd(batch.Cancelled).ID
	for i, j := range jobs[2:] {
		if r := j.WaitEnd(batch.Exited); r.ExitCode != i || j.Ref().ID != jobs[0].Ref().ID {
			t.Errorf("job %d: %+v in %s, want the exit code %d in the batch job %s", i, r, j.Ref().ID, i, runner)
		}
		if got, want := j.Output("\n"), fmt.Sprintln("job", i); got != want {
			t.Errorf("job %d wrote %q, want %q", i, got, want)
		}
	}
	if _, err := batch.ReadStarted(specs[1].Dir); err == nil {
		t.Error("a job has started although it was aborted while it waited")
	}
	p.env.eventually("no shared batch job is left", p.env.Timeout(), func() bool {
		list, err := system.Queue(t.Context())
		return err == nil && !slices.ContainsFunc(list, func(s batch.Status) bool {
			return s.State != batch.Ended && strings.HasPrefix(s.Name, "consort-pack-")
		})
	})
}

// pack lets jobs share a batch job.
func (e *env) pack() {
	if _, isDirect := e.System().(batch.Notifier); isDirect {
		e.Skip("the batch system has no queue to spare")
	}
	ShareBatchJob(e.T, e.System(), e.Dir(), e.Cores())
}
