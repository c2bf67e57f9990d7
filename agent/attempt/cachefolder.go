package attempt

import (
	"io/fs"
	"os"
	"path/filepath"

	"consort/agent/attempt/job"
	"consort/agent/policy"
	"consort/agent/software"
	"consort/agent/staging"
)

// provideCache replaces the site's cache folder in a Permission by the job's. It returns that folder if it is the
// owner's own. A code can run without a cache, so a problem is only noted.
func (a *Attempt) provideCache(site *job.Permission) (own string) {
	if site.Cache.Path == "" {
		return ""
	}
	path, err := a.openCache(site.Cache)
	if err != nil {
		a.Logger.Warn("cannot use the cache directory that the policy names", "folder", site.Cache.Path, "error", err)
		a.Notes.Add("site %s cannot use its cache directory, so the code runs with an empty cache", a.rt.Site)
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
func (a *Attempt) openCache(cache policy.Cache) (string, error) {
	home, err := a.Dir.OpenFolder(string(a.Dir))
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
	root, err := staging.OpenDataFolder(cache.Path, a.rt.Private)
	if err != nil {
		return "", err
	}
	defer root.Close()
	if cache.ReadOnly {
		return root.Name(), nil
	}

	// Without its folder, astropy leaves a link to the HOME of one job, and then never uses the cache.
	name := policy.OwnerFolder(a.Lease.Owner)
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
