package workspace

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/jobfile"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/returned"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// This file finds the outputs of a job, and tells the user which files are not delivered as they were written.

// Matcher finds outputs in a working directory, as definition.MatchOutputs does.
type Matcher func(definition.WorkFolder, definition.Values) (_ []definition.Match, missing error)

// MatchOutputs finds the outputs in the working directory, and notes what cannot be delivered.
func (e *Ended) MatchOutputs(d *definition.Definition, match Matcher) (Collected, error) {
	var matches []definition.Match
	var missing error
	err := e.ReadWork(d, func(work definition.WorkFolder, values definition.Values) {
		matches, missing = match(work, values)
		e.noteDeliveredInputs(d, work, values, matches)
		e.checkLeftOut(d, work.FS, matches, missing)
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

// RequireComplete takes the results of Collect. It returns a Failure if an output is missing or a limit is exceeded.
func (o *OnDisk) RequireComplete(c Collected, err error) ([]job.Output, error) {
	if err != nil {
		return nil, err
	}
	if c.Missing != nil {
		return nil, job.Failf(definition.ClassDefinition, "%v", c.Missing)
	}
	if err := o.CheckOutputLimits(c.Files); err != nil {
		return nil, err
	}
	return c.Files, nil
}

// checkLeftOut sets LeftBehind if a path that is not delivered has content, unlike a link or a pipe. The job fails if
// that path is a result, unless it is a hidden file of a script.
func (e *Ended) checkLeftOut(d *definition.Definition, work fs.FS, matches []definition.Match, missing error) {
	if errors.Is(missing, definition.ErrTooManyOutputs) {
		e.LeftBehind = true
	}
	for _, m := range matches {
		for _, l := range m.LeftOut {
			info, err := fs.Lstat(work, l.Path)
			if err == nil && !info.IsDir() && !info.Mode().IsRegular() {
				continue
			}
			e.LeftBehind = true
			isHidden := d.Script != nil && filelist.IsHiddenOutput(script.ResultPath(d.Script.Directory, l.Path))
			if l.IsLost() && !isHidden {
				e.Lacks("the output %.300q is not delivered, because %s", l.Path, l.Why)
			}
		}
	}
}

// CheckOutputs returns a Failure unless the user gets all that a successful code has produced.
func (e *Ended) CheckOutputs(d *definition.Definition, found Collected) error {
	if _, err := e.RequireComplete(found, nil); err != nil {
		return err
	}
	if e.Lack != nil {
		return e.Lack
	}
	return e.checkValues(d, found.Files)
}

// checkValues returns a Failure if a job's returned values cannot be read. Outside the rows of a sweep, the values.json
// of a script is an ordinary file, which may have any content.
func (e *Ended) checkValues(d *definition.Definition, all []job.Output) error {
	if d.Script != nil && (!e.Lease.IsRow || d.IsArray()) {
		return nil
	}
	var set returned.Set
	for _, f := range all {
		if o := d.Output(f.Output); o == nil || !o.Values {
			continue
		}
		if filelist.IsFolder(f.Path) {
			return job.Failf(definition.ClassDefinition, "the values of output %s cannot be read: it is a folder", f.Output)
		}

		file, _, err := e.Dir.Open(filepath.Join(e.Work(), f.LocalPath()))
		if err != nil {
			continue // the upload reports that
		}
		_ = set.Read(d, f.Output, file) // likewise
		file.Close()
		if set.Problem != nil {
			return job.Failf(definition.ClassDefinition, "%.500s", set.Problem)
		}
	}
	return nil
}

// noteOutputs names the paths that are not delivered, or under another name. If the notes have no room for all, the
// whole list is added to the code's standard error.
func (e *Ended) noteOutputs(matches []definition.Match) {
	const rest = "; the full list is at the end of the job's standard error"
	var topics []string
	things, seen := map[string][]string{}, map[[2]string]bool{}
	add := func(topic, thing string) {
		if things[topic] == nil {
			topics = append(topics, topic)
		}
		if !seen[[2]string{topic, thing}] {
			things[topic], seen[[2]string{topic, thing}] = append(things[topic], thing), true
		}
	}
	for _, m := range matches {
		for _, l := range m.LeftOut {
			add(siteapi.LeftOutNotePrefix+l.Why, strconv.Quote(l.Path))
		}
		for _, folder := range m.Hidden {
			add("the output pattern ** also matched files in hidden directories", strconv.Quote(folder))
		}
		for _, f := range m.Files {
			if f.Name != "" {
				add("renamed, with special characters escaped", fmt.Sprintf("%q as %q", f.Name, f.Path))
			}
		}
	}

	before, complete := len(e.Notes.All()), true
	for _, topic := range topics[:min(len(topics), job.MaxOutputNotes)] {
		complete = e.Notes.List(topic, things[topic], rest) && complete
	}
	if len(topics) > job.MaxOutputNotes {
		e.Notes.Add("more outputs were left out or renamed than these notes can list%s", rest)
		complete = false
	}
	if complete || len(e.Notes.All()) == before { // the step is repeated
		return
	}

	var list strings.Builder
	for _, topic := range topics {
		for _, thing := range things[topic] {
			fmt.Fprintf(&list, "\nconsort: %s: %s", topic, thing)
		}
	}
	if err := jobfile.Append(string(e.Dir), e.Dir.MetaFile(jobdir.Stderr), list.String()+"\n"); err != nil {
		e.Notes.Add("the list of omitted and renamed outputs could not be added to the job's standard error")
	}
}

// noteDeliveredInputs names the inputs in the working folder that an output delivers, although it does not name them.
// The code may have overwritten them by accident, or they may pass for its work.
func (e *Ended) noteDeliveredInputs(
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
	e.Notes.ListAs(siteapi.NoteInput,
		"inputs that have the same path as an output were delivered as results, and the code may have overwritten "+
			"them; rename them unless the code is meant to keep or edit them", delivered, "")
}
