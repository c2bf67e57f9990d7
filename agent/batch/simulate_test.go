package batch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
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

func (s *slowSystem) Submit(ctx context.Context, spec Spec) Result {
	s.call(ctx, "submit")
	time.Sleep(s.sbatch)
	var r Result
	s.mu.Lock()
	s.specs = append(s.specs, spec)
	if s.submit != nil {
		r.Err = s.submit(s, spec)
	}
	if r.Err == nil {
		r.ID = s.add(spec.Name)
	}
	s.mu.Unlock()
	time.Sleep(time.Nanosecond) // a query that has missed the job must have begun before the answer, as in real time
	return r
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
	simulateWith(t, TrackerConfig{}, system, test)
}

func simulateWith(t *testing.T, cfg TrackerConfig, system *slowSystem, test func(*tracked)) {
	dir := cmp.Or(cfg.Work, t.TempDir())
	cfg.System = system
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		w := &tracked{T: t, Tracker: NewTracker(cfg), system: system, dir: dir}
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
	news := newsOf(j.spec.Dir) // exists only with TrackerConfig.Work
	_ = os.WriteFile(filepath.Join(news, j.spec.key()+".event"), nil, 0o600)
	_ = os.Chtimes(news, time.Time{}, time.Now()) // simulated hours can pass in one tick of the real clock
}

func (w *tracked) start(j *Job, id string) {
	w.write(j, StartedFile,
		fmt.Sprintf("consort-started 1\njob %s\nepoch 1\nid %s\nhost n1\npid 9\nboot -\ndone\n", j.spec.Job, id))
}

func (w *tracked) exit(j *Job, id string, status int, cause string) {
	w.write(j, ExitFile, fmt.Sprintf("consort-exit 1\njob %s\nepoch 1\nid %s\nhost n1\npid 9\nboot -\nstatus %d\nerror -\ncause %s\n"+
		"0m1.000s 0m0.000s\n0m0.000s 0m0.000s\ndone\n", j.spec.Job, id, status, cause))
}
