package cli

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/ids"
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

// awaitArraysOfName lets a job with --dependency=singleton wait for the user's unfinished arrays of the same name. Slurm
// would wait only for the tasks that are already in its queue.
func (r *scriptRun) awaitArraysOfName(ctx context.Context) error {
	s := r.script
	if s.SingletonName == "" || s.Account.Name == "" {
		return nil
	}
	sweeps, err := allSweeps(ctx, r.c)
	if err != nil {
		return err
	}

	for _, sweep := range sweeps {
		id, hasName := strings.CutPrefix(sweep.Name, s.SingletonName+"-")
		isArray := hasName && !strings.Contains(id, "-") && arrayName.MatchString(sweep.Name)
		isOwn := ids.IsSiteOf(s.Account.Name, sweep.Owner)
		if isArray && isOwn && !sweep.HasEnded() && sweep.Name != s.Sweep {
			r.awaitArray(sweep.Name)
		}
	}
	return nil
}

// awaitArray only warns for a command that can be repeated, because a repetition must have the same settings.
func (r *scriptRun) awaitArray(name string) {
	isNamed := slices.ContainsFunc(r.job.Settings.After, func(after string) bool { return strings.Contains(after, name) })
	switch {
	case isNamed:
	case r.script.Sweep != "" || r.asked.IsRepeatable:
		r.insist("Warning: --dependency=singleton waits only for those tasks of the array %s that are already in "+
			"Slurm's queue. To wait for the whole array, use --dependency=singleton,afterany:%[1]s", name)
	default:
		r.job.Settings.After = append(r.job.Settings.After, "afterany:"+name)
		r.insist("Because of --dependency=singleton, the job waits for the array %s. If several jobs wait for "+
			"this array, they can start in any order.", name)
	}
}

var contested = warningTopic("several tasks have written different versions of these files, and all versions are " +
	"kept (each task has its own copy of the project; tasks share files only with --chdir)")

// fetchTasks is fetchRows for these sweeps. Their rows deliver into one directory, so one follows the other.
func (f *scriptFiles) fetchTasks(ctx context.Context, rows []userapi.SweepRow) (ends []error, _ error) {
	for _, row := range rows {
		job, err := f.fetchTask(ctx, row)
		if err == nil {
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
