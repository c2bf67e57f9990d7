package workspace

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"consort/agent/attempt/job"
	"consort/agent/policy"
	"consort/agent/software"
	"consort/agent/staging"
)

// This file has the directories of the site that a job may write to, or must not change.

// provideCache replaces the site's cache folder in a Permission by the job's. It returns that folder if it is the
// owner's own. A code can run without a cache, so a problem is only noted.
func (e *Empty) provideCache(site *job.Permission) (own string) {
	if site.Cache.Path == "" {
		return ""
	}
	path, err := e.openCache(site.Cache)
	if err != nil {
		e.Logger.Warn("cannot use the cache directory that the policy names", "folder", site.Cache.Path, "error", err)
		e.Notes.Add("site %s cannot use its cache directory, so the code runs with an empty cache", e.Site)
		site.Cache = policy.Cache{}
		return ""
	}

	site.Cache.Path = path
	if site.Cache.ReadOnly {
		return ""
	}
	return path
}

// openCache prepares the job's cache folder, and returns its path without links.
func (e *Empty) openCache(cache policy.Cache) (string, error) {
	home, err := e.Dir.OpenFolder(string(e.Dir))
	if err != nil {
		return "", err
	}
	defer home.Close()
	if err := home.MkdirAll(software.CacheMount, 0o700); err != nil {
		return "", err
	}

	if !cache.ReadOnly {
		if err := os.MkdirAll(cache.Path, 0o700); err != nil {
			return "", err
		}
	}
	root, err := staging.OpenDataFolder(cache.Path, e.Private)
	if err != nil {
		return "", err
	}
	defer root.Close()
	if cache.ReadOnly {
		return root.Name(), nil
	}

	// Without its folder, astropy leaves a link to the HOME of one job, and then never uses the cache.
	name := policy.OwnerFolder(e.Lease.Owner)
	for _, dir := range []string{name, filepath.Join(name, "astropy")} {
		if info, err := root.Lstat(dir); err == nil && info.Mode()&fs.ModeSymlink != 0 {
			_ = root.Remove(dir) // another attempt may have been faster
		}
		if err := root.MkdirAll(dir, 0o700); err != nil && dir == name { // a code may have put a file inside
			return "", err
		}
	}
	return filepath.Join(root.Name(), name), nil
}

// ReadOnlyFolders returns the folders that a sandbox protects: the linked ones, and all others of the policy. A path
// of the policy that has links is returned too, so that no job can replace these links.
func (e *Empty) ReadOnlyFolders(linked []string) []string {
	if !e.Sandboxed {
		return linked
	}
	all := slices.Clone(linked)
	for _, path := range e.Permission.ReadOnly {
		if root, err := staging.OpenDataFolder(path, e.Private); err == nil {
			all = append(all, slices.Compact([]string{root.Name(), path})...)
			root.Close()
		}
	}
	return all
}

// IsIsolated returns batch.Spec.Isolate.
func (e *Empty) IsIsolated() bool {
	d := e.Bundle.Definition
	return d.NeedsIsolation() || d.WantsIsolation() && e.Isolates
}
