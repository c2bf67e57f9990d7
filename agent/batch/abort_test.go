package batch

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestAbortDuringSubmits: 60 jobs are aborted while a slow submit command runs. No other one begins, and what was
// submitted is cancelled long before the next regular query of the queue.
func TestAbortDuringSubmits(t *testing.T) {
	refuse := func(int) error { return ErrRejected }
	for name, c := range map[string]struct {
		arrays, pack bool
		after        int // submit commands that have begun
		single       func(*slowSystem, Spec) error
		array        func(int) error
	}{
		"single jobs":           {after: 10},
		"a refused job":         {after: 1, single: func(*slowSystem, Spec) error { return ErrRejected }},
		"an array":              {arrays: true, after: 1},
		"a refused array":       {arrays: true, after: 1, array: refuse},
		"before a member alone": {arrays: true, after: 2, array: refuse},
		"single runners":        {pack: true, after: 2},
		"refused runners":       {arrays: true, pack: true, after: 1, array: refuse},
	} {
		t.Run(name, func(t *testing.T) {
			simulateArrays(t, func(w *arraySite) {
				w.stop()
				w.system.latency, w.system.submit, w.answer = 500*time.Millisecond, c.single, c.array
				cfg := TrackerConfig{System: w.system, Work: w.dir, Pack: c.pack, QueryGap: time.Minute}
				if c.arrays {
					cfg.System = slowArrays{w.system, w}
				}
				w.Tracker = NewTracker(cfg)
				w.run()
				w.checkAbort(w.prepare(60), c.after, !c.pack)
			})
		})
	}
}

func (w *arraySite) checkAbort(jobs []*Job, after int, isPrompt bool) {
	ctx, abort := context.WithCancel(w.Context())
	defer abort()
	var submits sync.WaitGroup
	for _, j := range jobs {
		w.Expect(j.spec)
	}
	for _, j := range jobs {
		submits.Go(func() { _ = j.Submit(ctx, func(string) {}) })
	}
	commands := func() int { return w.system.count("submit") + w.system.count("array") }
	w.await("the submits", time.Minute, func() bool { return commands() >= after })
	synctest.Wait()
	before := commands()
	abort()
	submits.Wait()

	time.Sleep(time.Second) // an attempt writes its journal first
	for _, j := range jobs {
		j.Cancel()
	}
	if isPrompt { // a runner without tickets starts nothing
		w.await("the cancel of all batch jobs", 3*time.Second, w.system.isIdle)
	}
	w.await("the end of all jobs", 5*time.Minute, func() bool {
		return w.system.isIdle() && !slices.ContainsFunc(jobs, func(j *Job) bool { return !j.Verdict().Record.Ended })
	})
	if late := commands() - before; late != 0 {
		w.Errorf("%d submits have begun after the abort, want none", late)
	}
}

// TestAbortOfOneMember: the other members of a refused array are submitted without it.
func TestAbortOfOneMember(t *testing.T) {
	simulateArrays(t, func(w *arraySite) {
		ctx, abort := context.WithCancel(w.Context())
		defer abort()
		w.answer = func(int) error {
			w.answer = nil
			abort()
			return ErrRejected
		}
		jobs := w.prepare(4)
		w.Expect(jobs[1].spec)
		go func() { _ = jobs[0].Submit(ctx, func(string) {}) }()
		w.submitBurst(jobs[1:], nil)
		w.wantSubmits(0, 3)
	})
}

// TestAbortBeforeTicket: no runner can take a job that was aborted before its submit.
func TestAbortBeforeTicket(t *testing.T) {
	simulateWith(t, TrackerConfig{Work: t.TempDir(), Pack: true}, &slowSystem{}, func(w *tracked) {
		w.LearnCapacity(w.Context())
		ctx, abort := context.WithCancel(w.Context())
		abort()
		site := &arraySite{tracked: w}
		if err := site.prepare(2)[0].Submit(ctx, func(string) {}); err == nil || len(w.ticketsByFamily()) > 0 {
			t.Errorf("got %v and the tickets %v, want an error and none", err, w.ticketsByFamily())
		}
	})
}
