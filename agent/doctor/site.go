package doctor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"consort/agent"
	"consort/agent/jobfile"
	"consort/agent/policy"
	"consort/agent/staging"
	"consort/shared/config"
)

const (
	minFreeBytes = 5 << 30   // below this, a few large results fill the disk
	minFreeFiles = 10_000    // inodes
	quotaTest    = 256 << 20 // bytes that are reserved for a moment, to find a quota that is used up
)

// temporarySite returns a configuration for the checks before the enrolment, and a function that removes its files.
func temporarySite(configFile string) (agent.Config, func(), error) {
	dir, err := os.MkdirTemp(filepath.Dir(configFile), ".doctor-")
	if err != nil {
		return agent.Config{}, nil, fmt.Errorf("make a folder for the checks: %w", err)
	}
	dir, err = filepath.Abs(dir)
	if err != nil {
		return agent.Config{}, nil, err
	}
	at := func(name string) string { return filepath.Join(dir, name) }
	site := agent.Config{State: at("state"), Work: at("work"), KeyFile: at("agent.key"), Policy: at("policy.toml")}
	site.Batch.System = agent.FindBatchSystem()
	return site, func() { os.RemoveAll(dir) }, nil
}

func checkPolicy(path string) Result {
	const check = "policy"
	p, err := policy.Load(path)
	switch {
	case err != nil:
		return problem(check, err.Error(), "correct the file; until then, the site accepts no jobs")
	case len(p.Ignored) > 0:
		return problem(check, p.Ignored.Error(), "correct or remove the table; the agent runs without it")
	case len(p.Warnings) > 0:
		return ok(check, fmt.Sprintf("%s, rules: %d; warning: %s", path, len(p.Allow), strings.Join(p.Warnings, "; ")))
	case len(p.Allow) == 0:
		return ok(check, "allows no job yet; to allow a code, run: consort-agent allow NAME")
	}
	return ok(check, fmt.Sprintf("%s, rules: %d", path, len(p.Allow)))
}

// checkDisks checks the folders of the agent that exist, or will be created.
func checkDisks(site agent.Config) []Result {
	var all []Result
	if !site.IsPersonal() { // its state is small, and all login nodes must see it
		all = append(all, checkState(site.State))
	}
	if site.Work != "" {
		all = append(all, checkDisk("work", site.Work, site.State))
		all = append(all, checkFileServer(site)...)
	}
	return all
}

// checkState checks the disk of the folder state, which should belong to this machine.
func checkState(dir string) Result {
	r := checkDisk("state", dir, dir)
	if kind := agent.NetworkFileSystem(dir); r.OK && kind != "" {
		return problem(r.Check, fmt.Sprintf("%s is on %s, so the agent depends on the file server", dir, kind),
			"stop the agent, move the directory to a local disk, and set state in agent.toml to the new path")
	}
	return r
}

// checkDisk counts the input cache in the folder state as free space, as the agent does.
func checkDisk(name, dir, state string) Result {
	check := "disk of " + name
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return problem(check, err.Error(), "make the directory writable for this account, or set "+name+
			" in agent.toml")
	}
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return problem(check, fmt.Sprintf("%s: %v", dir, err), "mount the file system")
	}

	free := int64(disk.Bavail) * disk.Bsize
	cached, cachedFiles := staging.CachedOnDisk(filepath.Join(state, "cache"), dir)
	freeFiles := disk.Ffree + uint64(cachedFiles)
	detail := fmt.Sprintf("%s has %v free", dir, roundSize(free+cached))
	if roundSize(cached) > 0 {
		detail += fmt.Sprintf(", including %v of input cache that the agent deletes when it needs the space", roundSize(cached))
	}
	more := "free some space, or set " + name + " in agent.toml to a directory on another disk"
	switch err := jobfile.TryAllocate(dir, min(quotaTest, free/2)); {
	case free+cached < minFreeBytes:
		return problem(check, detail, more)
	case disk.Files > 0 && freeFiles < minFreeFiles:
		return problem(check, fmt.Sprintf("%s has free inodes for only %d more files", dir, freeFiles), more)
	case errors.Is(err, unix.EDQUOT):
		return problem(check, detail+", but the quota of this account is used up", more+", or ask for a larger quota")
	case err != nil:
		return problem(check, fmt.Sprintf("cannot write to %s: %v", dir, err), more)
	}
	return ok(check, detail)
}

// roundSize rounds down to GiB, or to MiB if it is less.
func roundSize(bytes int64) config.Size {
	if bytes < 1<<30 {
		return config.Size(bytes &^ (1<<20 - 1))
	}
	return config.Size(bytes &^ (1<<30 - 1))
}
