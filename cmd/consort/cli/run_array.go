package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/lazyregexp"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file is for the sweeps whose rows have no folders: arrays, and sweeps that run in place.

// arrayName matches the name that an array gets by default, and the names of its tasks.
var arrayName = lazyregexp.New(`^([a-z0-9-]+-\d{10})(_\d+)?$`)

// arrayNames has the names of sweeps, by the ids that their tasks see.
func (a *App) arrayNames() memory {
	return memory{filepath.Join(a.stateDir(), "array-names"), 400 * 24 * time.Hour}
}

// rememberArray saves what --attach needs. The files of an earlier command with that name stay known.
func (r *scriptRun) rememberArray(id string, origin *ownscript.Origin) {
	if earlier := r.readOrigin(id); earlier != nil && origin.Tasks == nil && earlier.Results == origin.Results {
		origin.Tasks = earlier.Tasks
	}
	if err := r.saveOrigin(id, origin); err != nil {
		r.notify("Warning: --attach will not work for this sweep: %v", err)
	}
}

// attachToArray waits for an array, and fetches the files of its tasks.
func (r *scriptRun) attachToArray(ctx context.Context, s *userapi.Sweep) error {
	origin := r.readOrigin(s.ID)
	if origin == nil {
		return &advice{fmt.Errorf("the sweep %s is no array that was submitted on this machine", s.Name),
			"Repeat its command, or get its files with: consort sweep results " + s.Name}
	}
	if r.asked.Results != "" {
		origin.Tasks = nil
	}
	if err := r.redirect(origin); err != nil {
		return err
	}

	r.asked.Sweep = s.Name
	r.record = r.openHistory(origin.Here, origin.Here)
	for _, step := range r.record.Steps() {
		if step.ID == s.ID {
			origin.Step = step
		}
	}
	if step := origin.Step; step != nil {
		step.Inputs = r.record.LoadInputs(step)
		step.HasFailed = false
		step.Rows = map[string]bool{}
	}
	r.tie.set(tied{Sweep: s.ID})
	return r.finishRows(ctx, &userapi.SweepChange{Sweep: s}, origin)
}

var contested = warningTopic("tasks share files only with --chdir. Several tasks have written their own versions of " +
	"these files, and all versions are kept")

// fetchTasks is fetchRows for these sweeps. Their rows deliver into one directory, so one follows the other.
func (f *scriptFiles) fetchTasks(ctx context.Context, rows []userapi.SweepRow) (ends []error, _ error) {
	for _, row := range rows {
		job, err := f.fetchTask(ctx, row)
		if err == nil && f.origin.Step != nil {
			err = f.noteRow(ctx, row, job, f.origin.Results)
		}
		if err != nil {
			return nil, err
		}
		ends = append(ends, endOfScript(job))
	}

	for _, local := range f.origin.Contested() {
		f.say(contested, local)
	}
	return ends, nil
}

func (f *scriptFiles) fetchTask(ctx context.Context, row userapi.SweepRow) (*userapi.Job, error) {
	shown := filepath.Join(f.origin.Here, allowedName(row.Name))
	isDone := f.origin.InPlace != "" || f.origin.Tasks[row.Name].Job == row.Job && !f.lacksFiles(row.Name)
	if row.Expired && !isDone {
		f.say(warningTopic("the files of these rows have expired"), shown)
	}
	if row.Job == "" || row.Expired {
		return &userapi.Job{ID: row.Job, Phase: row.Phase, Reason: row.Reason}, nil
	}

	if row.Phase == string(uws.Aborted) && !isDone {
		if err := f.awaitFiles(ctx, row.Job); err != nil {
			return nil, err
		}
	}
	job, err := f.c.Job(ctx, row.Job)
	if err != nil {
		return nil, err
	}
	f.sayNotes(job, shown)
	if isDone && f.asked.Fetch == nil || !uws.Phase(job.Phase).Final() {
		return job, nil
	}

	job.Row = row.Name
	f.origin.OnlyAsked = isDone
	return job, f.fetch(ctx, job, f.origin.Results)
}

func (f *scriptFiles) lacksFiles(task string) bool {
	for local := range f.origin.Tasks[task].Files {
		if _, err := os.Lstat(local); errors.Is(err, os.ErrNotExist) {
			return true
		}
	}
	return false
}
