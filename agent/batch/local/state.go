package local

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"slices"
	"time"

	"consort/agent/batch"
)

// phase is how far a job is.
type phase string

const (
	queued   phase = "queued"   // was never started
	starting phase = "starting" // may have been started
	running  phase = "running"  // was started as PID
	ended    phase = "ended"    // Record is set
)

// jobState is one job in the state file, which has a new JSON line after each change.
type jobState struct {
	Spec         batch.Spec
	Seq          uint64 // order of submission
	Phase        phase
	Boot         string        `json:",omitempty"`       // of the machine, when the job reached this phase
	PID          int           `json:",omitempty"`       // of the first process, which leads its own session
	Ticks        uint64        `json:",omitempty"`       // start of that process, in clock ticks since the boot
	Suspended    time.Duration `json:"Asleep,omitempty"` // how long the machine had been suspended since the boot
	Start        time.Time     `json:",omitzero"`
	Cancel       bool          `json:",omitempty"`         // a cancel was requested
	OverRunLimit bool          `json:"TimedOut,omitempty"` // it has reached its run limit
	Record       *batch.Record `json:",omitempty"`         // how it ended
}

// job is a job of the running scheduler. The scheduler's mu guards it.
type job struct {
	jobState
	cancelled chan struct{} // closed when Cancel becomes true

	memory *memory // nil before the start
}

func newJob(r jobState) *job {
	j := &job{jobState: r, cancelled: make(chan struct{})}
	if r.Cancel {
		close(j.cancelled)
	}
	return j
}

func (j *job) end(a batch.Record) {
	a.Ended, a.ID = true, j.Spec.Name
	j.Phase, j.Record = ended, &a
}

func (j *job) status() batch.Status {
	st := batch.Status{Ref: batch.Ref{ID: j.Spec.Name, Name: j.Spec.Name}, Start: j.Start}
	switch {
	case j.Phase == ended:
		st.State = batch.Ended
	case j.Phase == running && (j.Cancel || j.OverRunLimit):
		st.State, st.Ran = batch.Ending, j.ran()
	case j.Phase == running:
		st.State, st.Ran = batch.Running, j.ran()
	default:
		st.State, st.Reason = batch.Queued, "waits for cores and memory"
	}
	return st
}

// ran returns for how long the job has been running, without the time in which the machine was suspended.
func (r *jobState) ran() time.Duration {
	return max(0, age(r.Ticks)-(suspendedTime()-r.Suspended))
}

// compactFloor is the length in bytes below which the state file is never compacted.
const compactFloor = 4 << 20

// save appends the job's state to the state file. The caller holds mu.
func (s *System) save(j *job) error {
	line, err := json.Marshal(j.jobState)
	if err != nil {
		return fmt.Errorf("encode the state of %s: %w", j.Spec.Name, err)
	}
	if err := s.stateFile.Append(line); err != nil {
		return err
	}
	if s.stateFile.Size() >= s.compactAt {
		s.compact()
	}
	return nil
}

// compact rewrites the state file without the ended jobs whose folders the agent has removed.
func (s *System) compact() {
	s.forgetRemoved()
	if err := s.stateFile.Compact(s.stateLines()); err != nil {
		s.cfg.Logger.Warn("cannot compact the state file of local jobs", "error", err)
	}
	s.compactAt = max(compactFloor, 4*s.stateFile.Size())
}

// forgetRemoved forgets the ended jobs whose folders the agent has removed, because each query lists all jobs. The
// caller holds mu.
func (s *System) forgetRemoved() {
	for name, j := range s.jobs {
		if j.Phase == ended && isMissing(j.Spec.Dir) {
			delete(s.jobs, name)
		}
	}
	s.forgetAt = len(s.jobs) + max(32, len(s.jobs)/2)
}

func isMissing(dir string) bool {
	_, err := os.Lstat(dir)
	return errors.Is(err, fs.ErrNotExist)
}

func (s *System) stateLines() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, j := range s.jobs {
			line, err := json.Marshal(j.jobState)
			if err != nil || !yield(line) { // err is always nil: it was encoded before
				return
			}
		}
	}
}

// errJobState means that a line of the state file is not valid.
var errJobState = errors.New("not the state of a local job")

// replay reads one line of the state file.
func (s *System) replay(line []byte) error {
	var r jobState
	if err := json.Unmarshal(line, &r); err != nil {
		return fmt.Errorf("%w: %w", errJobState, err)
	}
	if err := r.Spec.Validate(); err != nil {
		return fmt.Errorf("%w: %w", errJobState, err)
	}
	switch {
	case r.Phase == running && r.PID <= 1, r.Phase == ended && r.Record == nil,
		r.Phase != queued && r.Phase != starting && r.Phase != running && r.Phase != ended:
		return fmt.Errorf("%w: phase %q of %s", errJobState, r.Phase, r.Spec.Name)
	}
	s.jobs[r.Spec.Name] = newJob(r)
	s.nextSeq = max(s.nextSeq, r.Seq+1)
	return nil
}

// unfinished returns the jobs that have not ended, in the order of submission.
func (s *System) unfinished() []*job {
	var list []*job
	for _, j := range s.jobs {
		if j.Phase != ended {
			list = append(list, j)
		}
	}
	slices.SortFunc(list, func(a, b *job) int { return cmp.Compare(a.Seq, b.Seq) })
	return list
}
