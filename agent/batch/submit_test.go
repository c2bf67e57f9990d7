package batch

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestBusy: the batch system takes no jobs of one QoS for a while. The job waits with a reason, and others of the same
// partition are submitted.
func TestBusy(t *testing.T) {
	open := false
	s := &slowSystem{submit: func(_ *slowSystem, spec Spec) error {
		if spec.Placement.QOS == "" && !open {
			return fmt.Errorf("%w: maintenance", ErrBusy)
		}
		return nil
	}}
	simulate(t, s, func(w *tracked) {
		var reasons []string
		submitted := make(chan error, 1)
		j := w.follow()
		go func() {
			submitted <- j.Submit(w.Context(), func(reason string) { reasons = append(reasons, reason) })
		}()
		w.await("the reason", time.Second, func() bool { return strings.Contains(w.Problem(Placement{}), "maintenance") })
		other := Placement{QOS: "high"}
		w.submit(w.follow(func(s *Spec) { s.Placement = other }))
		if w.Problem(other) != "" {
			t.Errorf("the other QoS: %s", w.Problem(other))
		}

		time.Sleep(time.Hour)
		if n := s.count("submit"); n > 70 {
			t.Errorf("%d tries in an hour", n)
		}
		s.mu.Lock()
		open = true
		s.mu.Unlock()
		if err := <-submitted; err != nil {
			t.Error(err)
		}
		if len(reasons) == 0 || !strings.Contains(reasons[0], "maintenance") || w.Problem(Placement{}) != "" {
			t.Errorf("reasons %q, problem %q", reasons, w.Problem(Placement{}))
		}
	})
}

// TestBusyWithoutJobs: the only job that waited for the batch system is aborted. The site takes new jobs after a while.
func TestBusyWithoutJobs(t *testing.T) {
	s := &slowSystem{submit: func(*slowSystem, Spec) error { return fmt.Errorf("%w: submit limit", ErrBusy) }}
	simulate(t, s, func(w *tracked) {
		ctx, abort := context.WithCancel(w.Context())
		defer abort()
		j := w.follow()
		go func() { _ = j.Submit(ctx, func(string) {}) }()
		time.Sleep(10 * time.Minute)
		if w.Problem(Placement{}) == "" {
			t.Error("no problem, although a job waits")
		}
		abort()
		w.await("new jobs", 2*time.Minute, func() bool { return w.Problem(Placement{}) == "" })
	})
}

// TestWallTime: the batch system gives the wrapper time to save the outputs, if its limit allows.
func TestWallTime(t *testing.T) {
	for _, c := range []struct {
		partition      string
		runLimit, want time.Duration
	}{
		{"", 10 * time.Minute, 15 * time.Minute},
		{"", 58 * time.Minute, time.Hour},
		{"", 0, time.Hour},
		{"long", 48 * time.Hour, 48*time.Hour + 5*time.Minute},
		{"long", 0, 0},
	} {
		s := &slowSystem{}
		simulate(t, s, func(w *tracked) {
			w.submit(w.follow(func(s *Spec) { s.RunLimit, s.Placement.Partition = c.runLimit, c.partition }))
			if got := s.specs[0].WallTime; got != c.want {
				t.Errorf("%q, run limit %v: wall time %v, want %v", c.partition, c.runLimit, got, c.want)
			}
		})
	}
}

// TestLimitOfQOS: a QoS allows an hour, which is the run limit. The batch system refuses the wall time with the minutes
// for saving outputs, or accepts the job and never starts it.
func TestLimitOfQOS(t *testing.T) {
	hour := func(s *Spec) { s.RunLimit, s.Placement.Partition = time.Hour, "long" }
	refuse := func(_ *slowSystem, spec Spec) error {
		if spec.WallTime > time.Hour {
			return fmt.Errorf("%w: QOSMaxWallDurationPerJobLimit", ErrRejected)
		}
		return nil
	}
	simulate(t, &slowSystem{submit: refuse}, func(w *tracked) { w.submit(w.follow(hour)) })

	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow(hour)
		w.submit(j)
		s.change("1", func(s *Status) { s.State, s.Reason = Stuck, "QOSMaxWallDurationPerJobLimit" })
		time.Sleep(10 * time.Minute)
		if v := j.Verdict(); v.State != Queued || s.count("shorten") != 1 {
			t.Errorf("%+v after %d calls", v, s.count("shorten"))
		}
	})
}

// TestFailedStarts: no job starts, because the nodes do not see the work folder. The site says so, and tries again later.
func TestFailedStarts(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		w.await("the capacity", time.Minute, func() bool { return w.Problem(Placement{}) == "" })
		for i := range maxFailedStarts {
			if p := w.Problem(Placement{}); p != "" {
				t.Errorf("after %d failed starts: %s", i, p)
			}
			j := w.follow()
			w.submit(j)
			s.change(j.Ref().ID, func(s *Status) { s.State, s.Cause, s.Reason = Ended, Unknown, "JobLaunchFailure" })
			w.awaitEnd(j, Unknown, 5*time.Minute)
		}
		if p := w.Problem(Placement{}); !strings.Contains(p, "before their code started") {
			t.Errorf("problem %q", p)
		}

		time.Sleep(failedStartsPause + time.Second)
		j := w.follow()
		w.submit(j)
		w.start(j, j.Ref().ID)
		w.exit(j, j.Ref().ID, 0, "-")
		w.awaitEnd(j, Exited, time.Minute)
		if p := w.Problem(Placement{}); p != "" {
			t.Errorf("after a job has run: %s", p)
		}
	})
}

// TestLimitOnSubmittedJobs: the batch system allows one job. It counts a job for a while after its wrapper has ended.
func TestLimitOnSubmittedJobs(t *testing.T) {
	for name, c := range map[string]struct {
		hasExit      bool
		counts, late time.Duration // after the end of the code; how much later the next job may be submitted
		tries        int
	}{
		"at once":        {true, 0, 3 * time.Second, 1},
		"a moment":       {true, 3 * time.Second, 4 * time.Second, 6},
		"a long epilog":  {true, 95 * time.Second, 11 * time.Second, 10},
		"without a file": {false, 0, 11 * time.Second, 1},
	} {
		s := &slowSystem{submit: func(s *slowSystem, _ Spec) error {
			if slices.ContainsFunc(s.jobs, func(j Status) bool { return j.State != Ended }) {
				return fmt.Errorf("%w: submit limit", ErrBusy)
			}
			return nil
		}}
		simulate(t, s, func(w *tracked) {
			first, second := w.follow(), w.follow(func(s *Spec) { s.Placement.QOS = "other" })
			w.submit(first)
			w.start(first, "1")
			s.change("1", func(s *Status) { s.State = Running })
			go func() { _ = second.Submit(w.Context(), func(string) {}) }()
			time.Sleep(15 * time.Second)
			synctest.Wait() // for what the tracker does at this very moment

			before := s.count("submit")
			if c.hasExit {
				w.exit(first, "1", 0, "-")
			}
			time.Sleep(c.counts)
			s.change("1", func(s *Status) { s.State, s.Cause = Ended, Cancelled })
			w.await(name+": the next submit", c.late, func() bool { return !second.Accepted().IsZero() })
			if n := s.count("submit") - before; n > c.tries {
				t.Errorf("%s: %d tries, want at most %d", name, n, c.tries)
			}
		})
	}
}
