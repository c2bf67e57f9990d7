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
	p := status.New(ctx, e.Record, history.NewDisk(e.Hashes), e.Project, e.Dir)
	names := set{}
	for _, t := range targets {
		id := cmp.Or(t.Job, strings.TrimPrefix(t.ID, definition.SweepScheme))
		if p.HasOldSource(t.Local, id) {
			names[t.Name] = true
		}
	}
	if len(names) > 0 && ctx.Err() == nil {
		e.Warnf(`Warning: out of date, because an input has changed: %s. For the details, run "consort status".`,
			project.Some(names.sorted()))
	}
}
