package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"consort/agent/batch/local"
)

// sandbox returns the sandbox that keeps jobs from the agent's own files, or nil if there is none. It logs what jobs
// can still read or change.
func (a *Agent) sandbox() *local.Sandbox {
	if a.cfg.IsPersonal() { // its scripts use the files of the account
		return nil
	}
	box, err := a.newSandbox()
	if err != nil {
		a.logger.Warn(a.cfg.exposureWarning(a.cfg.exposureIf(func(string) bool { return true })), "reason", err)
		return nil
	}

	for _, file := range box.Exposed() {
		a.logger.Warn(fmt.Sprintf("if %s is replaced, running jobs can read the new file, because they need "+
			"access to its directory; move the file to a directory of its own", file))
	}
	a.rt.Sandboxed, a.rt.CutsNetwork, a.rt.Isolates = true, box.CutsNetwork(), box.Isolates()
	return box
}

func (a *Agent) newSandbox() (*local.Sandbox, error) {
	if a.cfg.Batch.Sandbox == SandboxNone {
		return nil, errors.New(`agent.toml has batch.sandbox = "none"`)
	}
	if err := os.MkdirAll(a.cfg.Work, 0o700); err != nil {
		return nil, fmt.Errorf("create the work directory: %w", err)
	}
	return local.NewSandbox(context.Background(), local.Protected{
		Secrets:  []string{a.cfg.KeyFile, a.cfg.Policy},
		ReadOnly: a.cfg.TrustedFiles(),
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

// TrustedFiles returns the files, other than the policy, that decide what the agent does. Whoever can change one
// controls the agent.
func (c *Config) TrustedFiles() []string {
	program, _ := os.Executable() // Linux always knows it
	return slices.DeleteFunc([]string{program, c.File, c.CAFile}, func(path string) bool { return path == "" })
}
