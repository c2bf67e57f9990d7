package attempt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/sync/errgroup"

	"consort/agent/client"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// maxKeptBytes is the size of a definition's files up to which they are kept in memory.
const maxKeptBytes = 1 << 20

// parallelFetches is how many files of an attempt are fetched at a time.
const parallelFetches = 8

// maxKeptDefinitions is how many definitions are kept in memory.
const maxKeptDefinitions = 32

// Definitions fetches definitions, and keeps small ones in memory. The zero value is ready.
type Definitions struct {
	mu   sync.Mutex
	kept map[string]*definition.Bundle // by digest
}

// get returns the definition of a lease. It computes the digest from the files, so that no other code can run under
// the name of an allowed one.
func (b *Definitions) get(
	ctx context.Context, c *client.Client, cache *staging.Cache, lease *siteapi.Lease,
) (*definition.Bundle, error) {
	b.mu.Lock()
	found := b.kept[lease.Definition.Digest]
	b.mu.Unlock()
	if found != nil {
		return found, nil
	}

	ref := siteapi.AttemptRef{Job: lease.Job, Epoch: lease.Epoch}
	data := make([][]byte, len(lease.Definition.Files))
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelFetches)
	for i, f := range lease.Definition.Files {
		g.Go(func() error {
			err := fetchContent(gctx, c, cache, ref, f.SHA256, f.Size)
			if err != nil {
				return fmt.Errorf("fetch %s of the definition: %w", f.Path, err)
			}
			var content bytes.Buffer
			err = cache.Use(f.SHA256, func(src *os.File) error { return staging.CopyVerified(gctx, &content, src, f.SHA256) })
			data[i] = content.Bytes()
			return err
		})
	}

	if err := g.Wait(); err != nil {
		return nil, err
	}

	contents := map[string][]byte{}
	for i, f := range lease.Definition.Files {
		contents[f.Path] = data[i]
	}

	bundle, err := definition.FromFiles(contents)
	if err != nil {
		return nil, failf(definition.ClassDefinition, "this site cannot read the definition: %v", err)
	}

	d := bundle.Definition
	version, _ := ids.SplitDraft(lease.Definition.Version)
	if bundle.Digest != lease.Definition.Digest || d.Name != lease.Definition.Name || d.Version != version {
		return nil, failf(definition.ClassSiteConfig,
			"the coordinators sent the definition %s %s with digest %s, but the lease is for %s %s with digest %s",
			d.Name, d.Version, bundle.Digest, lease.Definition.Name, lease.Definition.Version, lease.Definition.Digest)
	}

	b.keep(bundle)
	return bundle, nil
}

func (b *Definitions) keep(bundle *definition.Bundle) {
	var size int64
	for _, f := range bundle.Files {
		size += f.Size
	}
	if size > maxKeptBytes {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.kept == nil || len(b.kept) >= maxKeptDefinitions { // starting again is simpler than finding the oldest
		b.kept = map[string]*definition.Bundle{}
	}
	b.kept[bundle.Digest] = bundle
}

// fetchContent fetches a content from the coordinators, unless the site's cache has it.
func fetchContent(
	ctx context.Context, c *client.Client, cache *staging.Cache, ref siteapi.AttemptRef, sha256 string, size int64,
) error {
	err := cache.Get(ctx, sha256, size, func(ctx context.Context, w io.Writer, offset int64) error {
		return c.Content(ctx, ref, sha256, w, offset)
	})
	var refused *client.Error
	if errors.As(err, &refused) && isRefusal(err) {
		return failf(definition.ClassTransfer, "the coordinators refused to send the content %s: %s",
			sha256, cmp.Or(refused.Message, refused.Error()))
	}
	return err
}
