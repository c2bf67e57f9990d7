package attempt

import (
	"context"
	"os"
	"slices"
	"syscall"

	"consort/shared/siteapi"
)

// linkedFile is an input that the code reads in a data folder of the site, by a link.
type linkedFile struct {
	Input  string `json:"input"`
	Path   string `json:"path"`
	SHA256 string `json:"sha256"` // as in the provenance
}

// noteChanges names the files of the site that have changed since their hashes were taken for the provenance.
func (a *Attempt) noteChanges(ctx context.Context) error {
	a.noteSiteFiles(ctx)
	var changed []string
	for _, l := range a.data.Linked {
		if !a.isUnchanged(ctx, l) {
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

// isUnchanged reads the file only if its size or its times have changed.
func (a *Attempt) isUnchanged(ctx context.Context, l linkedFile) bool {
	f, err := os.OpenFile(l.Path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return false
	}
	sha, _, err := a.rt.Cache.HashData(ctx, f)
	return err == nil && sha == l.SHA256
}
