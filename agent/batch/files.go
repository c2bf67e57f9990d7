package batch

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"consort/shared/retry"
)

const (
	// lookGap is the shortest time between two looks for the files of the wrappers.
	lookGap = 200 * time.Millisecond
	// maxLookGap is the longest one.
	maxLookGap = 10 * time.Second
	// lookCost limits the agent's use of the processor for looking at files to 1 %.
	lookCost = 100
)

// watchFiles looks for the files started and exit of all jobs, because the batch system reports a start and an end
// late, and must not be asked often.
func (t *Tracker) watchFiles(ctx context.Context) {
	var looks cost
	pause := lookGap
	for retry.Sleep(ctx, pause) == nil {
		begun := time.Now()
		for _, j := range t.all(func(j *Job) bool { return j.submitted && !j.verdict.Record.Ended }) {
			if t.hasNews(j) {
				t.readFiles(j)
			}
		}
		looks.add(begun, true)
		pause = min(max(lookCost*looks.usual, lookGap), maxLookGap)
	}
}

// hasNews reports whether the next file of the wrapper exists. If the batch system says that the job is gone, it is
// always worth reading: on a shared file system, only opening the folder shows new files at once.
func (t *Tracker) hasNews(j *Job) bool {
	t.mu.Lock()
	name, gone := StartedFile, !j.goneSince.IsZero() || j.codeEnded
	if j.evidence.started.isComplete() {
		name = endedFile
	}
	isStale := j.folderIsStale()
	t.mu.Unlock()
	if gone {
		return true
	}
	if isStale {
		if f, err := os.Open(j.spec.Dir + "/."); err == nil {
			f.Close()
		}
	}
	_, err := os.Lstat(filepath.Join(j.spec.Dir, name))
	if err != nil && name == endedFile {
		_, err = os.Lstat(filepath.Join(j.spec.Dir, ExitFile))
	}
	return err == nil
}

// readFiles reads the files of the job's wrapper.
func (t *Tracker) readFiles(j *Job) {
	begun := time.Now()
	exit, err := ReadExit(j.spec.Dir) // first, so that the end of a short job is never known without its batch id
	if err != nil || exit.Job != j.spec.Job || exit.Epoch != j.spec.Epoch {
		exit = nil
	}

	started, err := ReadStarted(j.spec.Dir)
	if errors.Is(err, ErrMarker) {
		started = &Started{ID: noID} // the code may run
	}
	codeEnded := HasEnded(j.spec.Dir)
	t.readPacked(j, started)
	var samples Samples
	if exit != nil && !t.direct {
		samples = ReadSamples(j.spec.Dir)
	}

	t.mu.Lock()
	j.filesRead = begun
	if started != nil {
		note(&j.startedSeen, true)
		j.evidence.started = started
		if started.hasID() {
			j.ref.ID = started.ID
		}
	}
	if exit != nil {
		note(&j.exitSince, true)
		j.evidence.exit, j.samples = exit, samples
	}
	j.codeEnded = codeEnded
	changed := j.update()
	t.mu.Unlock()
	if changed {
		wake(t.queryWanted) // after an end, the accounting has more
		j.onChange()
	}
}
