package batch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// slowSystem is a batch system in simulated time. The tests of the Slurm adapter use the Tracker with a real one.
type slowSystem struct {
	mu      sync.Mutex
	latency time.Duration                        // of each call
	sbatch  time.Duration                        // how much longer a submit takes
	sacct   time.Duration                        // how much longer the accounting takes
	frozen  bool                                 // the accounting does not answer before the context ends
	submit  func(s *slowSystem, spec Spec) error // nil: every job is accepted
	down    error                                // of Queue
	jobs    []Status
	history map[string]Record // by name; nil: the accounting does not answer
	calls   map[string]int
	specs   []Spec
}

func (s *slowSystem) call(ctx context.Context, name string) {
	s.mu.Lock()
	if s.calls == nil {
		s.calls = map[string]int{}
	}
	s.calls[name]++
	latency := s.latency
	s.mu.Unlock()
	select {
	case <-time.After(latency):
	case <-ctx.Done():
	}
}

func (s *slowSystem) count(name string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls[name]
}

func (s *slowSystem) Capacity(ctx context.Context) (Capacity, error) {
	s.call(ctx, "capacity")
	return Capacity{Partitions: []Partition{{Name: "main", LongestWall: time.Hour}, {Name: "long"}}}, ctx.Err()
}

func (s *slowSystem) Check(context.Context) []Finding { return nil }

func (s *slowSystem) Submit(ctx context.Context, specs []Spec) []Result {
	results := make([]Result, len(specs))
	for i, spec := range specs {
		s.call(ctx, "submit")
		time.Sleep(s.sbatch)
		s.mu.Lock()
		s.specs = append(s.specs, spec)
		if s.submit != nil {
			results[i].Err = s.submit(s, spec)
		}
		if results[i].Err == nil {
			results[i].ID = s.add(spec.Name)
		}
		s.mu.Unlock()
	}
	return results
}

// add adds a waiting job and returns its id. The caller holds mu.
func (s *slowSystem) add(name string) string {
	id := fmt.Sprint(len(s.jobs) + 1)
	s.jobs = append(s.jobs, Status{Ref: Ref{ID: id, Name: name}, State: Queued, Reason: "Resources"})
	return id
}

func (s *slowSystem) Queue(ctx context.Context) ([]Status, error) {
	s.call(ctx, "queue")
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.jobs), errors.Join(s.down, ctx.Err())
}

func (s *slowSystem) History(ctx context.Context, refs []Ref) (map[Ref]Record, error) {
	s.call(ctx, "history")
	time.Sleep(s.sacct)
	if s.frozen {
		<-ctx.Done()
		return nil, ErrUnavailable
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.history == nil {
		return nil, ErrUnavailable
	}
	found := map[Ref]Record{}
	for _, ref := range refs {
		if r, ok := s.history[ref.Name]; ok {
			found[ref] = r
		}
	}
	return found, nil
}

func (s *slowSystem) Cancel(ctx context.Context, refs []Ref) error {
	s.call(ctx, "cancel")
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.jobs {
		if slices.ContainsFunc(refs, func(r Ref) bool { return r.ID == s.jobs[i].ID }) {
			s.jobs[i].State, s.jobs[i].Cause = Ended, Cancelled
		}
	}
	return nil
}

// change changes a job of the batch system.
func (s *slowSystem) change(id string, how func(*Status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.jobs, func(j Status) bool { return j.ID == id })
	how(&s.jobs[i])
}

// Shorten lets jobs start that are over a limit of less than an hour.
func (s *slowSystem) Shorten(ctx context.Context, refs []Ref, wall time.Duration) error {
	s.call(ctx, "shorten")
	for _, ref := range refs {
		s.change(ref.ID, func(j *Status) {
			if j.Reason == "QOSMaxWallDurationPerJobLimit" && wall <= time.Hour {
				j.State, j.Reason = Queued, "Resources"
			}
		})
	}
	return nil
}

func (s *slowSystem) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobs = nil
}

// addLate adds the batch job of a submit that had no answer.
func (s *slowSystem) addLate(j *Job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(j.spec.Name)
}

// isIdle reports whether all jobs have ended.
func (s *slowSystem) isIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !slices.ContainsFunc(s.jobs, func(j Status) bool { return j.State != Ended })
}

func (s *slowSystem) setDown(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = err
}

// tracked is a Tracker in simulated time.
type tracked struct {
	*testing.T
	*Tracker
	system *slowSystem
	dir    string
	jobs   int
}

// simulate runs a test in simulated time.
func simulate(t *testing.T, system *slowSystem, test func(*tracked)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		w := &tracked{T: t, Tracker: NewTracker(TrackerConfig{System: system}), system: system, dir: dir}
		done := make(chan struct{})
		go func() { w.Tracker.Run(ctx); close(done) }()
		defer func() { stop(); <-done }()
		test(w)
	})
}

// follow returns a new job that is not submitted yet.
func (w *tracked) follow(change ...func(*Spec)) *Job {
	w.Helper()
	w.jobs++
	id := fmt.Sprintf("j%d", w.jobs)
	dir := filepath.Join(w.dir, id, "meta")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		w.Fatal(err)
	}
	spec := Spec{Name: "consort-" + id, Job: id, Epoch: 1, Dir: dir, RunLimit: 10 * time.Minute}
	for _, c := range change {
		c(&spec)
	}
	return w.Follow(spec, Ref{}, func() {})
}

func (w *tracked) submit(j *Job) {
	w.Helper()
	if err := j.Submit(w.Context(), func(string) {}); err != nil {
		w.Fatal(err)
	}
}

// await waits until something is true.
func (w *tracked) await(what string, limit time.Duration, isTrue func() bool) {
	w.Helper()
	for begun := time.Now(); !isTrue(); time.Sleep(100 * time.Millisecond) {
		if time.Since(begun) > limit {
			w.Fatalf("not within %v: %s", limit, what)
		}
	}
}

func (w *tracked) awaitEnd(j *Job, cause Cause, limit time.Duration) Record {
	w.Helper()
	w.await("the end", limit, func() bool { return j.Verdict().Record.Ended })
	r := j.Verdict().Record
	if r.Cause != cause {
		w.Errorf("ended with %+v, want cause %s", r, cause)
	}
	return r
}

// write writes a file as the wrapper of a job does.
func (w *tracked) write(j *Job, name, text string) {
	w.Helper()
	if err := os.WriteFile(filepath.Join(j.spec.Dir, name), []byte(text), 0o600); err != nil {
		w.Fatal(err)
	}
}

func (w *tracked) start(j *Job, id string) {
	w.write(j, StartedFile,
		fmt.Sprintf("consort-started 1\njob %s\nepoch 1\nid %s\nhost n1\npid 9\nboot -\ndone\n", j.spec.Job, id))
}

func (w *tracked) exit(j *Job, id string, status int, cause string) {
	w.write(j, ExitFile, fmt.Sprintf("consort-exit 1\njob %s\nepoch 1\nid %s\nhost n1\npid 9\nboot -\nstatus %d\nerror -\ncause %s\n"+
		"0m1.000s 0m0.000s\n0m0.000s 0m0.000s\ndone\n", j.spec.Job, id, status, cause))
}

// TestQueryCost: the number of queries does not depend on the number of jobs, and a slow system is asked less often.
func TestQueryCost(t *testing.T) {
	count := func(jobs int, latency time.Duration) (queries int) {
		s := &slowSystem{latency: latency}
		simulate(t, s, func(w *tracked) {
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

// TestLateSubmit: the answer to a submit is lost, and the batch system lists the job only after it has answered others.
func TestLateSubmit(t *testing.T) {
	s := &slowSystem{submit: func(s *slowSystem, spec Spec) error {
		if s.calls["submit"] == 1 {
			time.AfterFunc(15*time.Second, func() { s.mu.Lock(); defer s.mu.Unlock(); s.add(spec.Name) })
			return ErrAmbiguous
		}
		return nil
	}}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		if err := j.Submit(w.Context(), func(string) {}); !errors.Is(err, ErrAmbiguous) {
			t.Fatal(err)
		}
		if found, err := j.Find(w.Context()); !found || err != nil {
			t.Errorf("found %v, %v", found, err)
		}
		if j.Ref().ID != "1" || s.count("submit") != 1 {
			t.Errorf("%+v after %d submits", j.Ref(), s.count("submit"))
		}
	})
}

// TestFindInAccounting: the job has run and ended before the agent looks for it.
func TestFindInAccounting(t *testing.T) {
	s := &slowSystem{history: map[string]Record{"consort-j1": {Ended: true, ID: "7", Cause: Exited}}}
	simulate(t, s, func(w *tracked) {
		if found, err := w.follow().Find(w.Context()); !found || err != nil {
			t.Errorf("found %v, %v", found, err)
		}
		if found, err := w.follow().Find(w.Context()); found || err != nil {
			t.Errorf("an unknown job: found %v, %v", found, err)
		}
	})
}

// TestStartDuringFind: a job whose submit had no answer starts while the agent waits for the accounting.
func TestStartDuringFind(t *testing.T) {
	s := &slowSystem{sacct: 30 * time.Second}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		time.AfterFunc(25*time.Second, func() { w.start(j, "1") })
		if found, err := j.Find(w.Context()); !found || err != nil {
			w.Errorf("found %v, %v", found, err)
		}
	})
}

// TestFindCost: the calls of the accounting do not depend on the number of jobs that are looked for.
func TestFindCost(t *testing.T) {
	for _, history := range []map[string]Record{nil, {"consort-j7": {ID: "7"}}} {
		s := &slowSystem{latency: 100 * time.Millisecond, sacct: time.Second, history: history}
		simulate(t, s, func(w *tracked) {
			begun := time.Now()
			var all sync.WaitGroup
			for range 60 {
				j := w.follow()
				all.Go(func() {
					_, want := history[j.spec.Name]
					if found, err := j.Find(w.Context()); found != want || err != nil {
						w.Errorf("%s: found %v, %v", j.spec.Name, found, err)
					}
				})
			}
			all.Wait()
			if n := s.count("history"); n > 3 || time.Since(begun) > 30*time.Second {
				w.Errorf("%d calls of the accounting in %v", n, time.Since(begun))
			}
		})
	}
}

func TestSubmittedJobWithoutID(t *testing.T) {
	simulate(t, &slowSystem{}, func(w *tracked) {
		j := w.follow()
		j.MarkSubmitted()
		w.awaitEnd(j, Unknown, time.Hour)
	})
}

// TestDuplicates: of two batch jobs of one attempt, the one whose wrapper has started stays.
func TestDuplicates(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		w.submit(j)
		s.addLate(j)
		time.Sleep(time.Minute)
		if n := s.count("cancel"); n != 0 {
			t.Errorf("%d cancels before one has started", n)
		}

		s.change("2", func(s *Status) { s.State = Running })
		w.start(j, "2")
		w.await("the cancel of the other", time.Minute, func() bool { return s.count("cancel") == 1 })
		w.await("the right one", time.Minute, func() bool { return j.Verdict().State == Running && j.Ref().ID == "2" })
		if s.jobs[0].State != Ended || s.jobs[1].State != Running {
			t.Errorf("%+v", s.jobs)
		}
	})
}

// TestLeftovers: a job is closed while a second batch job of the same attempt still waits.
func TestLeftovers(t *testing.T) {
	s := &slowSystem{submit: func(s *slowSystem, spec Spec) error { s.add(spec.Name); return ErrAmbiguous }}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		_ = j.Submit(w.Context(), func(string) {})
		s.addLate(j)
		w.start(j, "1")
		w.exit(j, "1", 0, "-")
		w.awaitEnd(j, Exited, time.Minute)
		s.change("1", func(s *Status) { s.State = Ended })
		j.Close()
		w.await("the cancel", time.Minute, func() bool { return s.count("cancel") > 0 })
		w.await("an empty tracker", time.Minute, func() bool { return len(w.all(func(*Job) bool { return true })) == 0 })
	})
}

// TestTwoWaitingJobs: an attempt has two batch jobs, and none has started. Whatever ends it, none is left.
func TestTwoWaitingJobs(t *testing.T) {
	for name, c := range map[string]struct {
		end   func(*tracked, *Job)
		limit time.Duration
	}{
		"abort":   {func(_ *tracked, j *Job) { j.Cancel() }, time.Second},
		"close":   {func(_ *tracked, j *Job) { j.Close() }, time.Minute},
		"scancel": {func(w *tracked, j *Job) { _ = w.system.Cancel(w.Context(), []Ref{j.Ref()}) }, time.Minute},
	} {
		s := &slowSystem{}
		simulate(t, s, func(w *tracked) {
			j := w.follow()
			w.submit(j)
			s.addLate(j)
			time.Sleep(65 * time.Second)
			c.end(w, j)
			w.await(name+": the end of both", c.limit, s.isIdle)
		})
	}
}

// TestLateJobAfterRenew: the first submit of an attempt arrives when the job of the second one has ended.
func TestLateJobAfterRenew(t *testing.T) {
	s := &slowSystem{}
	simulate(t, s, func(w *tracked) {
		j := w.follow()
		if found, err := j.Find(w.Context()); found || err != nil {
			w.Fatalf("found %v, %v", found, err)
		}
		j = j.Renew(j.spec)
		w.submit(j)
		w.start(j, "1")
		w.exit(j, "1", 0, "-")
		w.awaitEnd(j, Exited, time.Minute)
		s.change("1", func(s *Status) { s.State = Ended })
		s.addLate(j)
		j.Close()
		w.await("the cancel", time.Minute, s.isIdle)
	})
}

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
		if r := w.awaitEnd(j, Unknown, 11*time.Minute); !strings.Contains(r.Reason, "its accounting has no end") {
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
