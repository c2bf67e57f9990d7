package attempt

import (
	"context"
	"errors"

	"consort/agent/staging"
	"consort/shared/definition"
)

// fetchLimits limits the download of an input by its URL.
type fetchLimits struct {
	staging.Rules
	declared bool // MaxBytes comes from the definition, not from the site's policy
}

func fetchLimitsOf(def *definition.Input, permission *Permission) fetchLimits {
	l := fetchLimits{Rules: staging.Rules{URLs: permission.URLs, MaxBytes: permission.MaxInput}}
	if most := int64(def.MaxSize); most > 0 && most <= l.MaxBytes {
		l.MaxBytes, l.declared = most, true
	}
	return l
}

// download fetches an input by its URL into the cache, and adds its hash, size and protocol to its transfer.
func (a *Attempt) download(ctx context.Context, in *input) error {
	limits := fetchLimitsOf(in.def, in.permission)
	got, err := a.rt.Cache.Download(ctx, a.rt.Downloader, in.URL, limits.Rules)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, staging.ErrDisk):
		return preparationFailure(err)
	case err != nil:
		return failf(downloadClass(err, limits), "input %s: %v", in.Name, err)
	}
	in.transfer.SHA256, in.transfer.Bytes, in.transfer.Protocol = got.SHA256, got.Size, got.Scheme
	return nil
}

// downloadClass returns the class of a failed download: the site's policy, the user's URL or the transfer.
func downloadClass(err error, limits fetchLimits) definition.Class {
	switch {
	case errors.Is(err, staging.ErrNotAllowed):
		return definition.ClassSiteConfig
	case errors.Is(err, staging.ErrTooLarge) && !limits.declared:
		return definition.ClassSiteConfig
	case errors.Is(err, staging.ErrTooLarge), errors.Is(err, staging.ErrNoFile):
		return definition.ClassUser
	}
	return definition.ClassTransfer
}
