package status

import (
	"slices"

	"consort/cmd/consort/cli/history"
)

// Rule 4: the user's word ends a doubt. --accept is for the present content, and --ignore is for good.

// judgeAll fills Project.causes and Project.passages.
func (p *Project) judgeAll() {
	if p.passages == nil && len(p.causes) == 0 {
		p.entries()
	}
}

// Accept returns the dismissals for all present doubts about the files at or below a path without links, or about the
// outputs of a job or a sweep with that name. isKnown is false if no job has to do with any such file.
func (p *Project) Accept(name, path string) (found history.Dismissals, isKnown bool) {
	p.judgeAll()
	isOutput := map[string]bool{}
	for _, t := range p.tasks {
		if t.hasName(name) {
			isKnown = true
			for _, file := range t.files {
				isOutput[file] = true
			}
		}
	}
	isMeant := func(file string) bool { return isOutput[file] || file != "" && history.IsWithin(file, path) }

	found = history.Dismissals{}
	for _, c := range p.causes {
		if isMeant(c.path) {
			found.Add(c.path, p.idOf(c))
		}
	}
	for _, passed := range p.passages {
		if !isMeant(passed.path) {
			continue
		}
		for _, c := range passed.causes {
			found.Add(passed.path, p.idOf(c))
		}
	}
	return found, isKnown || len(found) > 0 || p.hasToDoWith(isMeant)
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

// Ignore returns the dismissals for the kinds of doubt that a path without links has now. A directory stands for its new
// and missing files, or else for the files that it has from earlier runs. So it never hides an edit as a side effect.
func (p *Project) Ignore(path string) history.Dismissals {
	p.judgeAll()
	found := history.Dismissals{}
	for _, c := range p.causes {
		isDismissible := c.kind != retracted && c.path != ""
		isMeant := c.path == path || c.kind != history.Changed && history.IsWithin(c.path, path)
		if isDismissible && isMeant {
			found.Add(c.path, string(c.kind))
		}
	}
	if len(found) > 0 {
		return found
	}

	for _, passed := range p.passages {
		if passed.kind == history.Kept && history.IsWithin(passed.path, path) {
			found.Add(passed.path, string(history.Kept))
		}
	}
	if len(found) > 0 {
		return found
	}
	if slices.ContainsFunc(p.passages, func(passed passage) bool { return passed.path == path }) {
		found.Add(path, string(history.Stale))
	} else if f := p.fileAt(path); f.made.Step != nil || f.printers != nil {
		found.Add(path, string(history.Kept))
	}
	return found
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
