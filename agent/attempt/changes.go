package attempt

import (
	"context"
	"slices"

	"consort/shared/siteapi"
)

// noteChanges names the files of the site that have changed since their hashes were taken for the provenance.
func (a *Attempt) noteChanges(ctx context.Context) error {
	a.noteSiteFiles(ctx)
	var changed []string
	for _, l := range a.data.Linked {
		if !a.inputs.IsUnchanged(ctx, l) {
			changed = append(changed, l.Input)
		}
	}
	imageErr := a.data.Image.CheckUnchanged(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	a.Notes.ListAs(siteapi.NoteDoubt,
		siteapi.DoubtNotePrefix+"the site's copies of these inputs changed while the job waited or ran, so the "+
			"data that the code read may not match the recorded SHA-256", slices.Compact(changed), "")
	if imageErr != nil {
		a.Logger.Warn("a job's container image has changed", "image", a.data.Image.Path, "error", imageErr)
		a.Notes.AddAs(siteapi.NoteDoubt, "the site's copy of the container image has changed, so the image that the "+
			"job used may not have been %s",
			a.data.Image.Digest)
	}
	return nil
}
