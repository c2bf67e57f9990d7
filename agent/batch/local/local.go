// Package local is a batch system for a site that has none. It runs jobs as processes on the agent's machine, in the
// order of their submission, as many at a time as its cores and memory allow.
//
// Jobs continue when the agent stops or is killed, because each has a session of its own and writes to files only.
// The next agent finds them again, by the state file and by what their wrappers wrote.
//
// Cores and memory are reserved, but the package does not prevent a job from using more. A cancel does not reach a
// process that leaves its session and clears its environment.
//
//   - local.go: submit, list and cancel jobs, and start them from the queue
//   - watch.go: follow a job to its end, and find running jobs after a restart
//   - terminate.go: end all processes of a job
//   - state.go: the state file
//   - confine.go: what this machine adds to the sandbox
//   - process.go, proc.go, memory.go: processes of the machine
package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/batch"
	"consort/agent/batch/outlook"
	"consort/agent/journal/wal"
	"consort/agent/sandbox"
	"consort/shared/failpoint"
	"consort/shared/filelock"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

// ErrLocked means that another process uses the folder.
var ErrLocked = errors.New("another process is using the local batch system's directory")

// ErrClosed means that the scheduler was closed.
var ErrClosed = errors.New("the local batch system is closed")

// Config configures a System.
type Config struct {
	Dir         string           // folder of the state file; created with mode 0700 if missing
	Cores       int              // for all jobs together; 0: all of the machine
	MemoryBytes int64            // for all jobs together; 0: no limit
	Grace       time.Duration    // between TERM and KILL; 0: 10 s
	Flush       time.Duration    // how long a job may write its outputs to disk after its run limit; 0: 1 h
	Sandbox     *sandbox.Sandbox // keeps jobs from the agent's files; nil: none
	Logger      *slog.Logger     // nil: nothing is logged
}

// System is the local batch system. It implements batch.System, batch.Notifier and batch.Finder.
type System struct {
	cfg       Config
	lock      *os.File
	stateFile *wal.Log
	boot      string
	changed   chan struct{}

	ctx  context.Context // done when the scheduler closes
	stop context.CancelFunc
	wg   sync.WaitGroup // all goroutines of the scheduler, and calls that Close must wait for

	mu        sync.Mutex
	closed    bool
	jobs      map[string]*job // by id, which is the name
	queue     []*job          // in the order of submission
	nextSeq   uint64
	cores     int   // free
	memory    int64 // free; negative if Config has less than before the restart
	compactAt int64
	forgetAt  int // number of jobs at which forgetRemoved is due

	strays strays
}

var (
	_ batch.System   = (*System)(nil)
	_ batch.Notifier = (*System)(nil)
	_ batch.Finder   = (*System)(nil)
)

// New opens the state file, finds the running jobs, and starts waiting ones.
func New(cfg Config) (*System, error) {
	cfg.Cores = cmp.Or(cfg.Cores, runtime.NumCPU())
	cfg.Grace = cmp.Or(cfg.Grace, 10*time.Second)
	cfg.Flush = cmp.Or(cfg.Flush, time.Hour)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))

	if cfg.Cores < 0 || cfg.MemoryBytes < 0 || cfg.Grace < 0 {
		return nil, fmt.Errorf("local batch system: cores, memory and grace must not be negative")
	}

	s := &System{
		cfg: cfg, changed: make(chan struct{}, 1), jobs: map[string]*job{},
		cores: cfg.Cores, memory: cfg.MemoryBytes, compactAt: compactFloor,
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.strays.wake = make(chan struct{}, 1)
	if err := s.open(); err != nil {
		s.stop()
		return nil, fmt.Errorf("local batch system: %w", err)
	}

	s.wg.Go(func() { s.killStrays(s.ctx) })
	s.recoverJobs()
	s.dispatch()
	return s, nil
}

func (s *System) open() (err error) {
	if s.boot, err = batch.BootID(); err != nil {
		return err
	}

	// Jobs can run longer than the agent. So they must not inherit a pipe or lock that the agent has from its parent
	// process. Kernels before 5.11 cannot prevent this; there, such a descriptor stays open until the job ends.
	_ = unix.CloseRange(3, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC)

	if err := os.MkdirAll(s.cfg.Dir, 0o700); err != nil {
		return err
	}
	if s.lock, err = lockDir(s.cfg.Dir); err != nil {
		return err
	}

	var dropped int64
	s.stateFile, dropped, err = wal.Open(filepath.Join(s.cfg.Dir, "jobs"), s.replay)
	if err != nil {
		filelock.Close(s.lock)
		return err
	}
	if dropped > 0 {
		s.cfg.Logger.Warn("removed an incomplete line at the end of the state file of local jobs", "bytes", dropped)
	}
	return nil
}

func lockDir(dir string) (*os.File, error) {
	f, err := filelock.Open(filepath.Join(dir, "LOCK"), os.O_RDWR|os.O_CREATE)
	if errors.Is(err, filelock.ErrLocked) {
		return nil, fmt.Errorf("%w: %s", ErrLocked, dir)
	}
	return f, err
}

// Close stops watching the jobs. Running jobs continue, and the next New with the same folder finds them again.
func (s *System) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	s.mu.Unlock()
	s.stop()
	s.wg.Wait()
	return errors.Join(s.stateFile.Close(), filelock.Close(s.lock))
}

// Changed implements batch.Notifier.
func (s *System) Changed() <-chan struct{} { return s.changed }

func (s *System) notify() { wake.Up(s.changed) }

// Capacity implements batch.System.
func (s *System) Capacity(ctx context.Context) (batch.Capacity, error) {
	return batch.Capacity{Partitions: []batch.Partition{{
		Nodes: 1, Cores: s.cfg.Cores, MemoryBytes: s.cfg.MemoryBytes, NodeCores: s.cfg.Cores, NodeMemory: s.cfg.MemoryBytes,
	}}}, ctx.Err()
}

// Idle implements batch.IdleReader.
func (s *System) Idle(context.Context) (batch.Idle, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	machine := siteapi.NodeKind{Cores: s.cfg.Cores, MemoryBytes: s.cfg.MemoryBytes}
	used := siteapi.NodeKind{Cores: s.cfg.Cores - s.cores, MemoryBytes: s.cfg.MemoryBytes - s.memory}
	return batch.Idle{"": {outlook.Rest(machine, used)}}, nil
}

// Check implements batch.System.
func (s *System) Check(context.Context) []batch.Finding {
	return []batch.Finding{{Subject: "processes of this machine", Detail: fmt.Sprintf("%d cores", s.cfg.Cores)}}
}

// Submit implements batch.System. The id is the job name. When it returns, the job is in the state file on disk, and
// has been started if its cores and memory are free. Submitting a job again is no error; its code does not start a
// second time.
func (s *System) Submit(ctx context.Context, spec batch.Spec) batch.Result {
	return batch.Result{ID: spec.Name, Err: s.submit(ctx, spec)}
}

func (s *System) submit(ctx context.Context, spec batch.Spec) error {
	if err := errors.Join(ctx.Err(), spec.Validate()); err != nil {
		return err
	}
	if spec.Resources.TotalCores() > s.cfg.Cores {
		return fmt.Errorf("%w: it needs %d cores; jobs can use %d on this machine",
			batch.ErrRejected, spec.Resources.TotalCores(), s.cfg.Cores)
	}
	if s.cfg.MemoryBytes > 0 && spec.Resources.MemoryBytes > s.cfg.MemoryBytes {
		return fmt.Errorf("%w: it needs %d bytes of memory; jobs can use %d on this machine",
			batch.ErrRejected, spec.Resources.MemoryBytes, s.cfg.MemoryBytes)
	}
	if err := batch.CheckWrapper(spec.Wrapper); err != nil {
		return fmt.Errorf("%w: %w", batch.ErrRejected, err)
	}

	if err := s.enqueue(spec); err != nil {
		return err
	}
	defer s.wg.Done()

	// From here on, the end of another job can start this one, too.
	if err := s.stateFile.Sync(); err != nil {
		return fmt.Errorf("write the job to the state file: %w: %w", batch.ErrAmbiguous, err)
	}
	s.dispatch()
	return nil
}

// enqueue adds a new job to the state file and the queue, and does nothing for a known one. If it returns nil, the
// caller must call s.wg.Done, for which Close waits.
func (s *System) enqueue(spec batch.Spec) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}

	if old := s.jobs[spec.Name]; old != nil {
		if old.Spec.Job != spec.Job || old.Spec.Epoch != spec.Epoch || old.Spec.Dir != spec.Dir {
			return fmt.Errorf("%w: another attempt has the job name %s", batch.ErrRejected, spec.Name)
		}
		// Coordinators that were restored from a backup may lease an ended attempt again. Its folder has been
		// removed, so the job must run again.
		if old.Phase != ended || !isMissing(filepath.Join(spec.Dir, batch.StartedFile)) {
			s.wg.Add(1)
			return nil
		}
	}

	j := newJob(jobState{Spec: spec, Seq: s.nextSeq, Phase: queued, Boot: s.boot})
	if s.fits(j) && len(s.queue) == 0 {
		// It starts at once. One line in the state file for both needs only one fsync.
		j.Phase = starting
	}

	s.jobs[spec.Name] = j
	if err := s.save(j); err != nil {
		delete(s.jobs, spec.Name)
		return fmt.Errorf("write the job to the state file: %w", err)
	}

	s.nextSeq++
	s.queue = append(s.queue, j)
	s.wg.Add(1)
	return nil
}

// Find implements batch.Finder, because the state file can be lost while a job runs.
func (s *System) Find(ctx context.Context, spec batch.Spec) (string, error) {
	if err := errors.Join(ctx.Err(), spec.Validate()); err != nil {
		return "", err
	}

	started, err := batch.ReadStarted(spec.Dir)
	if err != nil {
		return "", nil // it was never started, or its files are lost
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return "", ErrClosed
	}
	if j := s.jobs[spec.Name]; j != nil {
		if j.Phase == ended {
			return "", nil
		}
		return spec.Name, nil
	}

	j := newJob(jobState{Spec: spec, Seq: s.nextSeq, Phase: starting, Boot: s.boot})
	p := s.findStarted(j, started)
	if p == nil {
		return "", nil
	}

	s.nextSeq++
	s.jobs[spec.Name] = j
	s.cores -= spec.Resources.TotalCores()
	s.memory -= spec.Resources.MemoryBytes
	s.runLocked(j, p)
	return spec.Name, nil
}

// Queue implements batch.System. It returns ended jobs, too, as long as their folders exist.
func (s *System) Queue(ctx context.Context) ([]batch.Status, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.jobs) >= s.forgetAt {
		s.forgetRemoved()
	}
	all := slices.SortedFunc(maps.Values(s.jobs), func(a, b *job) int { return cmp.Compare(a.Seq, b.Seq) })
	list := make([]batch.Status, 0, len(all))
	for _, j := range all {
		list = append(list, j.status())
	}
	return list, nil
}

// Cancel implements batch.System. Every process of the job gets TERM, and after the grace KILL.
func (s *System) Cancel(ctx context.Context, refs []batch.Ref) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := s.cancel(refs); err != nil {
		return err
	}
	defer s.wg.Done()
	s.dispatch() // jobs behind a cancelled one may fit now
	return nil
}

// cancel marks jobs as cancelled. If it returns nil, the caller must call s.wg.Done, for which Close waits.
func (s *System) cancel(refs []batch.Ref) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}

	var errs error
	for _, ref := range refs {
		j := s.jobs[ref.ID]
		if j == nil || j.Phase == ended || j.Cancel {
			continue
		}
		j.Cancel = true
		if i := slices.Index(s.queue, j); i >= 0 {
			s.queue = slices.Delete(s.queue, i, i+1)
			j.end(batch.Record{Cause: batch.Cancelled, End: time.Now().UTC()})
			s.notify()
		}
		errs = errors.Join(errs, s.save(j))
		close(j.cancelled)
	}

	if errs == nil {
		s.wg.Add(1)
	}
	return errs
}

// History implements batch.System.
func (s *System) History(ctx context.Context, refs []batch.Ref) (map[batch.Ref]batch.Record, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	found := map[batch.Ref]batch.Record{}
	for _, ref := range refs {
		if j := s.jobs[ref.Name]; j != nil && j.Record != nil {
			found[ref] = *j.Record
		} else if j != nil {
			found[ref] = batch.Record{ID: ref.Name}
		}
	}
	return found, nil
}

// fits reports whether the job's cores and memory are free. If no job runs, every job fits: a job that was submitted
// before Config had less must not block the queue for ever. The caller holds mu.
func (s *System) fits(j *job) bool {
	if s.cores == s.cfg.Cores && s.memory == s.cfg.MemoryBytes {
		return true
	}
	return j.Spec.Resources.TotalCores() <= s.cores && (s.cfg.MemoryBytes == 0 || j.Spec.Resources.MemoryBytes <= s.memory)
}

// dispatch starts jobs from the head of the queue as long as they fit. A large job at the head delays the small ones
// behind it. Otherwise it might never start.
func (s *System) dispatch() {
	ready, err := s.reserveNext()
	if err != nil {
		s.cfg.Logger.Error("cannot start local jobs, because their state cannot be written", "error", err)
		return
	}
	for _, j := range ready {
		s.start(j)
	}
}

// reserveNext reserves cores and memory for the next jobs. Before they are started, the state file has them as
// starting.
func (s *System) reserveNext() ([]*job, error) {
	s.mu.Lock()
	var ready []*job
	for !s.closed && len(s.queue) > 0 && s.fits(s.queue[0]) {
		j := s.queue[0]
		if j.Phase == queued {
			j.Phase, j.Boot = starting, s.boot
			if err := s.save(j); err != nil {
				j.Phase = queued
				s.mu.Unlock()
				return ready, err
			}
		}
		s.queue = s.queue[1:]
		s.cores -= j.Spec.Resources.TotalCores()
		s.memory -= j.Spec.Resources.MemoryBytes
		ready = append(ready, j)
	}
	s.mu.Unlock()
	if len(ready) == 0 {
		return nil, nil
	}
	if err := s.stateFile.Sync(); err != nil {
		return nil, err
	}
	return ready, nil
}

// start runs a job's wrapper and watches it.
func (s *System) start(j *job) {
	failpoint.Here("local-before-start")
	err := batch.CheckWrapper(j.Spec.Wrapper)
	var p *process
	if err == nil {
		p, err = spawn(j.Spec, s.cfg.Sandbox)
	}

	failpoint.Here("local-after-start")

	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.cfg.Logger.Error("cannot start a local job", "name", j.Spec.Name, "error", err)
		s.endLocked(j, batch.Record{Cause: batch.Unknown, Reason: err.Error(), End: time.Now().UTC()})
		if !s.closed {
			s.wg.Go(s.dispatch)
		}
		return
	}
	s.runLocked(j, p)
}

// runLocked saves a job's process and watches it. The caller holds mu.
func (s *System) runLocked(j *job, p *process) {
	if j.Phase != running || j.PID != p.pid {
		j.Suspended = suspendedTime()
	}
	j.Phase, j.PID, j.Ticks = running, p.pid, p.ticks
	j.memory = &p.memory
	if j.Start.IsZero() {
		j.Start = p.startTime()
	}
	s.saveOrWarn(j)
	s.notify()
	if s.closed { // the next agent finds it
		p.release()
		return
	}
	s.wg.Go(func() { s.watch(j, p) })
}

// endLocked saves the end of a job and frees its cores and memory. The caller holds mu.
func (s *System) endLocked(j *job, a batch.Record) {
	j.end(a)
	s.cores += j.Spec.Resources.TotalCores()
	s.memory += j.Spec.Resources.MemoryBytes
	s.saveOrWarn(j)
	s.notify()
}

// saveOrWarn saves data that the processes and files of the job show again after a restart, so an error does no harm.
func (s *System) saveOrWarn(j *job) {
	if err := s.save(j); err != nil {
		s.cfg.Logger.Error("cannot save the state of a local job", "name", j.Spec.Name, "error", err)
	}
}
