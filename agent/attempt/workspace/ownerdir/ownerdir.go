// Package ownerdir is the workspace of a script that runs in place, in a directory of its owner; see definition.InPlace.
// The attempt's own working directory only holds the files of --with, the results of other jobs, and the returned
// values. Nothing of the owner is touched before Claim.
package ownerdir

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/workspace"
	"consort/agent/attempt/workspace/project"
	"consort/agent/batch"
	"consort/agent/inplace"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/siteapi"
)

const valuesFile = "values.json"

// Workspace implements workspace.Workspace.
type Workspace struct {
	project.Script
	number string // the one-time number, for a job that ends in its preparation
}

func New(stager *inputs.Stager, attempts workspace.Attempts) *Workspace {
	return &Workspace{Script: project.NewScript(stager, attempts)}
}

func (w *Workspace) startDir(d *definition.Definition) string {
	return w.WithHome(d.OwnSite().InPlace.Directory)
}

func (w *Workspace) Prepare(ctx context.Context, b *definition.Bundle, site *job.Permission) (*workspace.Ready, error) {
	d := b.Definition
	place, dir := d.OwnSite().InPlace, w.startDir(d)
	w.number = place.Number
	// This comes first. If the job has already run, any other failure would tell its user that it did not start.
	start := w.chooseClaim(d)
	if err := w.Numbers.Check(place, *start); err != nil {
		return nil, w.explainRefusal(err)
	}
	if _, err := w.PreviousPart(d); err != nil { // such a job has no parts
		return nil, err
	}
	filled, err := w.Fill(ctx, b, site, "the directory "+dir+", whose files were not observed")
	if err != nil {
		return nil, err
	}
	if err := inplace.CheckDirectory(dir); err != nil {
		return nil, job.Failf(definition.ClassUser, "site %s: %v", w.Site, err)
	}
	for _, paths := range filled.Given.Inputs {
		for i := range paths {
			paths[i] = filepath.Join(filled.Work(), paths[i])
		}
	}

	described, err := w.Describe(filled, dir)
	if err != nil {
		return nil, err
	}
	described.StartDir, described.SubmitDir = dir, w.WithHome(cmp.Or(place.SubmitDir, place.Directory))
	described.Env = append(described.Env, "CONSORT_VALUES="+filepath.Join(described.Work(), valuesFile))
	described.Facts.Files = new(siteapi.AttemptFiles) // the attempt's directory has nothing to keep
	described.Start = start
	return project.StartAfresh(described)
}

// chooseClaim returns the claim that the attempt needs before its submit. An earlier claim holds only along with the
// attempt's directory, whose files would show a start.
func (w *Workspace) chooseClaim(d *definition.Definition) *inplace.Start {
	earlier := w.Attempts.PreparedOf(w.Ref()).Start
	if _, err := os.Stat(w.Dir.OwnFile(jobdir.AttemptFile)); earlier != nil && err == nil {
		return earlier
	}
	values := slices.DeleteFunc(slices.Clone(w.Lease.Parameters), func(p siteapi.Parameter) bool { return p.Secret })
	return inplace.NewStart(d.OwnSite().InPlace, script.Request(d, values, nil), w.Ref())
}

// Claim uses up the job's one-time number, and then puts the files of --with into its directory.
func (w *Workspace) Claim(ctx context.Context, p workspace.Prepared) error {
	b, err := w.Definition(ctx)
	if err != nil {
		return err
	}

	place := b.Definition.OwnSite().InPlace
	if place == nil || p.Start == nil {
		return job.Failf(definition.ClassLost, "site %s has lost its record of the job", w.Site)
	}
	if err := w.Numbers.Claim(place, *p.Start, w.Attempts.MayStillRun); err != nil {
		return w.explainRefusal(err)
	}

	files, err := script.FolderOf(b)
	if err != nil || len(files) == 0 {
		return err
	}
	err = w.Numbers.PutOnce(ctx, place, inplace.Edits{
		SHA256:  w.editSums(b.Definition, files),
		Waiting: w.waitingNumbers,
		Put:     func() error { return w.putEdits(ctx, &workspace.OnDisk{Job: w.Job, Prepared: p}, b.Definition, files) },
	})
	if errors.Is(err, inplace.ErrConflict) {
		return job.Failf(definition.ClassUser, "%v", err)
	}
	return err
}

// explainRefusal turns inplace.ErrRefused into the failure of the job. After other errors, the step is repeated.
func (w *Workspace) explainRefusal(err error) error {
	if !errors.Is(err, inplace.ErrRefused) {
		return err
	}
	return job.Failf(definition.ClassDefinition, "site %s: %v. Check the job's files before you repeat your "+
		"command; to rerun completed rows of a sweep, add --again", w.Site, err)
}

func (w *Workspace) Unclaim(p workspace.Prepared) error {
	if p.Start == nil { // the job was not prepared
		return nil
	}
	return w.Numbers.Free(*p.Start)
}

func (w *Workspace) Complete(p workspace.Prepared) error {
	if p.Start == nil { // the record was lost
		return nil
	}
	return w.Numbers.Complete(*p.Start)
}

// End removes the environment of the owner's shell, unless a retry may need it.
func (w *Workspace) End(p workspace.Prepared) {
	number := w.number
	if p.Start != nil {
		number = p.Start.Number
	}
	if number == "" {
		return
	}
	if err := w.Shells.Release(number, w.Numbers.Completed(number)); err != nil {
		w.Logger.Warn("cannot delete the environment that consort sbatch has stored for the job", "error", err)
	}
}

func (w *Workspace) Written(context.Context, *definition.Bundle, *workspace.OnDisk) ([]workspace.WrittenFile, error) {
	return nil, workspace.ErrKeptAtSite
}

func (w *Workspace) Observe(_ context.Context, e *workspace.Ended) {
	if e.Start != nil { // otherwise it has failed in its preparation
		e.Unobserved = "the job ran in place"
	}
}

func (w *Workspace) Collect(ctx context.Context, b *definition.Bundle, e *workspace.Ended) (workspace.Collected, error) {
	d := b.Definition
	compared, err := project.Compare(ctx, b, e, func(log string) (*os.Root, error) {
		if !filepath.IsAbs(log) {
			log = w.startDir(d) + "/" + log
		}
		return os.OpenRoot(filepath.Dir(log))
	})
	if err != nil {
		return workspace.Collected{}, err
	}

	w.collectValues(e, d)
	w.noteChangedEdits(ctx, d, compared.Given)
	for _, f := range compared.Given { // the job's directory can have hard links to them
		compared.Unchanged = append(compared.Unchanged, f.Path)
	}
	return compared.Collect(ctx)
}

// collectValues copies the values that a job has written in place, unless it has used $CONSORT_VALUES.
func (w *Workspace) collectValues(e *workspace.Ended, d *definition.Definition) {
	const most = 16 << 20
	from := filepath.Join(w.startDir(d), valuesFile)
	to := filepath.Join(e.Work(), valuesFile)
	_ = inplace.CheckDirectory(from) // shows a new file on NFS
	info, errValues := os.Stat(from)
	started, errStarted := os.Stat(w.Dir.MetaFile(batch.StartedFile))
	_, errOwn := os.Stat(to)

	switch {
	case errValues != nil || errStarted != nil || errOwn == nil:
	case !info.Mode().IsRegular() || info.ModTime().Before(started.ModTime()):
	case w.Lease.Row != "":
		w.Notes.Add("%s is not shown in the sweep's table, because all rows share that file; write the values to the "+
			"file $CONSORT_VALUES", from)
	case info.Size() > most || info.ModTime().After(e.Facts.Ended.Add(workspace.WrittenGap)):
		w.Notes.Add("the values in %s are not returned, because the file is too large or has changed since the job ended", from)
	default:
		if err := project.CopyWithTime(from, to, info); err != nil {
			w.Notes.Add("%s is not returned: %v", from, err)
		}
	}
}

// editSums returns the SHA-256 of the files of --with, by their absolute paths.
func (w *Workspace) editSums(d *definition.Definition, files script.Folder) map[string]string {
	sums := map[string]string{}
	for _, f := range files {
		if !filelist.IsFolder(f.Path) {
			sums[delivery.WithoutLinks(filepath.Join(w.startDir(d), f.Path))] = f.SHA256
		}
	}
	return sums
}

func (w *Workspace) putEdits(ctx context.Context, on *workspace.OnDisk, d *definition.Definition, files script.Folder) error {
	modes, err := editModes(on, d.OwnSite().InPlace.Private)
	if err != nil {
		return job.PreparationFailure(err)
	}

	to := &inplace.Folder{Dir: filepath.Clean(w.startDir(d)), Job: w.Lease.Job, Modes: modes}
	backups, err := to.PutEdits(ctx, on.Work(), files, d.OwnSite().InPlace.Private)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return job.Failf(definition.ClassUser, "the job did not start, because a file given with --with cannot be "+
			"written: %v", err)
	}
	if _, err := os.Stat(backups); err == nil {
		w.Notes.Add("the files given with --with replaced existing files; the previous versions are in %s", backups)
	}
	return nil
}

// editModes keeps private what is private on the owner's machine. Other files get the umask of the login.
func editModes(on *workspace.OnDisk, private []string) (*inplace.Modes, error) {
	isPrivate := map[string]bool{}
	for _, p := range private {
		original := filepath.Join(on.Work(), p)
		info, err := os.Stat(original)
		if err == nil {
			err = os.Chmod(original, info.Mode()&0o700)
		}
		if err != nil {
			return nil, err
		}
		isPrivate[original] = true
	}

	modes := project.OutputModes(on, nil)
	if modes == nil {
		modes = &inplace.Modes{Umask: 0o077}
	}
	modes.IsOfJob = func(original string) bool { return isPrivate[original] }
	return modes, nil
}

// noteChangedEdits is called after the end of the job, whose record names the versions that were sent.
func (w *Workspace) noteChangedEdits(ctx context.Context, d *definition.Definition, files script.Folder) {
	sums := w.editSums(d, files)
	var changed []string
	for _, path := range slices.Sorted(maps.Keys(sums)) {
		if delivery.Hash(ctx, path) != sums[path] && ctx.Err() == nil {
			changed = append(changed, strconv.Quote(path))
		}
	}
	w.Notes.List("these files given with --with were changed at the site, so the job may not have read the versions "+
		"that you uploaded", changed, "")
}

// waitingNumbers returns inplace.Edits.Waiting.
func (w *Workspace) waitingNumbers() map[string]string {
	jobs := map[string]string{}
	for id, p := range w.Attempts.Waiting() {
		if p.Start != nil {
			jobs[p.Start.Number] = id
		}
	}
	return jobs
}
