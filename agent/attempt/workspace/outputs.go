package workspace

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/jobfile"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// Matcher finds outputs in a working directory, as definition.MatchOutputs does.
type Matcher func(definition.WorkFolder, definition.Values) (_ []definition.Match, missing error)

// MatchOutputs finds the outputs in the working directory, and notes what cannot be delivered.
func (e *Ended) MatchOutputs(d *definition.Definition, match Matcher) (Collected, error) {
	var matches []definition.Match
	var missing error
	err := e.ReadWork(d, func(work definition.WorkFolder, values definition.Values) {
		matches, missing = match(work, values)
		e.noteDeliveredInputs(d, work, values, matches)
		e.checkLeftOut(work.FS, matches, missing)
	})
	if err != nil {
		return Collected{}, err
	}
	if errors.Is(missing, definition.ErrUnreadable) {
		return Collected{}, job.Failf(definition.ClassSiteTransient, "site %s: %v", e.Site, missing)
	}
	e.noteOutputs(matches)

	all := []job.Output{}
	for _, m := range matches {
		for _, f := range m.Files {
			line := siteapi.ManifestFile{Output: m.Output, Path: f.Path, Size: f.Size}
			if !filelist.IsFolder(f.Path) {
				line.ContentType = d.Output(m.Output).TypeOf(f.Path)
			}
			if !f.Modified.IsZero() {
				line.ModifiedNs = f.Modified.UnixNano()
			}
			all = append(all, job.Output{ManifestFile: line, Local: []byte(cmp.Or(f.Target, f.Name))})
		}
	}
	return Collected{Files: all, Missing: missing}, e.syncPassedOn(all)
}

// ReadWork calls read with the working directory and the values of the parameters.
func (o *OnDisk) ReadWork(d *definition.Definition, read func(definition.WorkFolder, definition.Values)) error {
	given, err := o.Values(d, o.Lease.Parameters, false)
	if err != nil {
		return err
	}

	root, err := o.Dir.OpenFolder(o.Work())
	switch {
	case errors.Is(err, jobfile.ErrIrregular):
		return job.Failf(definition.ClassDefinition, "the code replaced its working directory or made it unreadable")
	case errors.Is(err, fs.ErrNotExist):
		return job.Failf(definition.ClassLost, "the directory with the job's files is gone from site %s", o.Site)
	case err != nil:
		return job.PreparationFailure(err)
	}
	defer root.Close()

	work := definition.WorkFolder{
		FS: jobfile.FS(root), Paths: []string{o.Work()}, Endings: o.Endings,
		Inputs: inputs.Paths(o.Job, d, o.InputListSize), Placed: inputs.PathsByName(o.Job, d),
	}
	if real, err := filepath.EvalSymlinks(o.Work()); err == nil {
		work.Paths = append(work.Paths, real)
	}
	read(work, given.Values)
	return nil
}

// CheckOutputLimits returns a Failure if the outputs exceed a limit of the user, the definition or the site.
func (o *OnDisk) CheckOutputLimits(all []job.Output) error {
	var bytes int64
	count := 0
	for _, f := range all {
		if !filelist.IsFolder(f.Path) {
			bytes, count = bytes+f.Size, count+1
		}
	}

	files := definition.MaxOutputFiles
	if o.Lease.MaxFiles > 0 {
		files = min(files, o.Lease.MaxFiles)
	}

	if count > files {
		return job.Failf(definition.ClassQuota, "the job produced %d files; the limit is %d", count, files)
	}

	if most := o.Lease.MaxBytes; most > 0 && bytes > most {
		return job.Failf(definition.ClassQuota, "the job's outputs have %d bytes; the limit is %d", bytes, most)
	}

	if most := o.MaxOutput; most > 0 && bytes > most {
		return o.PolicyFailure(policy.TooLarge(o.Rule, bytes, most))
	}
	return nil
}

// Whole returns the outputs of a job that has succeeded, or a Failure if one is missing or a limit is exceeded.
func (o *OnDisk) Whole(c Collected) ([]job.Output, error) {
	if c.Missing != nil {
		return nil, job.Failf(definition.ClassDefinition, "%v", c.Missing)
	}
	if err := o.CheckOutputLimits(c.Files); err != nil {
		return nil, err
	}
	return c.Files, nil
}

// checkLeftOut sets LeftBehind if a path that is not delivered has content, unlike a link or a pipe.
func (e *Ended) checkLeftOut(work fs.FS, matches []definition.Match, missing error) {
	if errors.Is(missing, definition.ErrTooManyOutputs) {
		e.LeftBehind = true
	}
	for _, m := range matches {
		for _, l := range m.LeftOut {
			info, err := fs.Lstat(work, l.Path)
			if err != nil || info.IsDir() || info.Mode().IsRegular() {
				e.LeftBehind = true
				return
			}
		}
	}
}
