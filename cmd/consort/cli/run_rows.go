package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// finishRows waits for a sweep, fetches the files of its rows, and returns their status.
func (r *scriptRun) finishRows(ctx context.Context, change *userapi.SweepChange) error {
	const again = "The same command does what is missing."
	name := r.asked.Sweep
	last, err := r.waitForSweep(ctx, r.c, name, 0)
	if ctx.Err() != nil {
		var stop func()
		ctx, stop, err = r.offerAbort(ctx, "sweep "+name, func(ctx context.Context) error { return r.c.AbortSweep(ctx, name) })
		defer stop()
	} else if last != nil && last.DefinitionVersion != change.Sweep.DefinitionVersion {
		return fmt.Errorf("another command has changed the script of the sweep %s meanwhile, so nothing was fetched", name)
	} else if last != nil && last.HasEnded() {
		change.Sweep, err = last, nil
	}
	var ends []error
	back := &scriptFiles{scriptRun: r, origin: &r.script.Origin, said: map[string][]string{}}
	if err == nil {
		ends, err = back.fetchRows(ctx)
	}
	if back.report("--fetch PATTERN"); err == nil && r.output == jsonFormat {
		err = r.printJSON(change)
	}
	if err != nil {
		return &advice{err, again}
	}
	if cmp.Or(ends...) == nil {
		r.notify("Get its table with: consort sweep table %s", name)
		return nil
	}

	first, _ := errors.AsType[scriptStatus](cmp.Or(ends...))
	for _, end := range ends {
		if _, isOfScript := errors.AsType[scriptStatus](end); end != nil && !isOfScript {
			first = exitNotRun
		}
	}
	lines := append(failureLines(change.Sweep, name), again+" After a correction, add --only-failed.")
	return &advice{fmt.Errorf("not all rows of %s have completed%w", name, first), strings.Join(lines, "\n")}
}

// fetchRows gives each row of the sweep its folder, and returns endOfScript for each.
func (f *scriptFiles) fetchRows(ctx context.Context) ([]error, error) {
	var rows []userapi.SweepRow
	for row, err := range f.c.SweepRows(ctx, f.asked.Sweep, nil) {
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	if err := os.MkdirAll(f.origin.Results, 0o777); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(f.origin.Results)
	if err != nil {
		return nil, err
	}
	defer root.Close()

	folders := newLocalNames(root, f.system, func(message string) { f.notify("%s", safeLine(message)) })
	ends := make([]error, len(rows))
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(parallelCompares)
	for i, row := range rows {
		if strings.HasPrefix(row.Name, ".") { // as for the value .5
			row.Name = "_" + row.Name
		}
		dir := filepath.Join(f.origin.Results, folders.add("", row.Name))
		work.Go(func() (err error) {
			job := &userapi.Job{ID: row.Job, Phase: row.Phase, Reason: row.Reason}
			known := ownscript.ReadRowFolder(dir)
			isFetched := known.IsWhole(dir, row.Job) && (f.origin.Fetch == nil || row.Expired)
			if row.Job != "" && !row.Expired && (!isFetched || row.Phase != string(uws.Completed)) {
				job, err = f.c.Job(ctx, row.Job)
			}
			if ends[i] = endOfScript(job); err != nil || isFetched {
				return err
			}
			return f.fetchRow(ctx, job, dir, known, row.Expired)
		})
	}
	return ends, work.Wait()
}

// fetchRow also removes the files of the row's earlier job, which would pass for results of this one.
func (f *scriptFiles) fetchRow(ctx context.Context, job *userapi.Job, dir string, known ownscript.RowFolder, isExpired bool) error {
	if isExpired {
		f.say("Warning: the files of these rows have expired", dir)
		return nil
	}
	if content, _ := os.ReadDir(dir); known.Sweep != f.asked.Sweep && len(content) > 0 {
		return fmt.Errorf("%s exists, and has no results of this sweep; choose another folder with -d", f.origin.Shown(dir))
	}
	if known.Sweep == "" {
		if err := (ownscript.RowFolder{Sweep: f.asked.Sweep}).Save(dir); err != nil {
			return err
		}
	}
	for _, note := range warningsOf(job) {
		f.say("Warning: "+safeLine(note)+"; rows", dir)
	}
	files, err := f.fetch(ctx, job, dir, known.Files)
	for p, sum := range known.Files {
		switch local := filepath.Join(dir, p); {
		case err != nil || files[p] != "" || known.Job == job.ID || !filepath.IsLocal(p):
		case f.origin.FateOf(local, sum, "") == ownscript.IsThere:
			err = os.Remove(local)
			f.say("Removed, because the new job of its row has no such file", local)
		case f.origin.FateOf(local, sum, "") != ownscript.Write:
			f.say("Warning: you have changed these files of earlier jobs, so they stay", local)
		}
	}
	if err != nil {
		return err
	}
	return ownscript.RowFolder{Sweep: f.asked.Sweep, Job: job.ID, Files: files}.Save(dir)
}
