package crate

import (
	"cmp"
	"context"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/status"
	"consort/shared/definition"
)

// reportOutdated names the targets that were made from an earlier version of a file of the project.
func (e *Export) reportOutdated(ctx context.Context, targets []Target) {
	disk := history.NewDisk(e.Hashes)
	p := status.New(e.Record.WithoutUndone(ctx, disk, e.Project), e.Project, e.Dir)

	names := set{}
	unbuilt := set{}
	for _, t := range targets {
		id := cmp.Or(t.Job, strings.TrimPrefix(t.ID, definition.SweepScheme))
		if p.HasOldSource(ctx, disk, t.Local, id) {
			names[t.Name] = true
		}
		for _, warning := range p.UnbuiltEdits(ctx, disk, t.Local, id) {
			unbuilt[warning] = true
		}
	}
	if ctx.Err() != nil {
		return
	}

	for _, warning := range unbuilt.sorted() {
		e.Warnf("Warning: %s", warning)
	}
	if len(names) > 0 {
		e.Warnf(`Warning: out of date, because an input has changed: %s. For the details, run "consort status".`,
			project.Some(names.sorted()))
	}
}
