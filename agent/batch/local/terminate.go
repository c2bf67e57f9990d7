package local

import (
	"syscall"
	"time"

	"consort/agent/batch"
)

const (
	// firstPause and longestPause are the pauses between two steps of ending a job. The pause doubles, because each
	// step reads the environment of every process on the machine.
	firstPause   = 50 * time.Millisecond
	longestPause = 2 * time.Second
	// wrapperGrace is the time for the wrapper to write the exit file after its code was killed.
	wrapperGrace = 2 * time.Second
	// flushGrace is the time for the wrapper to write the outputs to disk if its code has ended before.
	flushGrace = time.Minute
)

// terminate ends all processes of a job. If the code has ended by itself, the wrapper first has flushTime to write
// the outputs to disk. It returns false if the scheduler closes.
func (s *System) terminate(j *job, p *process, gone <-chan struct{}, flushTime time.Duration) bool {
	e := &ending{
		job: markOf(j.Spec), wrapper: j.Spec.Wrapper, leader: p, flushTime: flushTime, grace: s.cfg.Grace,
		begin: time.Now(), warned: map[stat]bool{},
	}
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-gone:
			e.killLeft()
			s.cfg.Logger.Debug("ended a local job", "name", j.Spec.Name, "steps", e.steps)
			return true
		case <-s.ctx.Done():
			return false
		case <-next.C:
			next.Reset(e.step(batch.HasEnded(j.Spec.Dir)))
		}
	}
}

// interruptLeftovers sends TERM to a wrapper that waits for processes which have outlived the code, as batch systems
// do at a cancel. Otherwise it would take their end for a complete one.
func interruptLeftovers(j *job, leader *process) {
	if !batch.HasLeftovers(j.Spec.Dir) || batch.HasEnded(j.Spec.Dir) {
		return
	}
	for _, st := range processesOf(markOf(j.Spec), leader.pid) {
		if isWrapper(st.pid, j.Spec.Wrapper) {
			st.signal(syscall.SIGTERM)
		}
	}
}

// ending is a job that is being ended. All processes get TERM, and after the grace KILL. The wrapper gets KILL last,
// so that it can write the exit file.
type ending struct {
	job       attemptMark
	wrapper   string // its path
	leader    *process
	flushTime time.Duration
	grace     time.Duration
	begin     time.Time

	warned map[stat]bool
	ended  time.Time // when the code was first seen to have ended; zero: it has not
	killed bool
	steps  int
	pause  time.Duration
}

// step signals the job's processes, and returns the pause before the next step.
func (e *ending) step(ended bool) time.Duration {
	e.steps++
	if ended && e.ended.IsZero() {
		e.ended = time.Now()
	}
	if ended && time.Since(e.ended) < e.flushTime {
		return longestPause
	}
	spent := time.Since(e.begin)
	e.signal(spent)
	return e.nextPause(spent)
}

func (e *ending) signal(spent time.Duration) {
	for _, st := range processesOf(e.job, e.leader.pid) {
		switch {
		case e.isWrapper(st) && spent < e.grace+wrapperGrace:
		case spent >= e.grace:
			st.signal(syscall.SIGKILL)
		case !e.warned[st]:
			e.warned[st] = true
			st.signal(syscall.SIGTERM)
			st.signal(syscall.SIGCONT) // a stopped process handles TERM only after CONT
		}
	}
}

func (e *ending) isWrapper(st stat) bool {
	return st.pid == e.leader.pid || servesWrapper(st.pid, e.wrapper)
}

// nextPause returns the pause after a step. It doubles, starts again at the KILL, and never delays the KILL.
func (e *ending) nextPause(spent time.Duration) time.Duration {
	kill := spent >= e.grace
	e.pause = min(2*e.pause, longestPause)
	if e.pause == 0 || kill && !e.killed {
		e.pause = firstPause
	}
	if e.killed = kill; kill {
		return e.pause
	}
	return min(e.pause, e.grace-spent)
}

// killLeft kills processes that left the session and have another parent now.
func (e *ending) killLeft() {
	for st := range e.warned {
		st.signal(syscall.SIGKILL)
	}
}
