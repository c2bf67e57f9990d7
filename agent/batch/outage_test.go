package batch

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// stalling is a slowSystem of which one call takes long, and then fails or is answered.
type stalling struct {
	*slowSystem
	call  string // the name of that call
	lasts time.Duration
	err   error

	mu    sync.Mutex
	calls int
	ended time.Time     // when the long call did
	pause time.Duration // from then to the next one
}

// stall delays the third call, so that the Tracker knows the usual duration.
func (s *stalling) stall(call string) error {
	if call != s.call {
		return nil
	}
	s.mu.Lock()
	s.calls++
	number := s.calls
	if number == 4 {
		s.pause = time.Since(s.ended)
	}
	s.mu.Unlock()
	if number != 3 {
		return nil
	}

	time.Sleep(s.lasts)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = time.Now()
	return s.err
}

// isOver reports whether the call after the long one has begun.
func (s *stalling) isOver() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls >= 4
}

func (s *stalling) Capacity(ctx context.Context) (Capacity, error) {
	c, err := s.slowSystem.Capacity(ctx)
	return c, errors.Join(err, s.stall("capacity"))
}

func (s *stalling) Queue(ctx context.Context) ([]Status, error) {
	list, err := s.slowSystem.Queue(ctx)
	return list, errors.Join(err, s.stall("queue"))
}

func (s *stalling) History(context.Context, []Ref) (map[Ref]Record, error) {
	return nil, s.stall("history")
}

func (s *stalling) Cancel(context.Context, []Ref) error { return s.stall("cancel") }

func (s *stalling) Submit(ctx context.Context, spec Spec) Result {
	if err := s.stall("submit"); err != nil {
		return Result{Err: err}
	}
	return s.slowSystem.Submit(ctx, spec)
}

// TestOneStalledCall: one call that times out, or is answered just before, does not make the batch system a slow one.
func TestOneStalledCall(t *testing.T) {
	for _, s := range []*stalling{
		{call: "queue", lasts: 30 * time.Second, err: ErrUnavailable},
		{call: "queue", lasts: 29 * time.Second},
		{call: "capacity", lasts: 30 * time.Second, err: ErrUnavailable},
		{call: "history", lasts: 30 * time.Second, err: ErrUnavailable},
		{call: "history", lasts: 29 * time.Second},
		{call: "cancel", lasts: 30 * time.Second, err: ErrUnavailable},
		{call: "submit", lasts: 2 * time.Minute, err: ErrAmbiguous},
		{call: "submit", lasts: 2 * time.Minute},
		{call: "submit", lasts: 30 * time.Second, err: errors.Join(ErrBusy, ErrUnavailable)},
	} {
		s.slowSystem = &slowSystem{latency: 10 * time.Millisecond}
		dir := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			w := &tracked{T: t, Tracker: NewTracker(TrackerConfig{System: s}), system: s.slowSystem, dir: dir}
			ctx, stop := context.WithCancel(t.Context())
			var all sync.WaitGroup
			defer all.Wait()
			defer stop()
			all.Go(func() { w.Tracker.Run(ctx) })

			for range 30 { // there is always something to submit, to cancel, and to look for in the accounting
				jobs := []*Job{w.follow(), w.follow()}
				for _, j := range jobs {
					all.Go(func() { _ = j.Submit(ctx, func(string) {}); j.Cancel() })
				}
				missing := w.follow()
				missing.MarkSubmitted()
				time.Sleep(15 * time.Second)
				for _, j := range append(jobs, missing) {
					j.Close()
				}
				if s.isOver() {
					break
				}
			}

			s.mu.Lock()
			defer s.mu.Unlock()
			if s.calls < 4 || s.pause > 15*time.Second {
				t.Errorf("%s took %v and returned %v: %d calls, the next one after %v; want one within 15 s",
					s.call, s.lasts, s.err, s.calls, s.pause)
			}
		})
	}
}

// TestLateAccounting: only the accounting knows that the job was evicted, and it has that late or is slow.
func TestLateAccounting(t *testing.T) {
	for _, sacct := range []time.Duration{time.Second, 45 * time.Second} {
		s := &slowSystem{sacct: sacct, history: map[string]Record{}}
		simulate(t, s, func(w *tracked) {
			j := w.follow()
			w.submit(j)
			w.start(j, "1")
			w.exit(j, "1", 128+9, "-")
			s.forget()
			time.Sleep(3 * time.Minute)
			s.mu.Lock()
			s.history[j.spec.Name] = Record{Ended: true, Cause: Preempted}
			s.mu.Unlock()
			w.awaitEnd(j, Preempted, 5*time.Minute)
		})
	}
}

func TestAccountingWithoutTheJob(t *testing.T) {
	s := &slowSystem{history: map[string]Record{}}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		w.start(j, "1")
		w.exit(j, "1", 128+9, "-")
		s.forget()
		w.awaitEnd(j, Exited, 11*time.Minute)
	})
}

// TestJobOnFailedNode: the queue lists the job as running for ever. It fails, unless the node is back soon.
func TestJobOnFailedNode(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		w.start(j, "1")
		for _, cause := range []Cause{NodeFailed, "", NodeFailed} {
			s.change("1", func(s *Status) { s.State, s.Cause = Running, cause })
			time.Sleep(4 * time.Minute)
			if v := j.Verdict(); v.State != Running {
				t.Fatalf("after a short failure of the node: %+v, want a running job", v)
			}
		}
		w.awaitEnd(j, NodeFailed, 3*time.Minute)
		j.Close()
		w.await("the cancel of the batch job", time.Minute, s.isIdle)
	})
}

// TestUnreadableQueue: no job ends for that reason, and the site says what is wrong until it can be read again.
func TestUnreadableQueue(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		s.setDown(fmt.Errorf("list: %w", &UnreadableError{Command: "qstat", Output: "other jobs", Supported: "version 2"}))
		time.Sleep(15 * time.Minute)
		want := "the agent cannot read the output of qstat; supported: version 2"
		if got := w.Problem(Placement{}); got != want || j.Verdict().Record.Ended {
			t.Errorf("the problem is %q and the job %+v, want %q and no end", got, j.Verdict(), want)
		}

		j.Close()
		time.Sleep(15 * time.Minute)
		if got := w.Problem(Placement{}); !strings.Contains(got, "qstat") {
			t.Errorf("without jobs, the problem is %q, want %q", got, want)
		}
		s.setDown(nil)
		w.await("the end of the problem", 2*time.Minute, func() bool { return w.Problem(Placement{}) == "" })
	})
}
