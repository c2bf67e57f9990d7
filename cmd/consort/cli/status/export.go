package status

import (
	"context"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
)

// This file answers questions about single results, for those who make or export them.

// HasOldSource reports whether a source of a result has changed, so that a Report calls the result out of date or doubts
// it. The result is a path without links, or else the id of a job or sweep. The other files of the project are compared
// only if a source has changed.
func (p *Project) HasOldSource(ctx context.Context, disk *history.Disk, path, id string) bool {
	p.disk = disk
	maker := p.taskOf(path, id)
	if maker == nil {
		return false
	}
	outputs := []string{path}
	if path == "" {
		outputs = maker.files
	}
	isChanged := func(output string) bool { return p.changedSourceOf(ctx, maker.done, output) != "" }
	if p.changedSource(ctx, maker.done) == "" && !slices.ContainsFunc(outputs, isChanged) {
		return false
	}

	if maker.state == "" {
		for _, t := range p.tasks {
			p.judge(ctx, t)
		}
		p.propagate()
	}
	hasOldLines := slices.ContainsFunc(outputs, func(output string) bool { return maker.withOldLines[output] != "" })
	if slices.Contains(maker.spared, path) {
		return false
	}
	return maker.state == Outdated || maker.state == MaybeOutdated || hasOldLines
}

// UnbuiltEdits returns the warnings of a Report about edits that make has ignored in the steps that lead to a result.
func (p *Project) UnbuiltEdits(ctx context.Context, disk *history.Disk, path, id string) []string {
	p.disk = disk
	maker := p.taskOf(path, id)
	if maker == nil {
		return nil
	}
	return p.unbuiltWarnings(ctx, inOrder([]*task{maker}))
}

// Result is a path without links, or else the id of a job or sweep.
type Result struct{ Path, ID string }

// FailedBuilds returns the files that make has kept from failed runs in the steps that lead to some results. The command
// builds them again, and repeats the later steps. isAll is false if other steps have failed too. Call it in place of all
// other methods.
func (p *Project) FailedBuilds(results []Result, shell Shell) (files, command string, isAll bool) {
	var makers []*task
	for _, r := range results {
		if t := p.taskOf(r.Path, r.ID); t != nil {
			makers = append(makers, t)
		}
	}

	var kept []string
	isAll = true
	for _, t := range inOrder(makers) {
		for _, path := range t.files {
			switch s := p.makerOf(path); {
			case s == nil || !s.HasFailed:
			case filepath.Ext(path) == ".mod" && !p.isReadByAny(path): // later runs have compiled its source again
			case s.IsMake():
				kept = append(kept, path)
				t.buildsAll = true
			default:
				isAll = false
			}
		}
		t.mustRun = t.buildsAll || slices.ContainsFunc(t.needs, func(n need) bool { return n.mustRun })
		t.mustForce = t.mustRun
	}
	if kept == nil {
		return "", "", false
	}
	return p.some(kept), shell.chain(p.commands(shell)), isAll
}

// isReadByAny reports whether any run has read an output.
func (p *Project) isReadByAny(path string) bool {
	made, _ := p.record.At(path)
	for s := range p.byStep {
		if p.record.LoadInputs(s).Files[path].Job == made.Job {
			return true
		}
	}
	return false
}

// taskOf returns the task that has made a result, or nil.
func (p *Project) taskOf(path, id string) *task {
	for _, t := range p.tasks {
		if t.done != nil && (slices.Contains(t.files, path) || path == "" && t.done.ID == id) {
			return t
		}
	}
	return nil
}

// IsBuildFile reports whether a name is that of a file which a compiler writes on the way to a program.
func IsBuildFile(path string) bool {
	return slices.Contains(buildTypes, filepath.Ext(path)) || dependencyList.MatchString(filepath.Base(path))
}
