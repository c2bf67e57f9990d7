package attempt

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/attempt/upload"
	"consort/agent/client"
	"consort/agent/jobfile"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// findOutputs returns the outputs of the job, or a Failure if a required one is missing or a limit is exceeded.
func (a *Attempt) findOutputs(ctx context.Context) ([]job.Output, error) {
	if a.foundOutputs != nil {
		return a.foundOutputs, nil
	}

	bundle, err := a.Definition(ctx)
	if err != nil {
		return nil, err
	}

	all, missing, err := a.matchWritten(ctx, bundle)
	if err != nil {
		return nil, err
	}

	if missing != nil {
		return nil, job.Failf(definition.ClassDefinition, "%v", missing)
	}

	if err := a.checkOutputLimits(all); err != nil {
		return nil, err
	}

	a.foundOutputs = all
	return all, nil
}

// matchOutputs finds the declared outputs in the working directory, and notes what cannot be delivered. missing
// describes what the definition requires and the directory does not have.
func (a *Attempt) matchOutputs(d *definition.Definition, unchanged ...string) (all []job.Output, missing, err error) {
	var matches []definition.Match
	err = a.readWork(d, func(work definition.WorkFolder, values definition.Values) {
		work.Unchanged = unchanged
		if d.Script != nil {
			work.CopiesLink = func(p string) bool { return isPartOfDataset(work.FS, p) }
		}
		matches, missing = d.MatchOutputs(work, values)
		for depth := 0; d.Script != nil && depth < filelist.MaxDepth && a.unlockOutputs(matches); depth++ {
			matches, missing = d.MatchOutputs(work, values)
		}
		a.noteDeliveredInputs(d, work, values, matches)
		a.noteLackingResults(d, values)
		a.checkLeftOut(work.FS, matches, missing)
	})
	if err != nil {
		return nil, nil, err
	}
	if errors.Is(missing, definition.ErrUnreadable) {
		return nil, nil, job.Failf(definition.ClassSiteTransient, "site %s: %v", a.rt.Site, missing)
	}
	a.noteOutputs(matches)

	all = []job.Output{}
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
	return all, missing, a.syncPassedOn(all)
}

// readWork calls read with the working directory and the values of the parameters.
func (a *Attempt) readWork(d *definition.Definition, read func(definition.WorkFolder, definition.Values)) error {
	given, err := a.Values(d, a.Lease.Parameters, false)
	if err != nil {
		return err
	}

	root, err := a.Dir.OpenFolder(a.work())
	switch {
	case errors.Is(err, jobfile.ErrIrregular):
		return job.Failf(definition.ClassDefinition, "the code replaced its working directory or made it unreadable")
	case errors.Is(err, fs.ErrNotExist):
		return job.Failf(definition.ClassLost, "the directory with the job's files is gone from site %s", a.rt.Site)
	case err != nil:
		return job.PreparationFailure(err)
	}
	defer root.Close()

	work := definition.WorkFolder{FS: jobfile.FS(root), Paths: []string{a.work()}, Placed: a.inputs.PathsByName(d)}
	a.mu.Lock()
	work.Endings = a.data.Endings
	listSize := a.data.InputListSize
	a.mu.Unlock()
	work.Inputs = a.inputs.Paths(d, listSize)
	if real, err := filepath.EvalSymlinks(a.work()); err == nil {
		work.Paths = append(work.Paths, real)
	}
	read(work, given.Values)
	return nil
}

// checkOutputLimits returns a Failure if the outputs exceed a limit of the user, the definition or the site.
func (a *Attempt) checkOutputLimits(all []job.Output) error {
	var bytes int64
	count := 0
	for _, o := range all {
		if !filelist.IsFolder(o.Path) {
			bytes, count = bytes+o.Size, count+1
		}
	}

	files := definition.MaxOutputFiles
	if a.Lease.MaxFiles > 0 {
		files = min(files, a.Lease.MaxFiles)
	}

	if count > files {
		return job.Failf(definition.ClassQuota, "the job produced %d files; the limit is %d", count, files)
	}

	if most := a.Lease.MaxBytes; most > 0 && bytes > most {
		return job.Failf(definition.ClassQuota, "the job's outputs have %d bytes; the limit is %d", bytes, most)
	}

	if rule, most := a.policyOutputLimit(); most > 0 && bytes > most {
		return a.PolicyFailure(policy.TooLarge(rule, bytes, most))
	}
	return nil
}

// policyOutputLimit returns which rule of the site's policy allowed the attempt, and the rule's limit for the bytes
// of all outputs. 0: no limit.
func (a *Attempt) policyOutputLimit() (rule int, most int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.Rule, a.data.MaxOutput
}

// maxIncompleteTries is how often the agent tries to send the outputs of a job that did not succeed.
const maxIncompleteTries = 8

// sendIncompleteOutputs sends the outputs that exist of a job that did not succeed. An error means that the caller
// tries again later. After maxIncompleteTries it returns an empty manifest, and the end of the attempt is reported
// without outputs.
func (a *Attempt) sendIncompleteOutputs(ctx context.Context) (upload.Manifest, error) {
	if a.end() == nil || a.incompleteTries >= maxIncompleteTries {
		return upload.Manifest{}, nil // the code never ran, or sending has failed too often
	}

	sent, err := a.trySendIncomplete(ctx)
	if err == nil || ctx.Err() != nil || client.IsStale(err) || errors.Is(err, errEndRequested) {
		return sent, err
	}

	a.incompleteTries++
	var failure *job.Failure
	if errors.As(err, &failure) || upload.IsLastingRefusal(err) || a.incompleteTries == maxIncompleteTries {
		a.Notes.Add("the outputs are not stored: %v", err)
		a.incompleteTries = maxIncompleteTries
		a.Logger.Warn("cannot upload the outputs of an unsuccessful job; reporting its end without them", "error", err)
		return upload.Manifest{}, nil
	}
	return upload.Manifest{}, err
}

func (a *Attempt) trySendIncomplete(ctx context.Context) (upload.Manifest, error) {
	bundle, err := a.Definition(ctx)
	if err != nil {
		return upload.Manifest{}, err
	}
	outputs, _, err := a.matchWritten(ctx, bundle)
	if err != nil {
		return upload.Manifest{}, err
	}
	if len(outputs) == 0 {
		return upload.Manifest{IsWhole: true}, nil
	}
	if err := a.checkOutputLimits(outputs); err != nil {
		return upload.Manifest{}, err
	}
	var files []job.Output
	if files, err = a.send(ctx, a.uploader.Send, outputs); err != nil || len(files) == 0 {
		return upload.Manifest{}, err
	}
	return a.sendManifest(ctx, files)
}

// noteDeliveredInputs names the inputs in the working folder that an output delivers, although it does not name them.
// The code may have overwritten them by accident, or they may pass for its work.
func (a *Attempt) noteDeliveredInputs(
	d *definition.Definition, work definition.WorkFolder, values definition.Values, matches []definition.Match,
) {
	isInput := map[string]bool{}
	for _, in := range d.Inputs {
		for _, p := range work.Placed[in.Name] {
			isInput[p] = in.InWorkFolder()
		}
	}
	var delivered []string
	for i, m := range matches {
		if o := &d.Outputs[i]; d.Input(o.NameFrom) != nil || d.ChosenName(o, values) != "" {
			continue
		}
		for _, f := range m.Files {
			if top, _, _ := strings.Cut(f.Path, "/"); isInput[f.Path] || isInput[top] {
				delivered = append(delivered, strconv.Quote(f.Path))
			}
		}
	}
	a.Notes.ListAs(siteapi.NoteInput,
		"inputs that have the same path as an output were delivered as results, and the code may have overwritten "+
			"them; rename them unless the code is meant to keep or edit them", delivered, "")
}
