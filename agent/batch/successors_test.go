package batch

import (
	"path/filepath"
	"testing"
	"time"

	"consort/shared/siteapi"
)

// first is the attempt of runningInPack.
var first = siteapi.AttemptRef{Job: "first", Epoch: 1}

// runningInPack returns a job that has just started in a new runner.
func runningInPack(tracker *Tracker) (*Job, *pack) {
	plan := tracker.planPack(Spec{})
	p := tracker.pack(plan.runner.Name)
	p.plan = plan
	p.runners["7"] = &runner{started: time.Now()}

	j := tracker.Follow(Spec{Name: "first", Job: "first", Epoch: 1}, Ref{}, func() {})
	j.runner = Ref{ID: "7", Name: p.name}
	j.startedSeen = time.Now()
	return j, p
}

func TestWhichJobsNeedSuccessors(t *testing.T) {
	past := time.Now().Add(-time.Hour)
	for name, c := range map[string]struct {
		change func(*Job, *pack)
		want   bool
	}{
		"first round":          {func(*Job, *pack) {}, true},
		"after a short job":    {func(_ *Job, p *pack) { p.lastRunTime = time.Second }, true},
		"after a long job":     {func(_ *Job, p *pack) { p.lastRunTime = time.Hour }, false},
		"it turns out long":    {func(j *Job, _ *pack) { j.startedSeen = past }, false},
		"the window is over":   {func(_ *Job, p *pack) { p.runners["7"].started = past }, false},
		"own batch job":        {func(j *Job, _ *pack) { j.runner = Ref{} }, false},
		"another ticket waits": {func(j *Job, p *pack) { j.tracker.tickets["a"] = &ticket{pack: p, written: past} }, false},
	} {
		tracker := packTracker(t.TempDir(), Partition{})
		j, p := runningInPack(tracker)
		c.change(j, p)
		if got := tracker.ShortJobs()[first].NeedsSuccessor; got != c.want {
			t.Errorf("%s: needs a successor: %v, want %v", name, got, c.want)
		}
	}
}

// TestReservedTicket: no runner is submitted for a successor before it has a slot, not even after a restart.
func TestReservedTicket(t *testing.T) {
	work := t.TempDir()
	tracker := packTracker(work, Partition{})
	_, p := runningInPack(tracker)
	next := tracker.Follow(Spec{Name: "next", Job: "next", Dir: filepath.Join(work, "meta")}, Ref{}, func() {})
	next.SetPredecessor(first, make(chan struct{}))
	k := tracker.newTicket(t.Context(), next, p.plan)
	if err := tracker.writeTicket(k); err != nil {
		t.Fatal(err)
	}

	check := func(when string, want int) {
		t.Helper()
		for name, tr := range map[string]*Tracker{"running": tracker, "restarted": packTracker(work, Partition{})} {
			if got := tr.runnersFor(tr.pack(p.name), 0); got != want || len(tr.tickets) != 1 {
				t.Errorf("%s, %s agent: %d runners for %d tickets, want %d for 1", when, name, got, len(tr.tickets), want)
			}
		}
	}
	check("without a slot", 0)
	tracker.openTicket(k)
	check("with a slot", 1)
}
