package attempt

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/inplace"
	"consort/agent/journal"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file has the jobs that run in a directory of their owner; see definition.InPlace. The attempt's own working
// directory only holds the files of --with, the results of other jobs, and the returned values.

const valuesFile = "values.json"

// prepareInPlace returns the claim that the attempt needs before its submit, or nil. It touches nothing of the owner.
func (a *Attempt) prepareInPlace(d *definition.Definition, inputs map[string][]string) (*inplace.Start, error) {
	place := d.OwnSite().InPlace
	if place == nil {
		return nil, nil
	}
	if err := inplace.CheckDirectory(a.startDir(d)); err != nil {
		return nil, job.Failf(definition.ClassUser, "site %s: %v", a.rt.Site, err)
	}

	for _, paths := range inputs {
		for i := range paths {
			paths[i] = filepath.Join(a.work(), paths[i])
		}
	}
	a.dropReads("the job ran in place")

	// An earlier claim holds only along with the attempt's folder, whose files would show a start.
	_, err := os.Stat(a.Dir.OwnFile(jobdir.AttemptFile))
	if a.data.Start != nil && err == nil {
		return a.data.Start, nil
	}
	values := slices.DeleteFunc(slices.Clone(a.Lease.Parameters), func(p siteapi.Parameter) bool { return p.Secret })
	return inplace.NewStart(place, script.Request(d, values, nil), a.Ref()), nil
}

// claimPlace uses up the job's one-time number, and then puts the files of --with into its directory.
func (a *Attempt) claimPlace(ctx context.Context) error {
	if a.data.Start == nil {
		return nil
	}
	b, err := a.Definition(ctx)
	if err != nil {
		return err
	}

	place := b.Definition.OwnSite().InPlace
	err = a.rt.Numbers.Claim(place, *a.data.Start, a.mayStillRun)
	if errors.Is(err, inplace.ErrRefused) {
		return job.Failf(definition.ClassDefinition, "site %s: %v. Check the job's files before you repeat your "+
			"command; to rerun completed rows of a sweep, add --again", a.rt.Site, err)
	}
	if err != nil {
		return err
	}

	files, err := script.FolderOf(b)
	if err != nil || len(files) == 0 {
		return err
	}
	err = a.rt.Numbers.PutOnce(ctx, place, inplace.Edits{
		SHA256: a.editSums(b.Definition, files), Waiting: a.waitingInPlace,
		Put: func() error { return a.putEdits(ctx, b.Definition, files) },
	})
	if errors.Is(err, inplace.ErrConflict) {
		return job.Failf(definition.ClassUser, "%v", err)
	}
	return err
}

func (a *Attempt) mayStillRun(other siteapi.AttemptRef) bool {
	entry, isKnown := a.rt.Journal.Get(other.Job, other.Epoch)
	return isKnown && !slices.Contains([]journal.Stage{journal.Failed, journal.Committed, journal.Closed}, entry.Stage)
}

// noteCompleted must come before the end of a job is saved.
func (a *Attempt) noteCompleted(end batch.Record) error {
	if a.data.Start == nil || !end.Succeeded() {
		return nil
	}
	return a.rt.Numbers.Complete(*a.data.Start)
}

// freeNumber ends a recall.
func (a *Attempt) freeNumber() error {
	if a.data.Start == nil {
		return nil
	}
	return a.rt.Numbers.Free(*a.data.Start)
}

// collectValues copies the values that a job has written in place, unless it has used $CONSORT_VALUES.
func (a *Attempt) collectValues(d *definition.Definition) {
	const most = 16 << 20
	from := filepath.Join(a.startDir(d), valuesFile)
	to := filepath.Join(a.work(), valuesFile)
	_ = inplace.CheckDirectory(from) // shows a new file on NFS
	info, errValues := os.Stat(from)
	started, errStarted := os.Stat(a.Dir.MetaFile(batch.StartedFile))
	_, errOwn := os.Stat(to)

	switch {
	case errValues != nil || errStarted != nil || errOwn == nil:
	case !info.Mode().IsRegular() || info.ModTime().Before(started.ModTime()):
	case a.Lease.Row != "":
		a.Notes.Add("%s is not shown in the sweep's table, because all rows share that file; write the values to the "+
			"file $CONSORT_VALUES", from)
	case info.Size() > most || info.ModTime().After(a.facts().Ended.Add(writtenGap)):
		a.Notes.Add("the values in %s are not returned, because the file is too large or has changed since the job ended", from)
	default:
		if err := copyWithTime(from, to, info); err != nil {
			a.Notes.Add("%s is not returned: %v", from, err)
		}
	}
}

// spoolScript writes a job script that only the definition has, and puts its path into the command.
func (a *Attempt) spoolScript(b *definition.Bundle, argv []string) error {
	name := b.Definition.OwnSite().Spooled
	if name == "" {
		return nil
	}
	i := slices.Index(argv, name)
	if i < 0 || b.File(name) == nil {
		return job.Failf(definition.ClassDefinition, "the job script %s is missing from the definition", name)
	}

	text, err := b.File(name).Bytes()
	if err != nil {
		return err
	}
	argv[i] = a.Dir.OwnFile("script/" + filepath.Base(name))
	_ = a.Dir.Remove(argv[i]) // of an earlier preparation; the next line reports what matters
	if err := a.Dir.WriteNew(argv[i], text, 0o700); err != nil {
		return job.PreparationFailure(err)
	}
	return nil
}
