package status

import (
	"context"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
)

// This file answers questions about single results, for those who export them.

// HasOldSource reports whether a source of a result has changed, so that a Report calls the result out of date or doubts
// it. The result is a path without links, or else the id of a job or sweep. The other files of the project are compared
// only if a source has changed.
func (p *Project) HasOldSource(ctx context.Context, disk *history.Disk, path, id string) bool {
	p.disk = disk
	i := slices.IndexFunc(p.tasks, func(t *task) bool {
		return t.done != nil && (slices.Contains(t.files, path) || path == "" && t.done.ID == id)
	})
	if i >= 0 && p.unbuiltEdits(ctx, p.tasks[i]) != nil {
		return true
	}
	if i < 0 || p.changedSource(ctx, p.tasks[i].done) == "" {
		return false
	}

	maker := p.tasks[i]
	if maker.state == "" {
		for _, t := range p.tasks {
			p.judge(ctx, t)
		}
		p.propagate()
	}
	return maker.state == Outdated || maker.state == MaybeOutdated
}

// IsBuildFile reports whether a name is that of a file which a compiler writes on the way to a program.
func IsBuildFile(path string) bool { return slices.Contains(buildTypes, filepath.Ext(path)) }
