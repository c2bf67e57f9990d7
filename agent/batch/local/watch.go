package local

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"consort/agent/batch"
	"consort/shared/wake"
)

const (
	strayDelay     = time.Second // so that one check covers all jobs that ended meanwhile
	maxStrayChecks = 20          // after which the remaining processes of a job are ignored
)

// watch follows a running job until it ends or the scheduler closes.
func (s *System) watch(j *job, p *process) {
	defer p.release()

	gone := make(chan struct{})
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		if p.wait(s.ctx) == nil {
			close(gone)
		}
	})
	wg.Go(func() { p.trackMemory(s.ctx, gone) })

	var limit <-chan time.Time
	if j.Spec.RunLimit > 0 { // Spec never changes
		s.mu.Lock()
		ran := j.ran()
		s.mu.Unlock()
		t := time.NewTimer(j.Spec.RunLimit - ran) // it stops while the machine is suspended
		defer t.Stop()
		limit = t.C
	}

	if s.awaitEnd(j, p, gone, limit) {
		s.finish(j, p)
	}
}

// awaitEnd waits for the end of the job, and ends it after a cancel or at its run limit. It returns false if the
// scheduler closes.
func (s *System) awaitEnd(j *job, p *process, gone <-chan struct{}, limit <-chan time.Time) bool {
	flushing := false
	for {
		select {
		case <-gone:
			return true
		case <-s.ctx.Done():
			return false
		case <-j.cancelled:
			interruptLeftovers(j, p)
			return s.terminate(j, p, gone, flushGrace)
		case <-limit:
			if flushing {
				s.cfg.Logger.Error("stopping a local job, because its outputs cannot be written to disk",
					"name", j.Spec.Name, "within", s.cfg.Flush)
				return s.terminate(j, p, gone, 0)
			}
			// The code has ended in time, but the disk is slow, or the wrapper waits for other processes.
			if batch.HasEnded(j.Spec.Dir) || batch.HasLeftovers(j.Spec.Dir) && batch.StopLeftovers(j.Spec.Dir) == nil {
				flushing, limit = true, time.After(s.cfg.Flush) // limited, because the code itself can write this file
				continue
			}
			s.saveOverRunLimit(j)
			return s.terminate(j, p, gone, flushGrace)
		}
	}
}

// saveOverRunLimit saves that the job has reached its run limit.
func (s *System) saveOverRunLimit(j *job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	j.OverRunLimit = true
	s.saveOrWarn(j)
}

// finish saves the end of a job after its wrapper has ended, kills remaining processes, and starts the next jobs.
func (s *System) finish(j *job, p *process) {
	if other := s.findFirstWrapper(j, p); other != nil {
		p.reap()
		s.mu.Lock()
		s.runLocked(j, other)
		s.mu.Unlock()
		return
	}
	if p.child {
		// Until it is reaped, no other process group can have its number.
		_ = syscall.Kill(-p.pid, syscall.SIGKILL) // usually there is no process left
	}

	usage, status := p.reap()

	s.mu.Lock()
	r := j.jobState
	s.mu.Unlock()

	s.strays.add(markOf(j.Spec))
	a := accountingOf(&r, s.boot)
	p.samples(usage).AddTo(&a)
	if a.Cause == batch.Unknown {
		a.Signal = p.signal(status)
	}
	s.mu.Lock()
	s.endLocked(j, a)
	s.mu.Unlock()
	s.dispatch()
}

// findFirstWrapper finds an earlier wrapper of the same attempt, because of which this one ended at once. An earlier
// agent was killed after it had started that one, and before it saved the process.
func (s *System) findFirstWrapper(j *job, p *process) *process {
	if !isMissing(filepath.Join(j.Spec.Dir, batch.ExitFile)) {
		return nil
	}
	st, err := batch.ReadStarted(j.Spec.Dir)
	if err != nil || st.PID == p.pid {
		return nil
	}
	return s.findStarted(j, st)
}

// findStarted returns the process that a file started names, if it runs and belongs to the attempt.
func (s *System) findStarted(j *job, started *batch.Started) *process {
	if started.BootID != s.boot || started.PID <= 1 || started.PID == os.Getpid() {
		return nil
	}
	st, err := readStat(started.PID)
	if mark, ok := readMark(started.PID); err != nil || !ok || mark != markOf(j.Spec) {
		return findLeader(j.Spec) // in the sandbox, the wrapper does not know its number on this machine
	}
	return openProcess(st.pid, st.ticks)
}

// accountingOf returns how a job ended, by its exit file and its state.
func accountingOf(r *jobState, boot string) batch.Record {
	host, _ := os.Hostname() // Linux always has one
	a := batch.Record{Cause: batch.Unknown, Start: r.Start, End: time.Now().UTC(), Node: host}

	exit, err := batch.ReadExit(r.Spec.Dir)
	switch {
	case err == nil && exit.Job == r.Spec.Job && exit.Epoch == r.Spec.Epoch:
		a.Cause, a.ExitCode, a.Signal = batch.Exited, exit.Code(), exit.Signal()
		a.Start, a.End, a.CPUSeconds, a.Node = exit.Start, exit.End, exit.CPU.Seconds(), exit.Host
		a.Reason = exit.Problem()
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		a.Reason = err.Error()
	case r.Boot != boot:
		a.Cause, a.Reason = batch.NodeFailed, "the machine was restarted while the job ran"
	default:
		a.Reason = "the job's start script ended without recording an exit status"
	}

	switch { // a run limit or a cancel counts more than the exit code that it caused
	case r.OverRunLimit:
		a.Cause = batch.OverRunLimit
	case r.Cancel && (a.Cause != batch.Exited || a.ExitCode != 0 || a.Signal != 0 || batch.HasLeftovers(r.Spec.Dir)):
		a.Cause = batch.Cancelled
	}
	return a
}

// recoverJobs continues the jobs in the state file: it watches running ones, queues waiting ones, and saves the end
// of the others.
func (s *System) recoverJobs() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range s.unfinished() {
		switch {
		case j.Cancel && j.Phase == queued:
			j.end(batch.Record{Cause: batch.Cancelled, End: time.Now().UTC()})
			s.saveOrWarn(j)
		case j.Phase == queued:
			s.queue = append(s.queue, j)
		default:
			s.recoverStarted(j)
		}
	}
}

// recoverStarted continues a job that may have been started.
func (s *System) recoverStarted(j *job) {
	p, wasStarted := s.findWrapper(j)
	if p == nil && !wasStarted && j.Boot == s.boot && !j.Cancel {
		j.Phase = queued
		s.queue = append(s.queue, j)
		return
	}

	s.cores -= j.Spec.Resources.TotalCores()
	s.memory -= j.Spec.Resources.MemoryBytes
	if p != nil {
		if s.cfg.Sandbox != nil && j.Spec.Sandbox != batch.Outside && isWrapper(p.pid, j.Spec.Wrapper) {
			s.cfg.Logger.Warn("a running job was started without a sandbox; it can read the agent's files", "name", j.Spec.Name)
		}
		s.runLocked(j, p)
		return
	}

	s.strays.add(markOf(j.Spec))
	a := accountingOf(&j.jobState, s.boot)
	if !wasStarted && j.Cancel {
		a = batch.Record{Cause: batch.Cancelled, End: time.Now().UTC()}
	}
	s.endLocked(j, a)
}

// findWrapper looks for a job's wrapper: by the process in the state file, by the file started, and by the marks of
// processes. wasStarted reports whether there is any sign that the wrapper ran.
func (s *System) findWrapper(j *job) (p *process, wasStarted bool) {
	if j.Phase == running && j.Boot == s.boot {
		if p := openProcess(j.PID, j.Ticks); p != nil {
			return p, true
		}
	}

	if _, err := batch.ReadExit(j.Spec.Dir); err == nil {
		return nil, true
	}

	started, err := batch.ReadStarted(j.Spec.Dir)
	if err == nil {
		return s.findStarted(j, started), true
	}

	if p := findLeader(j.Spec); p != nil { // the agent was killed before the wrapper wrote the file started
		return p, true
	}
	return nil, j.Phase == running || !errors.Is(err, fs.ErrNotExist)
}

// strays are attempts that have ended, and may have left processes outside their session.
type strays struct {
	wake chan struct{}

	mu   sync.Mutex
	left map[attemptMark]int // how often each was checked
}

func (s *strays) add(a attemptMark) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left == nil {
		s.left = map[attemptMark]int{}
	}
	s.left[a] = 0
	wake.Up(s.wake)
}

// killStrays kills the processes of strays until the context ends. One pass over all processes covers many jobs.
func (s *System) killStrays(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.strays.wake:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(strayDelay):
		}
		s.strays.kill()
	}
}

func (s *strays) kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := processes()
	own := ownAncestry(all)

	found := map[attemptMark]bool{}
	for _, st := range all {
		a, ok := readMark(st.pid)
		if _, wanted := s.left[a]; !ok || !wanted || own[st.pid] {
			continue
		}
		found[a] = true
		st.signal(syscall.SIGKILL)
	}

	for a, sweeps := range s.left {
		s.left[a] = sweeps + 1
		if !found[a] || sweeps >= maxStrayChecks {
			delete(s.left, a)
		}
	}

	if len(s.left) > 0 {
		wake.Up(s.wake)
	}
}
