package attempt

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync/atomic"

	"consort/agent/client"
	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// fetchContent fetches a content from the coordinators, unless the site's cache has it.
func fetchContent(
	ctx context.Context, c *client.Client, cache *staging.Cache, ref siteapi.AttemptRef, sha256 string, size int64,
) error {
	meter := transfer.MeterOf(ctx)
	unwatch := meter.Watch(func() int64 { return cache.Fetched(sha256) })
	err := cache.Get(ctx, sha256, size, func(ctx context.Context, w io.Writer, offset int64) error {
		return c.ContentInRanges(ctx, ref, sha256, w, offset, size)
	})
	if errors.Is(err, staging.ErrMismatch) {
		err = cache.Get(ctx, sha256, size, func(ctx context.Context, w io.Writer, offset int64) error {
			return c.Content(ctx, ref, sha256, w, offset)
		})
	}
	if unwatch(); err == nil {
		meter.Add(size)
	}

	var refused *client.Error
	if errors.As(err, &refused) && isRefusal(err) {
		return failf(definition.ClassTransfer, "the coordinators refused to send the file with the SHA-256 %s: %s",
			sha256, cmp.Or(refused.Message, refused.Error()))
	}
	return err
}

// prefetch brings the small ones among files into the cache, if they are too many to ask for each of them at once.
// Whatever fails here, fetchContent tries again and reports.
func prefetch(ctx context.Context, c *client.Client, cache *staging.Cache, ref siteapi.AttemptRef, files []siteapi.File) {
	if len(files) <= parallelFetches {
		return
	}
	var small []string
	for _, f := range files {
		if f.SHA256 != "" && f.Size <= siteapi.SmallContent {
			small = append(small, f.SHA256)
		}
	}

	var fetched atomic.Int64
	defer transfer.MeterOf(ctx).Watch(fetched.Load)()
	_ = cache.FetchMissing(ctx, small, func(missing []string) error {
		return c.Contents(ctx, ref, missing, func(f client.Content) error {
			fetched.Add(f.Size)
			return cache.Put(f.Data)
		})
	})
}

// prefetchInputs is prefetch for the inputs, and for the lists of those that are folders.
func (a *Attempt) prefetchInputs(ctx context.Context) {
	var files []siteapi.File
	for _, in := range a.lease.Inputs {
		if in.URL == "" && !a.rt.Stays.Has(in.SHA256) {
			files = append(files, siteapi.File{SHA256: in.SHA256, Size: cmp.Or(in.ListSize, in.Size)})
		}
	}
	prefetch(ctx, a.rt.Client, a.rt.Cache, a.Ref(), files)
}

// inputBytes returns the size of all inputs, or 0 if a URL makes it unknown.
func (a *Attempt) inputBytes() (total int64) {
	for _, in := range a.lease.Inputs {
		if in.URL != "" {
			return 0
		}
		total += in.Size + in.ListSize
	}
	return total
}
