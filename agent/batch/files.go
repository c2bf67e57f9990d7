package batch

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"consort/agent/jobfile"
	"consort/shared/retry"
	"consort/shared/wake"
)

const (
	// lookGap is the time between two looks for news of the wrappers.
	lookGap = 200 * time.Millisecond
	// maxIdleLooks is how many folders of jobs without news are looked at in each lookGap.
	maxIdleLooks = 20
	// endLookGap is the time between two looks at the folder of a job whose file exit is overdue.
	endLookGap = time.Second
)

// watchFiles looks for the files started and exit of all jobs, because the batch system reports a start and an end
// late, and must not be asked often.
func (t *Tracker) watchFiles(ctx context.Context) {
	reader := newsReader{folder: filepath.Join(t.cfg.Work, newsFolder)}
	for retry.Sleep(ctx, lookGap) == nil {
		if len(t.all(func(j *Job) bool { return !j.verdict.Record.Ended })) == 0 {
			t.awaitWork(ctx, t.filesWanted, time.Minute)
			continue
		}
		var news map[string]bool
		if t.cfg.Work != "" && !t.direct {
			news = reader.take()
		}
		for _, j := range t.dueForLook(news) {
			t.look(j)
		}
	}
}

// dueForLook returns the jobs whose folders are to be looked at now.
func (t *Tracker) dueForLook(news map[string]bool) (due []*Job) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var idle []*Job
	for _, j := range t.jobs {
		if len(news) > 0 && news[j.spec.key()] {
			j.hasNews = true
			if t.tickets[j.spec.key()] != nil {
				wake.Up(t.ticketNews)
			}
		}
		switch {
		case !j.submitted || j.verdict.Record.Ended:
		case j.hasNews, !t.direct && (t.cfg.Work == "" || j.isExitOverdue()):
			j.hasNews, due = false, append(due, j)
		case time.Since(j.lookedAt) >= t.cfg.QueryGap && j.mayRun():
			idle = append(idle, j)
		}
	}
	slices.SortFunc(idle, func(a, b *Job) int { return a.lookedAt.Compare(b.lookedAt) })
	return append(due, idle[:min(len(idle), maxIdleLooks)]...)
}

// isExitOverdue reports whether the code has ended or the job is gone, and it is time to look for the file exit again.
// The caller holds mu.
func (j *Job) isExitOverdue() bool {
	hasEnded := j.codeEnded && !j.evidence.waitsAgain || !j.goneSince.IsZero()
	return j.lookedAt.Before(j.goneSince) || hasEnded && time.Since(j.lookedAt) >= endLookGap
}

// mayRun is false for a job that is known to wait in the queue. The caller holds mu.
func (j *Job) mayRun() bool {
	return j.lookedAt.IsZero() || j.evidence.started != nil || !j.evidence.status.State.waits()
}

// look reads the files of the job's wrapper if the next one exists, or if the batch system says that the job is gone.
func (t *Tracker) look(j *Job) {
	begun := time.Now()
	info, err := jobfile.Refresh(j.spec.Dir)

	t.mu.Lock()
	j.lookedAt, j.waitsForRoom = begun, err == nil && info.Mode()&fs.ModeSticky != 0
	next, isGone := []string{endedFile, ExitFile}, !j.goneSince.IsZero()
	if !j.evidence.started.isComplete() || j.evidence.isScript && j.codeEnded { // it may have started again
		next = append(next, StartedFile)
	}
	changed := j.waitsForRoom != j.verdict.WaitsForRoom && j.update()
	t.mu.Unlock()
	if changed {
		j.onChange()
	}

	exists := func(name string) bool { return hasFile(j.spec.Dir, name) }
	if !t.direct && (isGone || slices.ContainsFunc(next, exists)) {
		t.readFiles(j)
	}
}

// isOutage reports whether an error says that the file server has not answered, as on a soft mount.
func isOutage(err error) bool {
	return slices.ContainsFunc([]error{syscall.EIO, syscall.ETIMEDOUT, syscall.ENOTCONN, syscall.EHOSTDOWN},
		func(outage error) bool { return errors.Is(err, outage) })
}

// readFiles reads the files of the job's wrapper.
func (t *Tracker) readFiles(j *Job) {
	begun := time.Now()
	// This refreshes the folder. It comes first, so that the end of a short job is never known without its batch id.
	exit, err := ReadExit(j.spec.Dir)
	if isOutage(err) && !t.direct {
		return // that does not show that the file is missing
	}
	if err != nil || exit.Job != j.spec.Job || exit.Epoch != j.spec.Epoch {
		exit = nil
	}
	if exit != nil && !t.direct {
		// On NFS, one listing answers the lookups of all files that are read next, and serves the removal too.
		_, _ = jobfile.ListCached(filepath.Dir(j.spec.Dir), j.spec.Dir, 1)
	}

	started, err := readStarted(j.spec.Dir)
	if errors.Is(err, ErrMarker) {
		started = &Started{ID: noID} // the code may run
	}
	codeEnded := HasEnded(j.spec.Dir)
	t.readPacked(j, started)
	var samples Samples
	if exit != nil && !t.direct {
		samples = ReadSamples(j.spec.Dir)
	}
	var earlier earlierRuns
	hasMemoryKill := false
	if j.spec.JobScript != nil {
		earlier = readEarlierRuns(j.spec.Dir)
		hasMemoryKill = exit != nil && hasFile(j.spec.Dir, memoryKillFile)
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
	if j.evidence.isScript {
		j.noteScriptExit(exit)
		j.evidence.earlier = earlier
		j.evidence.hasMemoryKill = hasMemoryKill
	} else if exit != nil {
		note(&j.exitSince, true)
		j.evidence.exit, j.samples = exit, samples
	}
	j.codeEnded = codeEnded
	changed := j.update()
	t.mu.Unlock()
	if changed {
		wake.Up(t.queryWanted) // after an end, the accounting has more
		j.onChange()
	}
}
