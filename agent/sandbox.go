package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"consort/agent/batch/local"
)

// sandbox returns the sandbox that keeps jobs from the agent's own files, or nil if there is none. It logs what jobs
// can still read or change.
func (a *Agent) sandbox() *local.Sandbox {
	box, err := a.newSandbox()
	if err != nil {
		a.logger.Warn(noSandboxWarning(a.cfg), "reason", err)
		return nil
	}

	for _, file := range box.Exposed() {
		a.logger.Warn(fmt.Sprintf("running jobs can read %s when it is replaced, because jobs need access to its folder; "+
			"move it to a folder of its own", file))
	}
	a.rt.Sandboxed = true
	return box
}

func (a *Agent) newSandbox() (*local.Sandbox, error) {
	if a.cfg.Batch.Sandbox == SandboxNone {
		return nil, errors.New(`agent.toml has batch.sandbox = "none"`)
	}
	if err := os.MkdirAll(a.cfg.Work, 0o700); err != nil {
		return nil, fmt.Errorf("make the work folder: %w", err)
	}
	return local.NewSandbox(context.Background(), local.Protected{
		Secrets:  []string{a.cfg.KeyFile, a.cfg.Policy},
		ReadOnly: a.cfg.trustedFiles(),
		Folders:  append([]string{a.cfg.State, a.cfg.Work}, a.cfg.Hide...),
	})
}

// PrivatePaths returns the files and folders that must not become readable through a data folder.
func (c *Config) PrivatePaths() []string {
	all := append([]string{c.KeyFile, c.Policy, c.State, c.Work, "/proc", "/run/user", "/run/screen"}, c.Hide...)
	if home, err := os.UserHomeDir(); err == nil {
		all = append(all, filepath.Join(home, ".ssh"))
	}
	return slices.DeleteFunc(all, func(path string) bool { return path == "" })
}

// trustedFiles returns the files, other than the policy, that decide what the agent does. Whoever can change one
// controls the agent.
func (c *Config) trustedFiles() []string {
	program, _ := os.Executable() // Linux always knows it
	return slices.DeleteFunc([]string{program, c.File, c.CAFile}, func(path string) bool { return path == "" })
}

// noSandboxWarning describes what a job can do without a sandbox, and how to prevent it.
func noSandboxWarning(cfg Config) string {
	return "jobs run as this account and can " + describeAccess(cfg, func(string) bool { return true }) +
		`; install bubblewrap (bwrap), or see "What a code can do" in docs/agent.md`
}

// sharedFilesWarning describes what jobs on compute nodes can do with the agent's files. It is empty if the files are
// on a disk of this machine.
func sharedFilesWarning(cfg Config) string {
	access := describeAccess(cfg, func(path string) bool { return isShared(path, cfg.Work) })
	if access == "" {
		return ""
	}
	return "jobs run as this account and can " + access + ", because compute nodes mount the file system; " +
		`see "Protect the key and the policy" in docs/site-security.md`
}

// describeAccess returns what a job with the rights of this account can do with the agent's files that it sees.
func describeAccess(cfg Config, sees func(path string) bool) string {
	var access []string
	if sees(cfg.KeyFile) {
		access = append(access, "read the site's key "+cfg.KeyFile)
	}
	if slices.ContainsFunc(append(cfg.trustedFiles(), cfg.Policy), func(path string) bool {
		return sees(path) && canReplace(path)
	}) {
		access = append(access, "change the policy "+cfg.Policy)
	}
	return strings.Join(access, " and ")
}

// canReplace reports whether this account can change a file or replace it.
func canReplace(path string) bool {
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
