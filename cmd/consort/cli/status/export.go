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
	if maker == nil || p.changedSource(ctx, maker.done) == "" {
		return false
	}

	if maker.state == "" {
		for _, t := range p.tasks {
			p.judge(ctx, t)
		}
		p.propagate()
	}
	return maker.state == Outdated || maker.state == MaybeOutdated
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
func IsBuildFile(path string) bool { return slices.Contains(buildTypes, filepath.Ext(path)) }
