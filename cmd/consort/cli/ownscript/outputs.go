package ownscript

import (
	"context"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/delivery"
	"consort/shared/script"
	"consort/shared/shellword"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Outputs are the results of a job that has ended, with their stored paths.
type Outputs struct {
	Job     *userapi.Job // its ID must be valid in a file name
	Files   []userapi.Member
	Folders []string
	// Download writes some of Files into a directory. names has their names there, by their positions in Files.
	Download func(dir string, names map[int]string) error
	Waiting  func() // see delivery.Delivery
}

// Withheld is a result that is not delivered unless the user asks for it.
type Withheld struct {
	Local string // where it would be
	Path  string // as the script has written it
	Why   string
}

// Deliver puts the outputs of a job into a directory. sweep is the name of a row's sweep, or "".
func (o *Origin) Deliver(ctx context.Context, dir, sweep string, out Outputs) (delivery.Report, []Withheld, error) {
	d := o.newDelivery(dir, out.Job)
	d.Waiting = out.Waiting
	row := &rowMarker{dir: dir, RowFolder: RowFolder{Sweep: sweep, Job: out.Job.ID, Files: map[string]string{}}}
	if sweep != "" {
		d.Row = row
	} else {
		d.Started = o.Started
	}

	var withheld []Withheld
	positions := map[*delivery.File]int{}
	for i, m := range out.Files {
		local, why := o.Target(dir, m.Path)
		written := script.ResultPath(o.Directory, m.Path)
		switch {
		case why != "":
			if sweep != "" || delivery.Hash(ctx, local) != m.SHA256 {
				withheld = append(withheld, Withheld{Local: local, Path: written, Why: why})
			}
		case !d.IsSupplement || o.isAsked(written):
			f := &delivery.File{Path: local, Size: m.Size, Modified: m.Modified, SHA256: func() string { return m.SHA256 }}
			d.Files = append(d.Files, f)
			positions[f] = i
			below, _ := filepath.Rel(dir, local) // both are absolute
			row.Files[below] = m.SHA256
		}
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
	report, err := d.Run(ctx)
	return report, withheld, err
}

func (o *Origin) newDelivery(dir string, job *userapi.Job) *delivery.Delivery {
	d := &delivery.Delivery{Job: job.ID, Dir: dir, RanToEnd: ranToEnd(job), IsSupplement: o.OnlyAsked}
	if n := len(job.Attempts); n > 0 {
		d.HasWholeDatasets = job.Attempts[n-1].CollectsAll
	}
	if dir == o.Here { // in another directory, an output does not take the place of the file that the job got
		d.Received = make(map[string]string, len(o.Sent))
		for p, sum := range o.Sent {
			d.Received[o.local(p)] = sum
		}
	}
	return d
}

// ranToEnd reports whether a script has completed in one go. One that fails may lack something at the site that it has
// here, and a further attempt may have begun with a half-written file.
func ranToEnd(job *userapi.Job) bool {
	hasFailed := func(a userapi.Attempt) bool { return a.Error != nil }
	return job.Phase == string(uws.Completed) && !slices.ContainsFunc(job.Attempts, hasFailed)
}

// FetchOptions returns the options of "consort run" that deliver these files.
func FetchOptions(all []Withheld) string {
	const mostPaths = 8
	var paths, patterns []string
	for _, w := range all {
		paths = append(paths, literal(w.Path))
		patterns = append(patterns, widerPattern(w.Path))
	}
	slices.Sort(paths)
	if paths = slices.Compact(paths); len(paths) <= mostPaths {
		patterns = paths
	}

	slices.Sort(patterns)
	var words []string
	for _, pattern := range slices.Compact(patterns) {
		words = append(words, "--fetch", pattern)
	}
	return shellword.Join(words)
}

// literal returns a pattern that matches a path. Windows has no backslash to escape with.
var literal = strings.NewReplacer("[", "[[]", "{", "[{]", "}", "[}]", "*", "[*]", `\`, "?").Replace

// widerPattern returns a pattern for a path and others like it: its top directory, or its extension.
func widerPattern(p string) string {
	names := strings.Split(p, "/")
	last := max(levelsUp(p), slices.IndexFunc(names, isHiddenOutput))
	if last < len(names)-1 {
		return literal(path.Join(names[:last+1]...))
	}
	if isHiddenOutput(p) {
		return path.Join(literal(path.Dir(p)), ".*")
	}
	return path.Join(literal(path.Dir(p)), "*"+literal(path.Ext(p)))
}
