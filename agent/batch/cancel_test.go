package batch

import (
	"context"
	"testing"
	"time"
)

// TestCancel: the cancel is repeated until the job is gone, and many jobs are cancelled by few commands.
func TestCancel(t *testing.T) {
	s := &slowSystem{latency: 10 * time.Millisecond}
	simulate(t, s, func(w *tracked) {
		var jobs []*Job
		for range 100 {
			j := w.follow()
			w.submit(j)
			jobs = append(jobs, j)
		}
		for _, j := range jobs {
			j.Cancel()
		}
		for _, j := range jobs {
			w.awaitEnd(j, Cancelled, time.Minute)
		}
		if n := s.count("cancel"); n > 3 {
			t.Errorf("%d commands to cancel 100 jobs", n)
		}
	})
}

// TestCancelledAtSite: an administrator cancels a job whose code ignores TERM, so that there is no file exit.
func TestCancelledAtSite(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		w.start(j, "1")
		w.await("running", time.Minute, func() bool { return j.Verdict().State == Running })
		s.change("1", func(s *Status) { s.State, s.Cause = Ended, Cancelled })
		w.awaitEnd(j, Cancelled, 30*time.Second)
	})
}

// TestCancelUnknown: the user ends a job whose submit had no answer, and which the batch system does not have.
func TestCancelUnknown(t *testing.T) {
	simulate(t, &slowSystem{}, func(w *tracked) {
		j := w.follow()
		j.Cancel()
		w.awaitEnd(j, Cancelled, time.Minute)
	})
}

// TestFrozenAccounting: the accounting never answers. A job can be cancelled meanwhile.
func TestFrozenAccounting(t *testing.T) {
	s := &slowSystem{frozen: true}
	simulate(t, s, func(w *tracked) {
		lost, j := w.follow(), w.follow()
		w.submit(lost)
		w.start(lost, "1")
		w.await("running", time.Minute, func() bool { return lost.Verdict().State == Running })
		s.forget()
		w.await("a question about the lost job", time.Minute, func() bool { return s.count("history") > 0 })
		w.submit(j)
		j.Cancel()
		w.awaitEnd(j, Cancelled, 30*time.Second)
	})
}

// TestReusedID: the batch system was installed again, and has given the id of a job to another one. That is not cancelled.
func TestReusedID(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		w.start(j, "1")
		w.await("running", time.Minute, func() bool { return j.Verdict().State == Running })
		s.mu.Lock()
		s.jobs[0].Name = "another"
		s.mu.Unlock()
		queries := s.count("queue")
		w.await("a query", time.Minute, func() bool { return s.count("queue") > queries })
		j.Cancel()
		w.awaitEnd(j, Cancelled, time.Minute)
		if s.count("cancel") > 0 {
			t.Error("another job was cancelled")
		}
	})
}

// TestReusedIDAfterCrash: the batch system forgets a job, and gives its id to the next one. The user aborts the first
// job before the queue has answered again.
func TestReusedIDAfterCrash(t *testing.T) {
	for name, c := range map[string]struct {
		age  time.Duration
		down error
	}{
		"between two queries": {time.Second, nil},
		"a query fails":       {65 * time.Second, ErrUnavailable},
	} {
		s := &slowSystem{}
		simulate(t, s, func(w *tracked) {
			first, second := w.follow(), w.follow()
			w.submit(first)
			time.Sleep(c.age)
			s.forget()
			s.setDown(c.down)
			if c.down != nil {
				time.Sleep(11 * time.Second)
			}
			w.submit(second)
			first.Cancel()
			time.Sleep(time.Second)
			s.setDown(nil)
			w.awaitEnd(first, Cancelled, time.Minute)
			if v := second.Verdict(); v.State != Queued || v.ID != "1" {
				w.Errorf("%s: the second job: %+v", name, v)
			}
		})
	}
}

// TestCancelIsFast: a cancel does not wait for the next query, for a new job and for an old one among new ones.
func TestCancelIsFast(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		old, recent := w.follow(), w.follow()
		w.submit(old)
		time.Sleep(time.Minute + time.Second)
		w.submit(recent)
		for i, j := range []*Job{old, recent} {
			time.Sleep(2 * cancelGap)
			j.Cancel()
			w.await("the cancel", cancelGap, func() bool { return s.count("cancel") > i })
		}
	})
}

// TestCancelDuringSubmit: the user ends a job while it is being submitted. The batch system takes it, or takes no jobs.
func TestCancelDuringSubmit(t *testing.T) {
	for _, c := range []struct {
		answer error
		sbatch time.Duration
	}{{nil, 5 * time.Second}, {nil, time.Minute}, {ErrBusy, 5 * time.Second}, {ErrBusy, time.Minute}} {
		s := &slowSystem{sbatch: c.sbatch, submit: func(*slowSystem, Spec) error { return c.answer }}
		simulate(t, s, func(w *tracked) {
			j := w.follow()
			ctx, stop := context.WithCancel(w.Context())
			go func() { _ = j.Submit(ctx, func(string) {}) }()
			w.await("the submit", time.Minute, func() bool { return s.count("submit") == 1 })
			stop()
			j.Cancel()
			w.awaitEnd(j, Cancelled, 10*time.Minute)
			j.Close()
			time.Sleep(10 * time.Minute)
			for _, st := range s.jobs {
				if st.State != Ended {
					t.Errorf("%v: a batch job is left: %+v", c, st)
				}
			}
		})
	}
}
