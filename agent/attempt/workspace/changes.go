package workspace

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"consort/agent/attempt/inputs"
	"consort/agent/attempt/job"
	"consort/agent/environment"
	"consort/agent/inplace"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// This file notices what has changed at the site while the job waited or ran.

// NoteChanges names the files of the site that have changed since their hashes were taken for the provenance.
func (e *Ended) NoteChanges(ctx context.Context) error {
	e.noteSiteFiles(ctx)
	var changed []string
	for _, l := range e.Linked {
		if !inputs.IsUnchanged(ctx, e.Job, l) {
			changed = append(changed, l.Input)
		}
	}
	imageErr := e.Image.CheckUnchanged(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	e.Notes.ListAs(siteapi.NoteDoubt,
		siteapi.DoubtNotePrefix+"the site's copies of these inputs changed while the job waited or ran, so the "+
			"data that the code read may not match the recorded SHA-256", slices.Compact(changed), "")
	if imageErr != nil {
		e.Logger.Warn("a job's container image has changed", "image", e.Image.Path, "error", imageErr)
		e.Notes.AddAs(siteapi.NoteDoubt, "the site's copy of the container image has changed, so the image that the "+
			"job used may not have been %s",
			e.Image.Digest)
	}
	return nil
}

// noteSiteFiles marks the paths of the site that have changed since.
func (e *Ended) noteSiteFiles(ctx context.Context) {
	all, changed := slices.Clone(e.Facts.SiteFiles), []string{}
	for i, before := range all {
		now, _ := inplace.Describe(ctx, e.Site, before.Path)
		if ctx.Err() != nil {
			return
		}
		if now.Stamp == before.Stamp {
			continue
		}
		if all[i].After = now.Stamp; before.Files > 0 {
			changed = append(changed, strconv.Quote(before.Path))
		}
	}
	e.Notes.List("these paths were changed while the job waited or ran, by the job or by another program", changed, "")
	e.Facts.SiteFiles = all
}

// CheckPackages looks whether the packages of an ended job have changed. Then its results get a note. A failure of the
// code becomes one of the site, so that another attempt gets a new installation.
func (e *Ended) CheckPackages(result error) error {
	failure, _ := errors.AsType[*job.Failure](result)
	mayBeCause := failure != nil && slices.Contains(
		[]definition.Class{definition.ClassDefinition, definition.ClassUser, definition.ClassSiteTransient}, failure.Class)
	if e.Packages == "" || !errors.Is(e.Environments.Check(e.Packages, mayBeCause), environment.ErrChanged) {
		return result
	}
	const changed = "some files in the code's packages were changed or deleted at the site, so the site will " +
		"reinstall the packages"
	if mayBeCause {
		return job.Failf(definition.ClassSiteTransient, "%s; the job failed with: %s", changed, failure.Message)
	}
	e.Notes.AddAs(siteapi.NoteDoubt, "%s", changed)
	return result
}
