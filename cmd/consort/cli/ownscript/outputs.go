package ownscript

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"consort/shared/delivery"
	"consort/shared/script"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Outputs are the results of a job that has ended, with their stored paths.
type Outputs struct {
	Job     *userapi.Job // its ID must be valid in a file name
	Files   []userapi.Member
	Results map[int]string // ID or ID/PATH at the server, by the positions in Files
	Folders []string
	Task    string     // the name of its row in an array
	Array   *ArrayRows // set with Task
	// Download writes some of Files into a directory. names has their names there, by their positions in Files.
	Download func(dir string, names map[int]string) error
	Waiting  func() // see delivery.Delivery
	Turns    string // likewise
}

// Deliver puts the outputs of a job into a directory. sweep is the name of a row's sweep, or "".
func (o *Origin) Deliver(ctx context.Context, dir, sweep string, out Outputs) (delivery.Report, []Withheld, error) {
	d := o.newDelivery(dir, out.Job)
	d.Waiting = out.Waiting
	d.Turns = out.Turns
	row := &rowMarker{dir: dir, RowFolder: RowFolder{Sweep: sweep, Job: out.Job.ID, Files: map[string]string{}}}
	if sweep != "" {
		d.Row = row
	} else {
		d.Started = o.Started
		d.Removed = o.removable(ctx, out.Job, dir)
	}

	var held []heldFile
	positions := map[*delivery.File]int{}
	results := map[*delivery.File]string{}
	for i, m := range out.Files {
		if o.IsArray && m.Path == o.StoredValues() { // it is in the table
			continue
		}
		local, why := o.Target(dir, m.Path)
		if why == whyCode && o.isProduct(ctx, local) {
			why = ""
		}
		if script.IsAbove(m.Path) && o.stored(o.Shown(local)) != m.Path {
			delete(d.Received, local) // ../scripts/a can be the file a here, but it was another one at the site
		}
		if ending(local) == ".ipynb" && !o.isProduct(ctx, local) {
			delete(d.Received, local) // it needs a backup, because people write into executed notebooks too
		}
		if why != "" {
			held = append(held, heldFile{Withheld{local, o.writtenPath(dir, m.Path), why}, m.SHA256})
		}
		if why != "" || o.OnlyAsked && !o.isAsked(o.writtenPath(dir, m.Path)) {
			d.Others = append(d.Others, local)
			continue
		}

		f := &delivery.File{Path: local, Size: m.Size, Modified: m.Modified, SHA256: func() string { return m.SHA256 }}
		d.Files = append(d.Files, f)
		positions[f] = i
		results[f] = out.Results[i]
		below, _ := filepath.Rel(dir, local) // both are absolute
		row.Files[below] = m.SHA256
	}
	for _, stored := range out.Folders {
		if local, why := o.Target(dir, stored); why == "" && !script.IsFrame(o.Directory, stored) {
			d.Folders = append(d.Folders, local)
		}
	}

	d.Fetch = func(staging string, files []*delivery.File) error {
		names := map[int]string{}
		for _, f := range files {
			names[positions[f]] = filepath.Base(f.Staged)
		}
		return out.Download(staging, names)
	}
	isFaithfulCopy := !o.HasLinkedDir && !o.LacksData
	d.RanToEnd = ranToEnd(out.Job) && !o.hasInput(held) && isFaithfulCopy
	if earlier := o.Tasks[out.Task].Files; len(earlier) > 0 { // they are no edits of the user, but need a backup
		d.RanToEnd = false
		received := map[string]string{}
		maps.Copy(received, d.Received)
		maps.Copy(received, earlier)
		d.Received = received
	}
	stores, err := o.storesOf(out, d)
	if err != nil {
		return nil, nil, err
	}
	stores.keepOtherTasks(d)

	report, err := d.Run(ctx)
	if o.IsArray && err == nil {
		stores.forgetSuperseded()
		o.noteTask(out.Task, d, stores)
	}
	o.noteProducts(d, report, out.Job.Phase == string(uws.Completed))
	o.noteOutputs(d, report, results, err == nil)
	o.noteOutdated(ctx, out.Job.ID, held)
	if o.IsArray || o.OnlyNamed && dir == o.Here { // the other files belong to the other tasks or steps
		delete(report, delivery.Leftover)
	}
	return report, o.lacking(ctx, held), err
}

func (o *Origin) newDelivery(dir string, job *userapi.Job) *delivery.Delivery {
	d := &delivery.Delivery{Job: job.ID, Dir: dir, LeftOut: map[string]bool{}, Remembered: o.rememberedHash}
	d.HasWholeDatasets = job.ResultsAttempt().CollectsAll
	if dir == o.Here { // in another directory, an output does not take the place of the file that the job got
		d.Received = make(map[string]string, len(o.Sent))
		for p, sum := range o.Sent {
			d.Received[o.local(p)] = sum
		}
		for _, p := range o.LeftOut {
			_, isExtra := o.Sent[p]
			d.LeftOut[o.local(p)] = !isExtra
		}
	}
	return d
}

// ranToEnd reports whether a script has completed in one go, without a warning. One that fails may lack something at
// the site that it has here, and a further attempt may have begun with a half-written file. A warning can mean that a
// background process was killed, or that the script's own backup was not delivered.
func ranToEnd(job *userapi.Job) bool {
	wasCut := func(a userapi.Attempt) bool { return a.Error != nil || a.Stopped != "" }
	isClean := !slices.ContainsFunc(job.Attempts, wasCut) && len(job.Warnings()) == 0
	return job.Phase == string(uws.Completed) && isClean
}
