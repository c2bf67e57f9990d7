package agent

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"consort/agent/batch"
	"consort/shared/atomicfile"
)

// Exposure is what a job can do with the agent's own files. The zero value is a protected site.
type Exposure struct {
	ReadsKey      bool `json:"readsKey"`
	ChangesPolicy bool `json:"changesPolicy"` // also through agent.toml or the program
}

// String describes the exposure without paths, because operators read it. It is empty for a protected site.
func (e Exposure) String() string { return e.describe("", "") }

func (e Exposure) describe(key, policy string) string {
	var access []string
	if e.ReadsKey {
		access = append(access, strings.TrimSpace("read the site's key "+key))
	}
	if e.ChangesPolicy {
		access = append(access, strings.TrimSpace("change the policy "+policy))
	}
	return strings.Join(access, " and ")
}

// trialRecord is what the last trial job of the doctor has found.
type trialRecord struct {
	Files    []string `json:"files"` // the record does not hold for files in other places
	Exposure Exposure `json:"exposure"`
}

func (c *Config) trialFile() string { return filepath.Join(c.State, "trial.json") }

func (c *Config) examinedFiles() []string {
	return append(c.TrustedFiles(), c.KeyFile, c.Policy, c.Batch.System)
}

// StoreExposure stores what a trial job could do. A running agent reports it, and takes the new file as a sign that the
// batch system may accept jobs again.
func (c *Config) StoreExposure(e Exposure) error {
	text, err := json.Marshal(trialRecord{c.examinedFiles(), e})
	if err != nil {
		return err
	}
	return atomicfile.Write(c.trialFile(), text, 0o600)
}

// ClusterExposure returns what jobs on compute nodes can do: as a trial job has found, or else as the file systems
// suggest.
func (c *Config) ClusterExposure() Exposure {
	var last trialRecord
	text, err := os.ReadFile(c.trialFile())
	if err == nil && json.Unmarshal(text, &last) == nil && slices.Equal(last.Files, c.examinedFiles()) {
		return last.Exposure
	}
	return c.exposureIf(func(path string) bool { return isShared(path, c.Work) })
}

// exposureCache has the result of exposure, which looks at many files.
type exposureCache struct {
	mu    sync.Mutex
	trial watchedFile
	value Exposure
}

// knownExposure returns what the jobs of some rules can do: as at the agent's start, or at the last trial job of the doctor.
func (a *Agent) knownExposure(rules []batch.Confinement) Exposure {
	if !a.hasJobsOutside(rules) {
		return Exposure{}
	}
	c := &a.exposed
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.trial.path == "" || c.trial.hasChanged() {
		c.trial.path = a.cfg.trialFile()
		c.trial.remember()
		c.value = a.exposure()
	}
	return c.value
}

// hasJobsOutside reports whether a rule runs jobs outside the sandbox. Without rules, it looks ahead to the first one.
func (a *Agent) hasJobsOutside(rules []batch.Confinement) bool {
	if len(rules) == 0 {
		return !a.rt.Sandboxed && !a.sandboxAt(batch.Placement{}).Works()
	}
	return slices.ContainsFunc(rules, func(c batch.Confinement) bool { return !a.rt.InSandbox(c) })
}

// warnOfExposure logs what jobs on compute nodes can do with the agent's files.
func (a *Agent) warnOfExposure() {
	rules := a.policy.summary().sandboxes
	if a.rt.IsLocal || len(rules) == 0 || !a.hasJobsOutside(rules) {
		return
	}
	if warning := sharedFilesWarning(a.cfg); warning != "" {
		a.logger.Warn(warning)
	}
}

// exposure returns what jobs outside the sandbox can do.
func (a *Agent) exposure() Exposure {
	switch {
	case a.cfg.IsPersonal(): // all its jobs are those of its owner
		return Exposure{}
	case a.cfg.Batch.System != systemLocal:
		return a.cfg.ClusterExposure()
	}
	return a.cfg.exposureIf(func(string) bool { return true })
}

// exposureIf returns what a job with the rights of this account can do with the agent's files that it sees.
func (c *Config) exposureIf(sees func(path string) bool) Exposure {
	return Exposure{
		ReadsKey: sees(c.KeyFile),
		ChangesPolicy: slices.ContainsFunc(append(c.TrustedFiles(), c.Policy), func(path string) bool {
			return sees(path) && CanReplace(path)
		}),
	}
}

// exposureWarning describes an exposure, and how to end it. It is empty for a protected site.
func (c *Config) exposureWarning(e Exposure) string {
	if e == (Exposure{}) || c.IsPersonal() {
		return ""
	}
	return "jobs run as this account and can " + e.describe(c.KeyFile, c.Policy) + "; " + c.ProtectionAdvice()
}

// sharedFilesWarning describes what jobs on compute nodes can do with the agent's files.
func sharedFilesWarning(cfg Config) string { return cfg.exposureWarning(cfg.ClusterExposure()) }

// CanReplace reports whether this account can change a file or replace it.
func CanReplace(path string) bool {
	path, err := filepath.Abs(path)
	if err != nil {
		return true
	}
	for ; ; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil {
			own := info.Sys().(*syscall.Stat_t).Uid == uint32(os.Getuid()) // the owner can make it writable
			if own || info.Mode()&fs.ModeSticky == 0 && isWritable(path) {
				return true
			}
		}
		if path == "/" {
			return false
		}
	}
}

func isWritable(path string) bool { return unix.Access(path, unix.W_OK) == nil }
