package status

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/shared/lazyregexp"
	"consort/shared/script"
)

// compare says how an input has changed. A deleted output of a run counts with the content that the run has delivered,
// because the state of that run says whether the file would be different today.
func (p *Project) compare(ctx context.Context, path string, in history.Input) history.Change {
	change := p.disk.CompareInput(ctx, path, in)
	if change == history.Edited && p.isSameProgram(ctx, path, in) {
		return history.Same
	}
	if change == history.Same && in.Dependencies != nil && p.hasForcedVersions(ctx, path, in) {
		return history.Edited
	}
	if change != history.Missing {
		return change
	}

	made, _ := p.record.At(p.withoutLinks(path))
	switch {
	case made.SHA256 == "" || made.Step.Kind != history.Run || p.byStep[made.Step] == nil:
		return history.Missing
	case p.isGivenUp(p.byStep[made.Step]):
		return history.Missing
	case in.Allows(history.Input{Content: made.Content}):
		return history.Same
	case made.Accepted.SHA256 != "" && made.Accepted.SHA256 == in.SHA256:
		return history.Same
	}
	return history.Edited
}

// hasForcedVersions reports whether a package that was added to a dependency list has changed the version of another one.
// Only a run with the new list can show that.
func (p *Project) hasForcedVersions(ctx context.Context, path string, in history.Input) bool {
	now := p.disk.Content(ctx, path).SHA256
	if now == in.SHA256 || now == in.Accepted.SHA256 {
		return false
	}
	for _, s := range slices.Backward(p.steps) {
		if later := p.record.LoadInputs(s).Files[path]; later.Dependencies != nil {
			return later.SHA256 != in.SHA256 && in.Dependencies.HasOtherVersions(later.Dependencies)
		}
	}
	return false
}

// findIntermediates finds the files that a task has certainly read. Deleting such an output outdates nothing.
func (p *Project) findIntermediates() {
	for _, t := range p.tasks {
		for _, in := range t.inputs {
			if in.maker != nil && in.Access == script.Read {
				p.isIntermediate[p.withoutLinks(in.path)] = true
			}
		}
		for _, path := range slices.Concat(t.buildFiles(), t.byProducts()) {
			p.isIntermediate[path] = true
		}
		if t.done == nil || !t.done.IsMake() {
			continue
		}
		for _, s := range t.steps { // the last run may have had nothing to do
			for path, in := range p.record.LoadInputs(s).Files {
				if in.Access == script.Read && !in.IsUpdated {
					p.isIntermediate[p.withoutLinks(path)] = true
				}
			}
		}
	}
	for _, t := range p.tasks {
		p.addSnapshots(t)
	}
}

// byProducts returns the outputs that the user does not need: by "consort status --ignore", or because they are
// logs or executed notebooks of a command with other results.
func (t *task) byProducts() (paths []string) {
	if t.done == nil || t.done.Inputs == nil {
		return nil
	}
	for _, path := range t.files {
		isReport := history.IsLog(path) || strings.HasSuffix(path, ".executed.ipynb")
		if isReport && len(t.files) > 1 || slices.Contains(t.done.Inputs.Ignored, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// addSnapshots treats a long series of numbered outputs as one: if any of its files is intermediate, all are.
func (p *Project) addSnapshots(t *task) {
	const mostSingleResults = 5
	series := map[string][]string{}
	for _, path := range t.files {
		pattern := seriesOf(path)
		series[pattern] = append(series[pattern], path)
	}

	for _, paths := range series {
		isRead := slices.ContainsFunc(paths, func(path string) bool { return p.isIntermediate[path] })
		if !isRead || len(paths) <= mostSingleResults {
			continue
		}
		for _, path := range paths {
			p.isIntermediate[path] = true
		}
	}
}

var (
	objectTypes = []string{".o", ".obj"}
	buildTypes  = []string{".o", ".obj", ".lo", ".mod", ".smod", ".d", ".gch", ".pch", ".a", ".la"}

	dependencyList = lazyregexp.New(`(?i)^(make(file)?)?\.?dep(s|ends?|endencies)?(\.mk)?$`) // as in Makedepend
)

// buildFiles returns what a compiler has written on the way to a program or a library. No site observes the reads of a
// job's own files, so their types must tell.
func (t *task) buildFiles() (paths []string) {
	var hasObject, hasProgram, hasLibrary bool
	for _, s := range t.steps {
		for path := range s.Outputs {
			ext := filepath.Ext(path)
			hasObject = hasObject || slices.Contains(objectTypes, ext)
			hasLibrary = hasLibrary || ext == ".a"
			if IsBuildFile(path) {
				paths = append(paths, path)
			} else {
				hasProgram = true
			}
		}
	}

	switch {
	case hasObject && hasProgram:
		return paths
	case hasObject && hasLibrary:
		return slices.DeleteFunc(paths, func(path string) bool { return filepath.Ext(path) == ".a" })
	}
	return nil
}

// shownFiles returns the outputs of a task, without the deleted intermediate files that nobody needs.
func (p *Project) shownFiles(t *task) []string {
	hasOthers := p.isOverlooking && slices.ContainsFunc(t.files, exists)
	if !t.state.IsSettled() && !hasOthers {
		return t.files
	}
	return slices.DeleteFunc(slices.Clone(t.files), func(path string) bool { return p.isIntermediate[path] && !exists(path) })
}

// Accept accepts the present content of the inputs at or below a path without links. It returns the steps to save, and
// whether any job has used a file there.
func (p *Project) Accept(ctx context.Context, disk *history.Disk, path string) (steps []*history.Step, isUsed bool) {
	isMeant := func(file string) bool {
		isWithin := history.IsWithin(file, path) || history.IsWithin(p.withoutLinks(file), path)
		isUsed = isUsed || isWithin
		return isWithin
	}

	for _, s := range p.record.Steps() {
		t := p.byStep[s]
		if t == nil || s.Kind != history.Run || !t.isActive && !history.IsWithin(s.Dir, p.top) {
			continue
		}
		if p.record.Accept(ctx, disk, s, isMeant) {
			steps = append(steps, s)
		}
	}
	return steps, isUsed
}
