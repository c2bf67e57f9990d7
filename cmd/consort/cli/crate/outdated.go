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

// reportOutdated names the targets that were made from an earlier version of a file of the project, or by a build that
// was interrupted by a failure.
func (e *Export) reportOutdated(ctx context.Context, targets []Target) {
	disk := history.NewDisk(e.Hashes)
	record := e.Record.WithoutUndone(ctx, disk, e.Project)
	p := status.New(record, e.Project, e.Dir)

	names := set{}
	unbuilt := set{}
	var results []status.Result
	for _, t := range targets {
		id := cmp.Or(t.Job, strings.TrimPrefix(t.ID, definition.SweepScheme))
		results = append(results, status.Result{Path: t.Local, ID: id})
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
	files, command, isAll := status.New(record, e.Project, e.Dir).FailedBuilds(results, e.Shell)
	e.isFailureExplained = isAll
	if files != "" {
		e.Warnf("Warning: readers cannot repeat the build, because make has kept these files from a failed run: %s. "+
			"Move away these files, and any old results that your programs would continue from or keep. Export again "+
			"after: %s",
			files, command)
	}
	if len(names) > 0 {
		e.Warnf(`Warning: out of date, because an input has changed: %s. For the details, run "consort status".`,
			project.Some(names.sorted()))
	}
}
