package workspace

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch/program"
	"consort/agent/policy"
	"consort/agent/software"
	"consort/agent/staging"
	"consort/shared/definition"
)

// This file has what a code gets of its site: variables, a cache folder, and directories that it must not change.

// defaultVariables returns the table of variables in docs/reference/definition-toml.md, except those that the wrapper and the
// batch system set, and PYTHONHASHSEED. A variable with an empty value is not set.
func (o *OnDisk) defaultVariables(d *definition.Definition, cache string, hasSecrets bool) map[string]string {
	cores := strconv.Itoa(o.Lease.Resources.NodeCores()) // without a launcher, the code has all cores of its node
	if d.Run.Launcher != "" || d.Script != nil {         // a script starts its tasks itself
		cores = strconv.Itoa(max(1, o.Lease.Resources.Cores))
	}
	var threads, inputs, secrets string
	if d.Format >= 2 {
		threads, inputs = cores, o.Dir.MetaFile(jobdir.InputsFile)
	}
	if hasSecrets {
		secrets = o.Dir.MetaFile(jobdir.SecretsFile)
	}

	return map[string]string{
		"CONSORT_JOB_IRI":    o.Lease.IRI,
		"CONSORT_PARAMS":     o.Dir.MetaFile(jobdir.ParamsFile),
		"CONSORT_INPUTS":     inputs,
		"CONSORT_SECRETS":    secrets,
		"CONSORT_ERROR_FILE": o.Dir.MetaFile(jobdir.ErrorFile),
		"CONSORT_CORES":      cores,
		"CONSORT_MEMORY_MB":  strconv.FormatInt(o.Lease.Resources.MemoryBytes>>20, 10),

		"CONSORT_PROGRESS_FILE": o.Dir.MetaFile(jobdir.ProgressFile),

		"PATH":              policy.DefaultPath,
		"HOME":              o.Dir.Home(),
		"PWD":               o.Dir.Work(),
		"TMPDIR":            o.Dir.Tmp(), // the wrapper makes it short
		"XDG_CACHE_HOME":    cache,
		"USER":              accountName(),
		"LOGNAME":           accountName(),
		"SHELL":             "/bin/sh",
		"LANG":              "C.UTF-8",
		"LC_ALL":            "C.UTF-8",
		"TZ":                "UTC",
		"SOURCE_DATE_EPOCH": strconv.FormatInt(o.ForCode(d).Created.Unix(), 10),
		"PYTHONUNBUFFERED":  "1",

		// OpenBLAS, MKL and BLIS follow OMP_NUM_THREADS. Their own variables would defeat a code that changes it.
		"OMP_NUM_THREADS":     threads,
		"NUMEXPR_MAX_THREADS": threads,
		"NUMBA_NUM_THREADS":   threads,
		"JULIA_NUM_THREADS":   threads,
	}
}

// accountName returns the name of the account that runs the agent and its jobs.
var accountName = sync.OnceValue(func() string {
	if account, err := user.Current(); err == nil {
		return account.Username
	}
	name, _ := program.User() // a static program cannot ask LDAP
	return cmp.Or(name, strconv.Itoa(os.Getuid()))
})

// environment returns all environment variables of the code. Those of the site replace the defaults, and those of the
// definition replace both. Neither can have CONSORT_*, and users of a published code cannot set any.
func (o *OnDisk) environment(
	d *definition.Definition, given definition.ArgvContext, site *job.Permission, secrets bool,
) ([]string, error) {
	own, err := d.Environment(given)
	if err != nil {
		return nil, job.Failf(definition.ClassDefinition, "%v", err)
	}

	env := o.defaultVariables(d, site.Cache.Path, secrets)
	maps.DeleteFunc(env, func(_, value string) bool { return value == "" })
	maps.DeleteFunc(env, func(name, _ string) bool { // sbatch would set none of these
		return site.Setup.HasAccount() && (name == "LC_ALL" || name == "TZ" || name == "XDG_CACHE_HOME") ||
			site.Placement.AsWritten && (strings.HasSuffix(name, "_THREADS") || name == "CONSORT_CORES" || name == "CONSORT_MEMORY_MB")
	})
	maps.Copy(env, site.Variables)
	if job := o.ForCode(d); job.HadDefaultSeed {
		env[definition.HashSeedVariable] = job.HashSeed()
	}
	for _, v := range own {
		name, value, _ := strings.Cut(v, "=")
		if d.OwnSite().Name != "" { // the value of a row can be a path there
			value = o.WithHome(value)
		}
		env[name] = value
	}

	list := make([]string, 0, len(env))
	for _, name := range slices.Sorted(maps.Keys(env)) {
		list = append(list, name+"="+env[name])
	}
	return list, nil
}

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
	name := e.Permission.Access.CacheFolder(e.Lease.Owner)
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
	if !e.IsSandboxed() {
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

// IsSandboxed reports whether the job runs in the sandbox.
func (e *Empty) IsSandboxed() bool { return e.InSandbox(e.Permission.Sandbox) }

// HasOwnNetwork reports whether the job's sandbox can cut its network.
func (e *Empty) HasOwnNetwork() bool { return e.IsSandboxed() && e.CutsNetwork }

// findCaches returns batch.Spec.Caches. It creates the folder, because a sandbox cannot hide one that appears later.
func (e *Empty) findCaches(cache policy.Cache) string {
	if cache.Path == "" || cache.ReadOnly || !e.IsSandboxed() {
		return ""
	}
	_ = os.MkdirAll(cache.Path, 0o700) // otherwise no job has a cache there
	root, err := staging.OpenDataFolder(cache.Path, e.Private)
	if err != nil {
		return ""
	}
	defer root.Close()
	return root.Name()
}

// IsIsolated returns batch.Spec.Isolate.
func (e *Empty) IsIsolated() bool {
	d := e.Bundle.Definition
	return d.NeedsIsolation() || d.WantsIsolation() && e.CutsNetwork
}
