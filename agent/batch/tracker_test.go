package batch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestQueryCost: the number of queries does not depend on the number of jobs, and a slow system is asked less often.
func TestQueryCost(t *testing.T) {
	count := func(jobs int, latency time.Duration) (queries int) {
		s := &slowSystem{latency: latency}
		simulateWith(t, TrackerConfig{Work: t.TempDir()}, s, func(w *tracked) {
			for range jobs {
				j := w.follow()
				go func() { _ = j.Submit(w.Context(), func(string) {}) }()
			}
			time.Sleep(10 * time.Minute)
			queries = s.count("queue")
		})
		return queries
	}
	one, many := count(1, time.Millisecond), count(200, time.Millisecond)
	if one > 61 || many > one+1 {
		t.Errorf("%d queries in 10 minutes for one job, %d for 200; want at most 61 for both", one, many)
	}
	if slow := count(1, 10*time.Second); slow > 11 {
		t.Errorf("%d queries in 10 minutes, although each takes 10 s", slow)
	}
}

// TestFilesAreFaster: start and end of a code are known before the queue is asked again, or while it does not answer.
func TestFilesAreFaster(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		w.await("queued", time.Minute, func() bool { return j.Verdict().Reason == "Resources" })
		s.setDown(ErrUnavailable)
		w.start(j, "1")
		w.await("running", time.Second, func() bool { return j.Verdict().State == Running })
		w.exit(j, "1", 3, "-")
		if r := w.awaitEnd(j, Exited, time.Second); r.ExitCode != 3 {
			t.Errorf("%+v", r)
		}
	})
}

// TestEndsWithoutAccounting: a job that is gone ends, although the accounting never answers.
func TestEndsWithoutAccounting(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		w.start(j, "1")
		w.await("running", time.Minute, func() bool { return j.Verdict().State == Running })
		s.forget()
		time.Sleep(5 * time.Minute)
		if v := j.Verdict(); v.Record.Ended {
			t.Errorf("after 5 minutes: %+v", v)
		}
		w.awaitEnd(j, Unknown, 10*time.Minute)
	})
}

// TestAliveInAccounting: after a crash, the accounting can list a job as running for ever. The job ends nevertheless,
// and its end says that the two disagree.
func TestAliveInAccounting(t *testing.T) {
	s := &slowSystem{history: map[string]Record{"consort-j1": {ID: "1", Start: time.Now()}}}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		w.start(j, "1")
		s.forget()
		if r := w.awaitEnd(j, Unknown, 11*time.Minute); !strings.Contains(r.Reason, "its accounting does not show how the job ended") {
			w.Errorf("%+v", r)
		}
	})
}

// TestLongOutage: the queue does not answer for hours. No job ends for this reason.
func TestLongOutage(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		w.start(j, "1")
		w.await("running", time.Minute, func() bool { return j.Verdict().State == Running })
		s.setDown(ErrUnavailable)
		time.Sleep(2 * time.Hour)
		if v := j.Verdict(); v.State != Running {
			t.Errorf("after two hours: %+v", v)
		}
	})
}

// TestTasksOnOtherNodes: the wrapper measures only the processes that it starts, and the accounting those of all tasks.
func TestTasksOnOtherNodes(t *testing.T) {
	s := &slowSystem{history: map[string]Record{"consort-j1": {Ended: true, Cause: Exited, CPUSeconds: 240}}}
	simulate(t, s, func(w *tracked) {
		j := w.follow(func(s *Spec) { s.Resources.Tasks = 4 })
		w.submit(j)
		w.start(j, "1")
		w.await("running", time.Minute, func() bool { return j.Verdict().State == Running })
		w.exit(j, "1", 0, "-")
		hourAgo := time.Now().Add(-time.Hour)
		if err := os.Chtimes(filepath.Join(j.spec.Dir, StartedFile), hourAgo, hourAgo); err != nil {
			t.Fatal(err)
		}
		if r := w.awaitEnd(j, Exited, time.Minute); r.CPUSeconds != 0 {
			t.Errorf("without the accounting: %v s of CPU time", r.CPUSeconds)
		}
		if r := j.Record(w.Context()); r.CPUSeconds != 240 {
			t.Errorf("%v s of CPU time, want those of the accounting", r.CPUSeconds)
		}
	})
}

// TestNeverStarts: a job waits for something that never happens. It is cancelled, and its end has the reason.
func TestNeverStarts(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		s.change("1", func(s *Status) { s.State, s.Reason = Stuck, "BadConstraints" })
		if r := w.awaitEnd(j, NeverStarts, 6*time.Minute); r.Reason != "BadConstraints" {
			t.Errorf("%+v", r)
		}
		if s.count("cancel") != 1 {
			t.Errorf("%d cancels", s.count("cancel"))
		}
	})
}

// TestKilledCode: a batch system signals the processes of a job one after the other. If the code is first, the wrapper
// can report its end as if nothing else had happened.
func TestKilledCode(t *testing.T) {
	for _, c := range []struct {
		situation string
		status    int
		listedFor time.Duration // as running, after the file exit
		downFor   time.Duration // the queue does not answer after that
		recorded  Cause         // empty: there is no accounting
		want      Cause
	}{
		{"evicted", 128 + 9, 0, 0, Preempted, Preempted},
		{"evicted by TERM", 128 + 15, 0, 0, Preempted, Preempted},
		{"evicted, and the queue is late", 128 + 9, 5 * time.Minute, 0, Preempted, Preempted},
		{"evicted, and the queue is down", 128 + 9, 0, 11 * time.Minute, Preempted, Preempted},
		{"by itself", 128 + 9, 0, 0, Exited, Exited},
		{"nobody knows", 128 + 9, 0, 0, "", Exited},
	} {
		t.Run(c.situation, func(t *testing.T) {
			s := &slowSystem{sacct: time.Second}
			if c.recorded != "" {
				s.history = map[string]Record{"consort-j1": {Ended: true, Cause: c.recorded, Reason: "why"}}
			}
			simulate(t, s, func(w *tracked) {
				j := w.follow()
				w.submit(j)
				s.change("1", func(s *Status) { s.State = Running })
				w.start(j, "1")
				w.exit(j, "1", c.status, "-")
				time.Sleep(c.listedFor)
				s.forget()
				s.setDown(ErrUnavailable)
				time.Sleep(c.downFor)
				s.setDown(nil)

				r := w.awaitEnd(j, c.want, time.Minute)
				if c.want == Exited && r.Signal != 9 || c.want == Preempted && r.Reason != "why" {
					w.Errorf("%+v", r)
				}
			})
		})
	}
}

// TestRequeue: the batch system takes the node away and puts the job into the queue again.
func TestRequeue(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		s.change("1", func(s *Status) { s.State = Running })
		w.start(j, "1")
		time.Sleep(time.Minute)
		s.change("1", func(s *Status) { s.State, s.Reason = Queued, "BeginTime" })
		w.awaitEnd(j, Preempted, time.Minute)
	})
}

// TestForgotten: only a new job that never started may be submitted again when it disappears.
func TestForgotten(t *testing.T) {
	for name, c := range map[string]struct {
		before    func(*tracked, *Job)
		forgotten bool
	}{
		"new":       {func(w *tracked, j *Job) { w.submit(j); time.Sleep(5 * time.Second) }, true},
		"old":       {func(w *tracked, j *Job) { w.submit(j); time.Sleep(time.Minute) }, false},
		"started":   {func(w *tracked, j *Job) { w.submit(j); w.start(j, "1") }, false},
		"cancelled": {func(w *tracked, j *Job) { w.submit(j); j.Cancel() }, false},
		"listed as running": {func(w *tracked, j *Job) { // during a prolog
			time.Sleep(time.Second)
			w.submit(j)
			w.system.change("1", func(s *Status) { s.State = Running })
			w.await("running", time.Minute, func() bool { return j.Verdict().State == Running })
		}, false},
		"earlier process": {func(_ *tracked, j *Job) { j.MarkSubmitted() }, false},
	} {
		simulate(t, &slowSystem{}, func(w *tracked) {
			j := w.follow()
			c.before(w, j)
			w.system.forget()
			time.Sleep(time.Minute)
			if j.Verdict().Forgotten {
				w.Errorf("%s: forgotten, although its files may still appear", name)
			}
			time.Sleep(time.Minute)
			if v := j.Verdict(); v.Forgotten != c.forgotten {
				w.Errorf("%s: %+v", name, v)
			}
		})
	}
}
