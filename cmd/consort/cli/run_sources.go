package cli

import (
	"context"
	"errors"

	"consort/shared/userapi"
)

// storeSources tells the server where the files of the stored script come from.
func (r *scriptRun) storeSources(ctx context.Context) error {
	r.job.Sources = ""
	if r.account.InPlace != nil { // the project of this machine has no part in the job
		return nil
	}
	if err := r.record.Include(r.script.Places()...); err != nil {
		r.news.Notef("Warning: %v", err)
	}
	sources := r.script.Sources(ctx, r.record)
	r.prepareStep(ctx)

	stored, err := r.c.StoreSources(ctx, r.job.Definition, sources)
	if isLastingRefusal(err) {
		r.news.Warnf("Warning: the provenance will not record which commit and jobs the uploaded files come from: %v", err)
		return nil
	}
	if err != nil {
		return err
	}

	r.job.Sources = stored.ID
	for _, warning := range stored.Warnings {
		r.news.Warnf("Warning: %s", warning)
	}
	return nil
}

func isLastingRefusal(err error) bool {
	_, isRefused := errors.AsType[*userapi.Problem](err)
	return isRefused && !userapi.IsTemporary(err)
}
