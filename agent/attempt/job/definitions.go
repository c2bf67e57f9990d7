package job

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/sharing"
	"consort/agent/staging"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// maxKeptBytes is the size of a definition's files up to which they are kept in memory.
const maxKeptBytes = 1 << 20

// ParallelFetches is how many files of an attempt are fetched at a time.
const ParallelFetches = 8

// maxKeptDefinitions is how many definitions are kept in memory.
const maxKeptDefinitions = 32

// Definitions fetches definitions, and keeps small ones in memory. The zero value is ready.
type Definitions struct {
	kept Memo[*definition.Bundle] // by digest

	// What was found in the files of definitions, so that it is not searched again for each job.
	Folders  Memo[script.Folder]    // by digest
	Signs    Memo[string]           // by digest; see package sharing
	Searched Memo[sharing.Findings] // by SHA-256
}

// HasLease reports whether the site knows more of the attempt than its job and epoch. The coordinators can cancel an
// attempt that the site has never received, or has already removed.
func (j *Job) HasLease() bool { return j.Lease.Definition.Digest != "" }

// Definition returns the job's definition. It computes the digest from the files, so that no other code can run under
// the name of an allowed one.
func (j *Job) Definition(ctx context.Context) (*definition.Bundle, error) {
	if !j.HasLease() {
		return nil, Failf(definition.ClassLost, "site %s has lost its record of the job", j.Site)
	}

	b, lease := j.Definitions, &j.Lease
	if found, isKept := b.kept.Lookup(lease.Definition.Digest); isKept {
		return found, nil
	}

	files, err := j.fetchFiles(ctx)
	if err != nil {
		return nil, err
	}
	bundle, err := definition.FromSources(files)
	if len(config.List(err)) > 0 {
		return nil, Failf(definition.ClassDefinition, "this site cannot read the definition: %v", err)
	}
	if err != nil {
		return nil, err
	}

	d := bundle.Definition
	version, _ := ids.SplitDraft(lease.Definition.Version)
	isNamed := d.Name == lease.Definition.Name && d.Version == version
	if d.IsPrivate() { // the coordinators count its versions
		isNamed = ids.ScriptName(lease.Owner, d.Name) == lease.Definition.Name
	}
	if bundle.Digest != lease.Definition.Digest || !isNamed {
		return nil, Failf(definition.ClassSiteConfig,
			"the coordinators sent the files of the definition %s %s with digest %s, but the job needs the "+
				"definition %s %s with digest %s",
			d.Name, d.Version, bundle.Digest, lease.Definition.Name, lease.Definition.Version, lease.Definition.Digest)
	}

	if isSmall(lease) {
		b.kept.Set(bundle.Digest, maxKeptDefinitions, bundle)
	}
	return bundle, nil
}

// fetchFiles fetches the files of a lease's definition into the cache. Those of a small definition are also in memory.
// The others are read from the cache, and compared with their SHA-256, whenever they are used.
func (j *Job) fetchFiles(ctx context.Context) (map[string]definition.File, error) {
	listed := j.Lease.Definition.Files
	files, isSmall := make([]definition.File, len(listed)), isSmall(&j.Lease)
	j.Prefetch(ctx, listed)
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(ParallelFetches)
	for i, f := range listed {
		fetch := func(ctx context.Context) error {
			if err := j.Fetch(ctx, f.SHA256, f.Size); err != nil {
				return fmt.Errorf("fetch %s of the definition: %w", f.Path, err)
			}
			return nil
		}
		files[i] = definition.File{Path: f.Path, SHA256: f.SHA256, Size: f.Size, Source: func(w io.Writer) error {
			if err := fetch(ctx); err != nil { // the cache may have evicted it
				return err
			}
			return j.Cache.Use(f.SHA256, func(src *os.File) error { return staging.CopyVerified(ctx, w, src, f.SHA256) })
		}}
		g.Go(func() error {
			err := fetch(gctx)
			if err == nil && isSmall {
				files[i].Data, err = files[i].Bytes()
				files[i].Source = nil
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}

	byPath := map[string]definition.File{}
	for _, f := range files {
		byPath[f.Path] = f
	}
	return byPath, nil
}

func isSmall(lease *siteapi.Lease) bool {
	var size int64
	for _, f := range lease.Definition.Files {
		size += f.Size
	}
	return size <= maxKeptBytes
}

// Memo remembers results that many attempts need. The zero value is ready.
type Memo[V any] struct {
	mu     sync.Mutex // is held during a computation, so that equal jobs wait for its result
	values map[string]V
}

// Get returns the value for a key. With more than limit values it starts again, which is simpler than finding the oldest.
func (m *Memo[V]) Get(key string, limit int, compute func() (V, error)) (V, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if value, found := m.values[key]; found {
		return value, nil
	}

	value, err := compute()
	if err == nil {
		m.store(key, limit, value)
	}
	return value, err
}

func (m *Memo[V]) Lookup(key string) (value V, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	value, found = m.values[key]
	return value, found
}

func (m *Memo[V]) Set(key string, limit int, value V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.store(key, limit, value)
}

func (m *Memo[V]) store(key string, limit int, value V) {
	if m.values == nil || len(m.values) >= limit {
		m.values = map[string]V{}
	}
	m.values[key] = value
}
