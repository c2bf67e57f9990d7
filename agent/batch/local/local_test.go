package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"consort/agent/batch"
	"consort/agent/batch/batchtest"
	"consort/agent/journal/wal"
	"consort/shared/testenv"
)

// fixture is a local batch system of four cores.
type fixture struct {
	s    *System
	cfg  Config
	jobs string
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{cfg: Config{Dir: t.TempDir(), Cores: 4, MemoryBytes: 1 << 30, Grace: 300 * time.Millisecond},
		jobs: t.TempDir()}
	if sandboxed {
		f.cfg.Sandbox, _ = newSandbox(t, f.jobs)
	}
	f.open(t)
	t.Cleanup(f.stop)
	return f
}

func (f *fixture) open(t *testing.T) {
	t.Helper()
	s, err := New(f.cfg)
	if err != nil {
		t.Fatal(err)
	}
	f.s = s
}

// stop ends all jobs, so that their directories can be removed, and closes.
func (f *fixture) stop() {
	ctx := context.Background() // the test's own is over
	list, _ := f.s.Queue(ctx)
	for _, st := range list {
		_ = f.s.Cancel(ctx, refs(st.ID))
	}
	for _, st := range list {
		for all, _ := f.s.History(ctx, refs(st.ID)); !all[refs(st.ID)[0]].Ended; all, _ = f.s.History(ctx, refs(st.ID)) {
			<-f.s.Changed()
		}
	}
	_ = f.s.Close()
}

func (f *fixture) System() batch.System { return f.s }

func (f *fixture) Restart(t *testing.T) batch.System {
	t.Helper()
	if err := f.s.Close(); err != nil {
		t.Fatal(err)
	}
	f.open(t)
	return f.s
}

func (f *fixture) Dir() string               { return f.jobs }
func (f *fixture) Cores() int                { return f.cfg.Cores }
func (f *fixture) Timeout() time.Duration    { return time.Minute }
func (f *fixture) ShortWall() time.Duration  { return 0 }
func (f *fixture) ShortLimit() time.Duration { return 400 * time.Millisecond }

// refs identifies a job, whose id is its name.
func refs(id string) []batch.Ref { return []batch.Ref{{ID: id, Name: id}} }

func TestConformance(t *testing.T) {
	batchtest.Run(t, func(t *testing.T) batchtest.Fixture { return newFixture(t) })
}

func submit(t *testing.T, f *fixture, change func(*batch.Spec), script string) batch.Spec {
	t.Helper()
	spec := batchtest.NewSpec(t, f.jobs, script)
	spec.Sandbox = confinement
	if change != nil {
		change(&spec)
	}
	if err := f.s.submit(t.Context(), spec); err != nil {
		t.Fatal(err)
	}
	return spec
}

func cores(n int) func(*batch.Spec) { return func(s *batch.Spec) { s.Resources.Cores = n } }

func (f *fixture) state(t *testing.T, spec batch.Spec) batch.State {
	t.Helper()
	list, err := f.s.Queue(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, st := range list {
		if st.Name == spec.Name {
			return st.State
		}
	}
	return ""
}

func TestOrderOfSubmission(t *testing.T) {
	f := newFixture(t)
	small := submit(t, f, cores(2), once)
	big := submit(t, f, cores(4), "exit 0")
	late := submit(t, f, cores(1), "exit 0")
	for spec, want := range map[*batch.Spec]batch.State{&small: batch.Running, &big: batch.Queued, &late: batch.Queued} {
		if got := f.state(t, *spec); got != want {
			t.Errorf("%d cores: %s, want %s", spec.Resources.TotalCores(), got, want)
		}
	}
	f.finishOnce(t, small)
	first, second := f.ended(t, big.Name), f.ended(t, late.Name)
	if second.Start.Before(first.Start) {
		t.Errorf("the big job was passed: %v, %v", first.Start, second.Start)
	}
	if f.s.cores != f.cfg.Cores || f.s.memory != f.cfg.MemoryBytes {
		t.Errorf("in the end %d cores and %d bytes are free", f.s.cores, f.s.memory)
	}
}

func TestCancelFreesQueue(t *testing.T) {
	f := newFixture(t)
	small := submit(t, f, cores(2), once)
	big := submit(t, f, cores(4), "exit 0")
	late := submit(t, f, cores(1), "exit 0")
	if err := f.s.Cancel(t.Context(), refs(big.Name)); err != nil {
		t.Fatal(err)
	}
	if a := f.ended(t, late.Name); !a.Succeeded() {
		t.Errorf("%+v", a)
	}
	f.finishOnce(t, small)
}

func TestMemoryIsReserved(t *testing.T) {
	f := newFixture(t)
	half := func(s *batch.Spec) { s.Resources.MemoryBytes = 600 << 20 }
	first := submit(t, f, half, once)
	second := submit(t, f, half, once)
	if got := f.state(t, second); got != batch.Queued {
		t.Errorf("it is %s", got)
	}
	f.finishOnce(t, first)
	f.finishOnce(t, second)
}

// TestSmallerMachine restarts with fewer cores than a job in the queue needs.
func TestSmallerMachine(t *testing.T) {
	f := newFixture(t)
	first := submit(t, f, cores(4), once)
	second := submit(t, f, cores(4), "exit 0")
	third := submit(t, f, nil, "exit 0")
	f.cfg.Cores, f.cfg.MemoryBytes = 2, 0
	f.Restart(t)
	f.finishOnce(t, first)
	for _, spec := range []batch.Spec{second, third} {
		if a := f.ended(t, spec.Name); !a.Succeeded() {
			t.Errorf("%+v", a)
		}
	}
}

func TestTooLargeJobIsRejected(t *testing.T) {
	f := newFixture(t)
	for _, change := range []func(*batch.Spec){cores(5), func(s *batch.Spec) { s.Resources.MemoryBytes = 2 << 30 }} {
		spec := batchtest.NewSpec(t, f.jobs, "exit 0")
		change(&spec)
		if err := f.s.submit(t.Context(), spec); !errors.Is(err, batch.ErrRejected) {
			t.Errorf("got %v", err)
		}
	}
	spec := submit(t, f, nil, "exit 0")
	spec.Epoch = 2
	if err := f.s.submit(t.Context(), spec); !errors.Is(err, batch.ErrRejected) {
		t.Errorf("the name of another attempt: %v", err)
	}
}

func TestConfig(t *testing.T) {
	f := newFixture(t)
	if _, err := New(f.cfg); !errors.Is(err, ErrLocked) {
		t.Errorf("a second scheduler: %v", err)
	}
	if _, err := New(Config{Dir: t.TempDir(), Cores: -1}); err == nil {
		t.Error("negative cores were accepted")
	}
	damaged := t.TempDir()
	if err := os.WriteFile(filepath.Join(damaged, "jobs"), []byte("hello\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := New(Config{Dir: damaged}); !errors.Is(err, wal.ErrNotALog) {
		t.Errorf("damaged state file: %v", err)
	}
}

func TestClosed(t *testing.T) {
	f := newFixture(t)
	for range 2 {
		if err := f.s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.s.submit(t.Context(), batchtest.NewSpec(t, f.jobs, "exit 0")); !errors.Is(err, ErrClosed) {
		t.Errorf("submit: %v", err)
	}
	if err := f.s.Cancel(t.Context(), refs("x")); !errors.Is(err, ErrClosed) {
		t.Errorf("cancel: %v", err)
	}
}

func TestJobHasOwnSession(t *testing.T) {
	f := newFixture(t)
	spec := submit(t, f, nil, "echo $$ >../pid; exec sleep 600")
	st, err := readStat(pidOf(t, filepath.Join(spec.Dir, "pid")))
	if err != nil {
		t.Fatal(err)
	}
	wrapper := f.s.jobs[spec.Name].PID
	if st.session != wrapper || st.group != wrapper || st.parent != wrapper {
		t.Errorf("%+v is not in the session of its wrapper %d", st, wrapper)
	}
	for _, fd := range []string{"0", "1", "2"} {
		target, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/%s", st.pid, fd))
		if err != nil || !strings.HasPrefix(target, "/") {
			t.Errorf("descriptor %s is %q, %v: not a file", fd, target, err)
		}
	}
	// For a moment, the shell has the file pid open, and then sleep its libraries.
	for begun, tick := time.Now(), time.Tick(10*time.Millisecond); ; <-tick {
		left, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", st.pid))
		if err == nil && len(left) == 4 {
			return
		}
		if time.Since(begun) > time.Minute {
			t.Fatalf("%d descriptors are open (%v), want the 3 streams and the mark of the wrapper", len(left), err)
		}
	}
}

func TestWrapperKilled(t *testing.T) {
	f := newFixture(t)
	spec := submit(t, f, nil, "echo $$ >../pid; exec sleep 600")
	program := pidOf(t, filepath.Join(spec.Dir, "pid"))
	wrapper, err := batch.ReadStarted(spec.Dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(onThisMachine(wrapper.PID, spec.Dir), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if a := f.ended(t, spec.Name); a.Cause != batch.Unknown || a.Signal != 9 {
		t.Errorf("%+v", a)
	}
	testenv.WaitFor(t, "the end of the program", func() bool { return !alive(program) })
}

// TestStrays: a process is killed that is in another session and whose parent has ended.
func TestStrays(t *testing.T) {
	f := newFixture(t)
	spec := submit(t, f, nil,
		`setsid sh -c 'echo $$ >../stray; exec sleep 600' & until [ -s ../stray ]; do sleep 0.01; done`)
	stray := pidOf(t, filepath.Join(spec.Dir, "stray"))
	if a := f.ended(t, spec.Name); !a.Succeeded() {
		t.Errorf("%+v", a)
	}
	testenv.WaitFor(t, "the end of the stray process", func() bool { return !alive(stray) })
}

func TestCancelStopped(t *testing.T) {
	f := newFixture(t)
	spec := submit(t, f, nil, "echo $$ >../pid; kill -STOP $$")
	pidOf(t, filepath.Join(spec.Dir, "pid"))
	if err := f.s.Cancel(t.Context(), refs(spec.Name)); err != nil {
		t.Fatal(err)
	}
	if a := f.ended(t, spec.Name); a.Cause != batch.Cancelled {
		t.Errorf("%+v", a)
	}
}

// TestExitCodeAfterCancel: a code that ends with success on TERM keeps its exit code in the accounting.
func TestExitCodeAfterCancel(t *testing.T) {
	f := newFixture(t)
	f.cfg.Grace = time.Hour
	f.Restart(t)
	for want, code := range map[batch.Cause]int{batch.Exited: 0, batch.Cancelled: 7} {
		spec := submit(t, f, nil, fmt.Sprintf("trap 'exit %d' TERM; echo $$ >../pid; while :; do sleep 0.01; done", code))
		pidOf(t, filepath.Join(spec.Dir, "pid"))
		if err := f.s.Cancel(t.Context(), refs(spec.Name)); err != nil {
			t.Fatal(err)
		}
		if a := f.ended(t, spec.Name); a.Cause != want || a.ExitCode != code {
			t.Errorf("%+v", a)
		}
	}
}

// TestCancelIsPaced: for a job that ignores TERM, the pauses between the steps grow, because each step reads all
// processes of the machine.
func TestCancelIsPaced(t *testing.T) {
	f := newFixture(t)
	var log syncBuffer
	f.cfg.Grace, f.cfg.Logger = 3*time.Second, slog.New(slog.NewTextHandler(&log,
		&slog.HandlerOptions{Level: slog.LevelDebug}))
	f.Restart(t)
	spec := submit(t, f, nil, "trap '' TERM; echo $$ >../pid; while :; do sleep 0.05; done")
	pidOf(t, filepath.Join(spec.Dir, "pid"))
	begin := time.Now()
	if err := f.s.Cancel(t.Context(), refs(spec.Name)); err != nil {
		t.Fatal(err)
	}
	a, spent := f.ended(t, spec.Name), time.Since(begin)
	if a.Cause != batch.Cancelled || spent < f.cfg.Grace {
		t.Errorf("it ended after %v: %+v", spent, a)
	}
	if _, err := os.Stat(filepath.Join(spec.Dir, "exit")); err != nil {
		t.Errorf("want the code to be killed before its wrapper, which then writes the exit file: %v", err)
	}
	_, text, _ := strings.Cut(log.String(), "steps=")
	var steps int
	if _, err := fmt.Sscan(text, &steps); err != nil || steps < 3 || steps > 15 {
		t.Errorf("%d steps in %v, %v; want a growing pause", steps, spent, err)
	}
}

// syncBuffer is a log that can be read while it is written.
type syncBuffer struct {
	mu sync.Mutex
	strings.Builder
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Builder.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Builder.String()
}

// TestSlowDiskAtRunLimit: the code ended before its run limit, but writing its outputs to disk takes longer.
func TestSlowDiskAtRunLimit(t *testing.T) {
	f := newFixture(t)
	testenv.WithPatience(t, 700*time.Millisecond, func(limit time.Duration) error {
		spec := batchtest.NewSpec(t, f.jobs, "exit 0")
		slowSync(t, spec, limit+800*time.Millisecond)
		spec.RunLimit = limit
		if err := f.s.submit(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		if a := f.ended(t, spec.Name); !a.Succeeded() || a.End.Sub(a.Start) > limit {
			return fmt.Errorf("got %+v, want a success within the run limit", a)
		}
		return nil
	})
}

// TestForgedExitFile: a code cannot run for ever by writing the exit file itself.
func TestForgedExitFile(t *testing.T) {
	f := newFixture(t)
	f.cfg.Flush = 300 * time.Millisecond
	f.Restart(t)
	spec := submit(t, f, func(s *batch.Spec) { s.RunLimit = 400 * time.Millisecond }, "echo >../exit.new; exec sleep 600")
	if a := f.ended(t, spec.Name); a.Succeeded() {
		t.Errorf("%+v", a)
	}
}

// slowSync makes the wrapper of a job find a sync that takes its time.
func slowSync(t *testing.T, spec batch.Spec, d time.Duration) {
	t.Helper()
	text, err := os.ReadFile(spec.Wrapper)
	if err != nil {
		t.Fatal(err)
	}
	slow := strings.Replace(string(text), "\npid=\n",
		fmt.Sprintf("\npid=\nsync() { sleep %g; command sync \"$@\"; }\n", d.Seconds()), 1)
	if slow == string(text) {
		t.Fatal("the wrapper has no place for it")
	}
	if err := os.WriteFile(spec.Wrapper, []byte(slow), 0o700); err != nil {
		t.Fatal(err)
	}
}

// TestPeakMemoryOfSmallJob: the memory of a large agent does not count for a small job.
func TestPeakMemoryOfSmallJob(t *testing.T) {
	f := newFixture(t)
	ballast := make([]byte, 60<<20) // about 120 MiB with the race detector: less than the large job needs
	for i := 0; i < len(ballast); i += 4096 {
		ballast[i] = 1
	}
	small := submit(t, f, nil, "sleep 0.1")
	large := submit(t, f, nil, "head -c 300m /dev/zero | tail -c 280m >/dev/null")
	if a := f.ended(t, small.Name); a.MaxRSSBytes < 100<<10 || a.MaxRSSBytes > 50<<20 {
		t.Errorf("the small job used %d KiB", a.MaxRSSBytes>>10)
	}
	if a := f.ended(t, large.Name); a.MaxRSSBytes < 220<<20 || a.MaxRSSBytes > 500<<20 {
		t.Errorf("the large job used %d KiB", a.MaxRSSBytes>>10)
	}
	runtime.KeepAlive(ballast)
}

func TestUsage(t *testing.T) {
	f := newFixture(t)
	spec := submit(t, f, nil, "i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done")
	if a := f.ended(t, spec.Name); a.CPUSeconds <= 0 || a.MaxRSSBytes < 100<<10 || a.MaxRSSBytes > 1<<30 {
		t.Errorf("%+v", a)
	}
}

func TestCompactRemovesDeletedJobs(t *testing.T) {
	f := newFixture(t)
	kept, dropped := submit(t, f, nil, "exit 0"), submit(t, f, nil, "exit 0")
	f.ended(t, kept.Name)
	f.ended(t, dropped.Name)
	if err := os.RemoveAll(dropped.Dir); err != nil {
		t.Fatal(err)
	}
	f.s.mu.Lock()
	f.s.compactAt = 0
	f.s.mu.Unlock()
	last := submit(t, f, nil, "exit 0")
	f.ended(t, last.Name)
	f.Restart(t)
	list, err := f.s.Queue(t.Context())
	if err != nil || len(list) != 2 || list[0].Name != kept.Name || list[1].Name != last.Name {
		t.Errorf("%+v %v", list, err)
	}
}

func TestConcurrentSubmits(t *testing.T) {
	f := newFixture(t)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 3 {
				spec := batchtest.NewSpec(t, f.jobs, "exit 0")
				for range 2 {
					if err := f.s.submit(t.Context(), spec); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	wg.Wait()
	list, err := f.s.Queue(t.Context())
	if err != nil || len(list) != 24 {
		t.Fatalf("%d jobs, %v", len(list), err)
	}
	for _, st := range list {
		if a := f.ended(t, st.ID); !a.Succeeded() {
			t.Errorf("%+v", a)
		}
	}
}

// BenchmarkTrivialJobs measures submit to end with 64 slots.
func BenchmarkTrivialJobs(b *testing.B) {
	s, err := New(Config{Dir: b.TempDir(), Cores: 64})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	dir := b.TempDir()
	var ids []string
	for b.Loop() {
		spec := batchtest.NewSpec(b, dir, "exit 0")
		id, err := spec.Name, s.submit(b.Context(), spec)
		if err != nil {
			b.Fatal(err)
		}
		ids = append(ids, id)
	}
	for _, id := range ids {
		for all, _ := s.History(b.Context(), refs(id)); !all[refs(id)[0]].Ended; all, _ = s.History(b.Context(), refs(id)) {
			<-s.Changed()
		}
	}
}

// TestRan: time in which the machine was suspended does not count as running time.
func TestRan(t *testing.T) {
	up := sinceBoot()
	r := jobState{Ticks: uint64((up / 2) / tick), Suspended: suspendedTime()}
	if ran := r.ran(); (ran - up/2).Abs() > time.Minute {
		t.Errorf("ran for %s, started %s ago", ran, up/2)
	}
	r.Suspended -= up / 4 // the machine has been suspended for that long since the start
	if ran := r.ran(); (ran - up/4).Abs() > time.Minute {
		t.Errorf("ran for %s, of %s with %s suspended", ran, up/2, up/4)
	}
}

// TestSameNameInNewFolder: the coordinators were restored from a backup in which the job was still queued. They lease
// it again under the same epoch, after the agent has removed the folder of the first attempt. So it must run again.
func TestSameNameInNewFolder(t *testing.T) {
	f := newFixture(t)
	spec := batchtest.NewSpec(t, f.jobs, "echo ran >out.txt")
	for i := range 2 {
		if err := f.s.submit(t.Context(), spec); err != nil {
			t.Fatal(err)
		}
		f.ended(t, spec.Name)
		if !exists(filepath.Join(spec.WorkDir, "out.txt")) {
			t.Fatalf("submission %d: the program did not run, and the job is said to have ended with 0", i+1)
		}
		if err := os.RemoveAll(spec.Dir); err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(spec.WorkDir, 0o755); err != nil {
			t.Fatal(err)
		}
		if _, err := batch.WriteWrapper(spec.Dir, batch.Program{
			Job: spec.Job, Epoch: 1, Args: []string{"/bin/sh", "-c", "echo ran >out.txt"}, Env: []string{"PATH=/usr/bin:/bin"},
			WorkDir: spec.WorkDir, Stdout: filepath.Join(spec.Dir, "stdout"), Stderr: filepath.Join(spec.Dir, "stderr"),
		}); err != nil {
			t.Fatal(err)
		}
	}
}
