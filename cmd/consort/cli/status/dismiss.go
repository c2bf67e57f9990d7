package status

import (
	"slices"
	"time"

	"consort/cmd/consort/cli/history"
)

// Rule 4: the user's word ends a doubt. --accept is for the present content, and --ignore is for good.

// judgeAll fills Project.causes and Project.passages.
func (p *Project) judgeAll() {
	if p.passages == nil && len(p.causes) == 0 {
		p.entries()
	}
}

// Accept returns the dismissals for the files at or below a path without links, or for the outputs of a job or a sweep
// with that name. isKnown is false if no job has to do with any such file.
//
// Accepting a doubted output says that its present bytes are right. That clears the jobs that have read these bytes, and
// not those that have read an older version. For any other file, it says that the difference is harmless.
func (p *Project) Accept(name, path string) (found history.Dismissals, isKnown bool) {
	p.judgeAll()
	isOfJob := map[string]bool{}
	for _, s := range p.steps {
		if name == "" || s.ID != name && s.Sweep != name {
			continue
		}
		isKnown = true
		for file := range s.Outputs {
			isOfJob[file] = isOfJob[file] || p.fileAt(file).made.Step == s
		}
	}
	isBelow := func(file string) bool { return file != "" && history.IsWithin(file, path) }

	found = history.Dismissals{}
	now := time.Now()
	accept := func(file string, c *cause) {
		found.Add(file, p.idOf(c))
		if c.isChange() {
			found.AddTime(c.path, now)
		}
	}
	isDoubted := map[string]bool{}
	for _, passed := range p.passages {
		if !passed.isOpen || !isOfJob[passed.path] && !isBelow(passed.path) {
			continue
		}
		f := p.fileAt(passed.path)
		isDoubted[passed.path] = !f.isEdited && (f.made.Step != nil || f.printers != nil)
		for _, c := range passed.causes {
			accept(passed.path, c)
		}
	}
	for _, c := range p.causes {
		if isBelow(c.path) && !isDoubted[c.path] && !isOfJob[c.path] && !p.isDismissed(c) {
			accept(c.path, c)
		}
	}
	return found, isKnown || len(found) > 0 || p.hasToDoWith(isBelow)
}

// hasToDoWith reports whether a job of the project has read or written a file that passes a test.
func (p *Project) hasToDoWith(isMeant func(path string) bool) bool {
	for _, t := range p.tasks {
		for _, s := range p.runsWithFiles(t) {
			if slices.ContainsFunc(p.inputsOf(s), func(in input) bool { return isMeant(in.path) }) {
				return true
			}
		}
		if slices.ContainsFunc(t.files, isMeant) {
			return true
		}
	}
	return slices.ContainsFunc(p.tables(), isMeant)
}

// Ignore returns the dismissals for one kind of doubt about the files at or below a path without links: the first of
// these that the path has. So a harmless meaning never brings a stronger one along.
//
//  1. files are new
//  2. outputs are deleted, or a job did not get some files
//  3. files have bytes from earlier runs
//  4. the user's own file, which must be named itself, has changed or is missing
func (p *Project) Ignore(path string) history.Dismissals {
	p.judgeAll()
	f := p.fileAt(path)
	absences := history.Dismissals{}
	edits := history.Dismissals{}
	newFiles := history.Dismissals{}
	hasOpenAbsence := false
	for _, c := range p.causes {
		switch {
		case c.kind == ofJob || c.kind == retracted || !history.IsWithin(c.path, path):
		case c.kind == history.NewData && !p.isDismissed(c):
			newFiles.Add(c.path, string(c.kind))
		case c.kind != history.Changed && c.kind != history.Lost:
			absences.Add(c.path, string(c.kind))
			hasOpenAbsence = hasOpenAbsence || !p.isDismissed(c)
		case c.path == path && f.made.Step == nil:
			edits.Add(path, string(c.kind))
		}
	}
	if len(newFiles) > 0 {
		return newFiles
	}
	if f.isMissing && f.made.Step != nil {
		absences.Add(path, string(history.Absent))
		return absences
	}

	old := history.Dismissals{}
	for _, passed := range p.passages {
		if passed.isOld && history.IsWithin(passed.path, path) {
			old.Add(passed.path, string(history.Kept))
		}
	}
	isOneFile := len(old[path])+len(edits) > 0
	switch {
	case hasOpenAbsence, len(absences) > 0 && !isOneFile:
		return absences
	case len(old) == 0 && (f.made.Step != nil || f.printers != nil): // a cache can be ignored before the first edit
		old.Add(path, string(history.Kept))
		return old
	case len(old) > 0:
		return old
	}
	return edits
}

// Steps returns all runs of the commands that have a job, a sweep's name, or files at or below a path without links.
func (p *Project) Steps(name, path string) (steps []*history.Step) {
	if name == "" {
		return nil
	}
	isMeant := func(file string) bool { return history.IsWithin(file, path) }
	for _, t := range p.tasks {
		if t.hasName(name) || slices.ContainsFunc(t.files, isMeant) {
			steps = append(steps, t.steps...)
		}
	}
	if steps == nil {
		return p.fileAt(path).printers
	}
	return steps
}

func (t *task) hasName(name string) bool {
	return name != "" && slices.ContainsFunc(t.steps, func(s *history.Step) bool { return s.ID == name || s.Sweep == name })
}
