package ownscript

import (
	"cmp"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/cmd/consort/cli/history"
	"consort/shared/script"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file asks the rows of a stored sweep whether they have read the files that have changed since.

// Verdict is the answer of the rows. The zero value leaves the decision to Changes.
type Verdict struct {
	Read       []string // changed files that a row has read, and that stop the sweep
	IsUnread   bool     // all rows have ended, and none has read or may have read a changed file
	IsComplete bool     // each row of the command has completed, so none would run
}

// AskRows fetches the jobs of the rows, unless their answer cannot matter. folder belongs to the sweep's version.
func (s *Script) AskRows(
	ctx context.Context, c *userapi.Client, old *userapi.Sweep, folder script.Folder, changes Changes,
) (Verdict, error) {
	changed := changes.All()
	hasEnded := old.Counts.Ended()-old.Counts.Held == old.Counts.Rows
	mayBeUnread := hasEnded && s.canBeUnread(changed, folder)
	if changed == nil || s.Account.InPlace != nil || changes.Edits != nil && !mayBeUnread {
		return Verdict{}, nil
	}

	byVersion := map[string][]userapi.SweepRow{}
	for row, err := range c.SweepRows(ctx, old.Name, nil) {
		if err != nil {
			return Verdict{}, err
		}
		if row.Job != "" && uws.Phase(row.Phase).Final() {
			version := cmp.Or(row.DefinitionVersion, old.DefinitionVersion)
			byVersion[version] = append(byVersion[version], row)
		}
	}

	comparison, err := s.compareRows()
	if err != nil {
		return Verdict{}, err
	}
	verdict := Verdict{IsUnread: mayBeUnread}
	for version, rows := range byVersion {
		index, err := indexOf(ctx, c, old.Definition+"@"+version)
		if userapi.IsNotFound(err) { // these rows may have read anything
			verdict.IsUnread = false
			continue
		}
		if err != nil {
			return Verdict{}, err
		}
		for some := range slices.Chunk(rows, rowsAtOnce) {
			jobs, err := jobsThatRan(ctx, c, some)
			if err != nil {
				return Verdict{}, err
			}
			for i, job := range jobs {
				if isEdited := comparison.add(some[i], job); isEdited {
					verdict.IsUnread = false
				}
			}
			for p, access := range accessTo(changed, index, jobs) {
				verdict.IsUnread = false
				if access == script.Read && !s.isWithheld(p) {
					verdict.Read = append(verdict.Read, p)
				}
			}
			if verdict.Read != nil || changes.Edits != nil && !verdict.IsUnread {
				return verdict, nil
			}
		}
	}
	verdict.IsComplete = len(comparison.missing) == 0 && (comparison.lines == nil || len(comparison.lines) == old.Counts.Rows)
	return verdict, nil
}

// rowsAtOnce limits the memory, and the work after the first row that stops the sweep.
const rowsAtOnce = 256

// canBeUnread reports whether reports of the rows could clear some files. The source and the arguments count as read,
// and no report says whether a script has looked for a file that did not exist.
func (s *Script) canBeUnread(changed []string, folder script.Folder) bool {
	index := folder.Index(s.Origin.Directory)
	return !slices.ContainsFunc(changed, func(p string) bool {
		_, isStored := slices.BinarySearch(index, s.stored(p))
		return !isStored || s.source[p] != nil || slices.Contains(s.given, p)
	})
}

// indexOf returns the paths to which the reports of a version refer, relative to the working directory.
func indexOf(ctx context.Context, c *userapi.Client, version string) (script.Index, error) {
	published, err := c.Definition(ctx, version)
	if err != nil {
		return nil, err
	}
	b, err := c.Bundle(ctx, published)
	if err != nil {
		return nil, err
	}
	folder, err := script.FolderOf(b)
	if err != nil {
		return nil, err
	}

	directory := b.Definition.Script.Directory
	index := folder.Index(directory)
	for i, stored := range index {
		index[i] = script.ResultPath(directory, stored)
	}
	return index, nil
}

// jobsThatRan returns for each row the job whose attempts have its reads. A deleted job is empty.
func jobsThatRan(ctx context.Context, c *userapi.Client, rows []userapi.SweepRow) ([]*userapi.Job, error) {
	const parallel = 8
	jobs := make([]*userapi.Job, len(rows))
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(parallel)
	for i, row := range rows {
		work.Go(func() error {
			job, err := history.JobThatRan(ctx, c, &userapi.Job{ID: row.Job})
			jobs[i] = job
			return err
		})
	}
	return jobs, work.Wait()
}

// accessTo returns those of some files that jobs have read or may have read.
func accessTo(paths []string, index script.Index, jobs []*userapi.Job) map[string]script.Access {
	seen := &history.Inputs{Index: index, Files: map[string]history.Input{}}
	for _, p := range paths {
		seen.Files[p] = history.Input{Content: history.Content{Size: 1}} // Narrow would clear an empty log
	}
	for _, job := range jobs {
		neverRan := len(job.Attempts) == 0 && job.ID != "" && job.Phase != string(uws.Completed)
		if !neverRan {
			seen.Observe(job)
		}
	}
	seen.Narrow()

	access := map[string]script.Access{}
	for p, f := range seen.Files {
		access[p] = f.Access
	}
	return access
}
