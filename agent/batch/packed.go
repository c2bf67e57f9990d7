package batch

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/jobfile"
	"consort/shared/failpoint"
)

// abortTime is how long a runner with one lane may need to end an aborted attempt, before it is cancelled itself.
var abortTime = max(failpoint.Shorten(5*time.Minute), time.Minute)

// isPacked reports whether the job has started in a runner. The caller holds mu.
func (j *Job) isPacked() bool { return j.runner.Name != "" }

// readPacked finds out whether a job has started in a runner.
func (t *Tracker) readPacked(j *Job, started *Started) {
	if t.direct || started == nil {
		return
	}
	t.mu.Lock()
	isNew, runner := !j.evidence.started.isComplete(), j.runner
	t.mu.Unlock()

	if isNew && runner.Name == "" {
		runner = readRunner(j.spec.Dir, started.ID)
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if runner.Name == "" || j.isPacked() {
		return
	}
	j.runner, j.ref.ID = runner, runner.ID
	j.since, j.goneSince = time.Now(), time.Time{} // earlier answers of the queue were not searched for the runner
}

// readRunner returns the runner that has taken the attempt in dir, unless another batch job with an id has started it.
func readRunner(dir, id string) Ref {
	data, _, _ := readMarker(dir, packedFile) // most jobs have none
	fields := strings.Fields(string(data))
	if len(fields) != 3 || !isPackName(fields[0]) || !idPattern.MatchString(fields[2]) ||
		id != noID && id != fields[2] {
		return Ref{}
	}
	index, _ := strconv.ParseUint(fields[1], 10, 16) // Grid Engine has a word for a job in no array
	return Ref{ID: fields[2], Name: fields[0], Index: int(index)}
}

// addPacked gives each packed job the status of its runner, without what belongs to other attempts.
func (t *Tracker) addPacked(list []Status, byName map[string][]Status) {
	runners := map[string]Status{}
	for _, s := range list {
		if isPackName(s.Name) {
			s.Start, s.Ran, s.Cause = time.Time{}, 0, causeInRunner(s.Ref, s.Cause)
			runners[s.ID] = s
		}
	}
	if len(runners) == 0 {
		return
	}

	// After a crash of the batch system, a runner can get the id of a job that has not started.
	isInRunner := func(j *Job) bool { return j.submitted && j.evidence.started != nil && runners[j.ref.ID].Name != "" }
	for _, j := range t.all(isInRunner) {
		t.mu.Lock()
		s := runners[j.ref.ID]
		mayHaveLeft := !j.verdict.Record.Ended && (hasLanes(s.Name) || j.evidence.cancelled)
		if s.Name != "" {
			j.runner = s.Ref
		}
		if !j.startedSeen.IsZero() && s.State == Running {
			s.Ran = time.Since(j.startedSeen)
		}
		t.mu.Unlock()
		if s.Name == "" {
			continue
		}

		if mayHaveLeft && hasFile(j.spec.Dir, leftFile) {
			s.State, s.Cause, s.Reason = Ended, Exited, ""
		}
		if !slices.ContainsFunc(byName[j.spec.Name], func(other Status) bool { return other.ID == s.ID }) {
			byName[j.spec.Name] = append(byName[j.spec.Name], s)
		}
	}
}

// causeInRunner returns what the cause of a runner's end says about one of its attempts. The batch system does not know
// which of several lanes has used too much memory.
func causeInRunner(runner Ref, cause Cause) Cause {
	if cause == OutOfMemory && hasLanes(runner.Name) {
		return Unknown
	}
	return cause
}

// runnersOf returns the runners of those jobs that are packed.
func (t *Tracker) runnersOf(jobs []Ref) map[Ref]Ref {
	t.mu.Lock()
	defer t.mu.Unlock()
	runners := map[Ref]Ref{}
	for _, ref := range jobs {
		if j := t.jobs[ref.Name]; j != nil && j.isPacked() {
			runners[ref] = j.runner
		}
	}
	return runners
}

// mustEndRunner reports whether the job's runner is to be cancelled with it, which then ends no other attempt that
// could continue. The caller holds mu.
func (j *Job) mustEndRunner(s Status) bool {
	if j.verdict.Record.Ended {
		return j.verdict.Record.Cause == NodeFailed && s.Cause == NodeFailed
	}
	isOverdue := !j.abortedAt.IsZero() && time.Since(j.abortedAt) > abortTime && j.evidence.exit == nil
	return j.evidence.requeued && s.State.waits() || isOverdue && !hasLanes(s.Name)
}

// abortPacked asks runners to end the cancelled jobs. A runner may have taken a job whose start is not known yet.
func (t *Tracker) abortPacked() {
	cancelled := t.all(func(j *Job) bool {
		return j.evidence.cancelled && !j.hasAbortFile && !j.verdict.Record.Ended && (j.isPacked() || len(t.packs) > 0)
	})
	for _, j := range cancelled {
		j.withdrawTicket()
		err := writeAbort(j.spec.Dir)
		t.mu.Lock()
		isFirst := j.abortedAt.IsZero()
		note(&j.abortedAt, true)
		j.hasAbortFile = err == nil
		t.mu.Unlock()
		if err != nil && isFirst {
			t.cfg.Logger.Warn("cannot ask a pilot job to stop a job; trying again", "name", j.spec.Name, "error", err)
		}
	}
}

// writeAbort creates the file abort in the folder of an attempt, unless that is gone. If there is no room for another
// file, it renames the file packed; the queue also says which runner has the job.
func writeAbort(dir string) error {
	err := jobfile.Write(filepath.Dir(dir), filepath.Join(dir, abortFile), nil, 0o600)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	root, openErr := jobfile.OpenFolder(filepath.Dir(dir), dir)
	if openErr != nil {
		return err
	}
	defer root.Close()
	if root.Rename(packedFile, abortFile) != nil {
		return err
	}
	return nil
}
