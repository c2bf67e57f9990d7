package job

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

// Fetch fetches a content from the coordinators, unless the site's cache has it.
func (j *Job) Fetch(ctx context.Context, sha256 string, size int64) error {
	meter := transfer.MeterOf(ctx)
	unwatch := meter.Watch(func() int64 { return j.Cache.Fetched(sha256) })
	err := j.Cache.Get(ctx, sha256, size, func(ctx context.Context, w io.Writer, offset int64) error {
		return j.Client.ContentInRanges(ctx, j.Ref(), sha256, w, offset, size)
	})
	if errors.Is(err, staging.ErrMismatch) {
		err = j.Cache.Get(ctx, sha256, size, func(ctx context.Context, w io.Writer, offset int64) error {
			return j.Client.Content(ctx, j.Ref(), sha256, w, offset)
		})
	}
	if unwatch(); err == nil {
		meter.Add(size)
	}

	var refused *client.Error
	if errors.As(err, &refused) && IsRefusal(err) {
		return Failf(definition.ClassTransfer, "the coordinators refused to send the file with the SHA-256 %s: %s",
			sha256, cmp.Or(refused.Message, refused.Error()))
	}
	return err
}

// Prefetch brings the small ones among files into the cache, if they are too many to ask for each of them at once.
// Whatever fails here, Fetch tries again and reports.
func (j *Job) Prefetch(ctx context.Context, files []siteapi.File) {
	if len(files) <= ParallelFetches {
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
	_ = j.Cache.FetchMissing(ctx, small, func(missing []string) error {
		return j.Client.Contents(ctx, j.Ref(), missing, func(f client.Content) error {
			fetched.Add(f.Size)
			return j.Cache.Put(f.Data)
		})
	})
}
