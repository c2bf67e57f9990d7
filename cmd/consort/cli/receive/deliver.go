package receive

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"consort/shared/delivery"
	"consort/shared/script"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Outputs are the results of a job that has ended, with their stored paths. The Source of each file is a Source.
type Outputs struct {
	Job     *userapi.Job
	Files   []*delivery.File
	Folders []string

	IsIncomplete bool // the site has left out some files
}

// Report says what has happened to the outputs.
type Report struct {
	delivery.Report
	Withheld []Withheld

	// The remaining fields are for an array.
	Conflicts map[delivery.Conflict][]string // with paths of the delivery
	Displaced []string                       // the absolute paths at which the other versions were saved
	Lacking   []string                       // files of a store that no task has returned, and that are not here
}

// Deliver puts the outputs of a job into d.Dir. d has the job and the way to fetch its files; Deliver adds the rest.
// sweep is the name of a row's sweep, or "".
func (o *Origin) Deliver(ctx context.Context, d *delivery.Delivery, sweep string, out Outputs) (Report, error) {
	if err := o.checkPlace(d.Dir); err != nil {
		return Report{}, err
	}
	if sweep == "" {
		d.Edited = o.firstEdit(out)
	}
	if printed := o.cutStdout(d, &out); printed != nil {
		if err := o.takeStdout(ctx, d, printed); err != nil {
			return Report{}, err
		}
	}

	var held []Withheld
	d.Files, held = o.admit(ctx, d, out)
	if sweep != "" {
		d.Row = &delivery.Row{Sweep: sweep, IsIncomplete: out.IsIncomplete || slices.ContainsFunc(held, Withheld.IsLoss)}
	} else {
		d.Started = o.Started
	}
	if sweep == "" && (!o.OnlyAsked || o.OwesRemovals) {
		d.Removed = o.removedBy(out.Job, d.Dir)
	}
	o.OwesRemovals = d.Removed != nil && (out.IsIncomplete || slices.ContainsFunc(o.lacking(ctx, held), Withheld.IsLoss))
	if o.OwesRemovals { // what is missing can be the new name of a removed file
		d.Removed = nil
	}
	hasCompleted := out.Job.Phase == string(uws.Completed)
	d.Received = o.given(d, func(string) bool { return hasCompleted && !o.HasOtherFiles })
	return o.run(ctx, d, held, hasCompleted)
}

// firstEdit returns the earliest time of the sent files that were modified since the submission, or zero. The job's own
// outputs do not count, because an interrupted command may have delivered them.
func (o *Origin) firstEdit(out Outputs) (first time.Time) {
	isOutput := map[string]bool{}
	for _, f := range out.Files {
		isOutput[f.Path] = true
	}

	received := o.Record.LoadInputs(o.Step).Files
	for p, sum := range o.Sent {
		local := o.Local(p)
		info, err := os.Stat(local)
		if err != nil || sum == "" || isOutput[o.Stored(p)] {
			continue
		}
		modified := info.ModTime()
		isEdited := modified.After(o.Started) && modified.UnixNano() != received[local].Modified
		if isEdited && (first.IsZero() || modified.Before(first)) {
			first = modified
		}
	}
	return first
}

// admit returns the files of a job that may be delivered, with their paths below d.Dir, and those that may not. It adds
// the job's directories to d, and the paths that must stay.
func (o *Origin) admit(ctx context.Context, d *delivery.Delivery, out Outputs) (files []*delivery.File, held []Withheld) {
	units := delivery.UnitsOf(out.Files)
	isOutside := map[string]bool{} // the rest of such a unit must not replace a whole one
	for _, f := range out.Files {
		if unit := units.Of(f.Path); unit.Kind != delivery.Single {
			_, why := o.Target(d.Dir, f.Path)
			isOutside[unit.Path] = isOutside[unit.Path] || why == WhyOutside
		}
	}

	for _, f := range out.Files {
		if o.IsArray && f.Path == o.StoredValues() { // it is in the table
			continue
		}
		local, why := o.Target(d.Dir, f.Path)
		if why == WhyCode && o.isProduct(local, delivery.Hash(ctx, local)) {
			why = ""
		}
		if why == "" && isOutside[units.Of(f.Path).Path] {
			why = WhyOutside
		}
		written := o.WrittenPath(d.Dir, f.Path)
		if why != "" {
			held = append(held, Withheld{Local: local, Path: written, Why: why, sha256: f.SHA256, job: out.Job.ID})
		}

		admitted := *f
		admitted.Path = relative(d.Dir, local)
		if why != "" || o.OnlyAsked && !o.isAsked(written) {
			d.Others = append(d.Others, admitted.Path)
		} else {
			files = append(files, &admitted)
		}
	}

	for _, stored := range out.Folders {
		if local, why := o.Target(d.Dir, stored); why == "" && !script.IsFrame(o.Directory, stored) {
			d.Folders = append(d.Folders, relative(d.Dir, local))
		}
	}
	if d.Dir == o.Here && files != nil && !out.Job.ResultsAttempt().CollectsAll { // its datasets lack the untouched files
		d.Others = slices.AppendSeq(d.Others, maps.Keys(o.Sent))
	}
	return files, held
}

// relative returns a path of a delivery into dir. Both arguments are absolute.
func relative(dir, local string) string {
	p, _ := filepath.Rel(dir, local)
	return filepath.ToSlash(p)
}

// run adds to a delivery what this machine knows, runs it, and records the outputs.
func (o *Origin) run(ctx context.Context, d *delivery.Delivery, held []Withheld, hasCompleted bool) (Report, error) {
	d.Remembered = o.rememberedHash
	d.IsInProject = d.Dir == o.Here
	d.IsOfEarlierJob = o.isOfEarlierJob
	for _, p := range o.LeftOut {
		if _, isExtra := o.Sent[p]; d.IsInProject && !isExtra {
			d.LeftOut = append(d.LeftOut, p)
		}
	}

	delivered, err := d.Run(ctx)
	report := Report{Report: delivered, Withheld: o.lacking(ctx, held)}
	if o.IsArray || o.OnlyNamed && d.IsInProject { // the other files belong to the other tasks or steps
		delete(report.Paths, delivery.Leftover)
	}

	noting.Lock()
	defer noting.Unlock()
	o.noteRest(d, report, hasCompleted)
	o.noteOutputs(d, delivered, err == nil)
	return report, err
}

// isOfEarlierJob reports whether a job has delivered a file, or a file in a directory.
func (o *Origin) isOfEarlierJob(local string) bool {
	noting.Lock()
	defer noting.Unlock()
	return o.Record.HasOutputsAt(delivery.WithoutLinks(local))
}

// IsDeletedOutput reports whether an earlier job has delivered a path that is gone.
func (o *Origin) IsDeletedOutput(p string) bool {
	made, _ := o.Record.At(delivery.WithoutLinks(o.Local(p)))
	return made.SHA256 != "" && delivery.IsGone(o.Local(p))
}

// HasDelivered reports whether this job has delivered a path.
func (o *Origin) HasDelivered(p string) bool {
	_, isOutput := o.Step.Outputs[delivery.WithoutLinks(o.Local(p))]
	return isOutput
}

// given implements delivery.Delivery.Received.
// hasCompletedWith reports whether the job has completed, and has really received a file of Sent.
func (o *Origin) given(d *delivery.Delivery, hasCompletedWith func(p string) bool) func(string) delivery.Given {
	isRemoved := map[string]bool{}
	for _, p := range d.Removed {
		isRemoved[p] = true
	}
	earlier := map[string][]string{}
	for _, task := range o.Tasks {
		for local, sum := range task.Files {
			earlier[local] = append(earlier[local], sum)
		}
	}

	return func(p string) delivery.Given {
		local := filepath.Join(d.Dir, p)
		given := delivery.Given{Earlier: earlier[local]}
		sum, wasSent := o.Sent[p]
		if !wasSent || d.Dir != o.Here { // in another directory, an output does not take the place of the job's file
			return given
		}

		given.SHA256 = sum
		given.IsDir = sum == ""
		given.IsRemovable = isRemoved[p] && o.mayRemove(p)
		if o.isProduct(local, sum) {
			given.IsRoutine = o.Products.Files[delivery.WithoutLinks(local)].IsWritten && hasCompletedWith(p)
		}
		return given
	}
}
