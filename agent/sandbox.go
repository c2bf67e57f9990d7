package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"consort/agent/batch"
	"consort/agent/policy"
	"consort/agent/sandbox"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// SandboxOf returns whether the jobs of a rule run in the sandbox.
func (c *Config) SandboxOf(rule *policy.Rule) batch.Confinement {
	isOfOthers := func(key string) bool { return key != c.OwnKey }
	switch {
	case rule.Sandbox != nil && *rule.Sandbox:
		return batch.Inside
	case rule.Sandbox != nil:
		return batch.Outside
	case !c.IsPersonal() && slices.ContainsFunc(rule.Keys, isOfOthers):
		return batch.Inside
	}
	return batch.ByDefault
}

// sandboxConfig returns what the sandbox must protect, or why the site has none.
func (c *Config) sandboxConfig() (sandbox.Config, error) {
	switch {
	case c.IsPersonal(): // its scripts use the files of the account
		return sandbox.Config{}, errors.New("a personal site has no sandbox")
	case c.Batch.Sandbox == SandboxNone:
		return sandbox.Config{}, errors.New(`agent.toml has batch.sandbox = "none"`)
	}
	for _, dir := range []string{c.State, c.Work} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return sandbox.Config{}, fmt.Errorf("create a directory of the agent: %w", err)
		}
	}

	isEmpty := func(path string) bool { return path == "" }
	cfg := sandbox.Config{Bwrap: c.Batch.Bwrap, Scratch: c.Batch.Scratch, Protected: sandbox.Protected{
		Secrets:  slices.DeleteFunc([]string{c.KeyFile, c.Policy}, isEmpty),
		ReadOnly: c.TrustedFiles(),
		Folders:  c.privateFolders(),
		Hidden:   slices.DeleteFunc([]string{c.File}, isEmpty), // batch.environment can have a token
	}}
	if c.Batch.System == systemSlurm {
		cfg.Srun = findSrun()
	}
	return cfg, nil
}

// sandboxHere returns the sandbox of the agent's machine, or why there is none.
func (c *Config) sandboxHere() (*sandbox.Sandbox, error) {
	cfg, err := c.sandboxConfig()
	if err != nil {
		return nil, err
	}
	return sandbox.NewHere(context.Background(), cfg)
}

// sandboxOnNodes returns the sandbox of the compute nodes. Only a trial job shows whether it works.
func (c *Config) sandboxOnNodes() (*sandbox.Sandbox, error) {
	cfg, err := c.sandboxConfig()
	if err != nil {
		return nil, err
	}
	box, err := sandbox.New(cfg)
	if err != nil {
		return nil, err
	}
	return box, box.Lack()
}

// openLocalSandbox returns the sandbox for the batch system local, or nil if there is none. It logs what jobs can still
// read or change.
func (a *Agent) openLocalSandbox() *sandbox.Sandbox {
	box, err := a.cfg.sandboxHere()
	a.proofs.here.Time = time.Now()
	if err != nil || box.Lack() != nil {
		a.proofs.here.Problem = ErrNoSandbox.Error()
	}
	if err != nil {
		if !a.cfg.IsPersonal() {
			a.logger.Warn(a.cfg.exposureWarning(a.cfg.exposureIf(func(string) bool { return true })), "reason", err)
		}
		return nil
	}

	for _, file := range box.Exposed() {
		a.logger.Warn(fmt.Sprintf("if %s is replaced, running jobs can read the new file, because they need "+
			"access to its directory; move the file to a directory of its own", file))
	}
	a.rt.Sandboxed, a.rt.CutsNetwork = true, box.CutsNetwork()
	a.rt.SandboxHides = box.Hides
	return box
}

// openSandboxOnNodes returns batch.TrackerConfig.Starter, which is nil if the site cannot have a sandbox.
func (a *Agent) openSandboxOnNodes() func(batch.Spec) (string, error) {
	if a.rt.IsLocal {
		return nil
	}
	box, err := a.cfg.sandboxOnNodes()
	if err != nil { // each trial job reports it
		return nil
	}
	a.rt.SandboxHides = box.Hides
	return box.Starter
}

// installerSandbox returns environment.Store.SandboxHere. No trial job has tried the batch system from this machine, so
// its sandbox must be able to cut the network.
func (c *Config) installerSandbox() func() *sandbox.Sandbox {
	return sync.OnceValue(func() *sandbox.Sandbox {
		if box, err := c.sandboxHere(); err == nil && box.CutsNetwork() {
			return box
		}
		return nil
	})
}

// sandboxCapabilities returns what is left of capabilities for a rule whose jobs run only in the sandbox.
func (c *Config) sandboxCapabilities(has siteapi.Capabilities) siteapi.Capabilities {
	has.Features = append(slices.Clone(has.Features), siteapi.FeatureOnlySandbox)
	if !c.hasLauncherInSandbox() {
		has.Features = slices.DeleteFunc(has.Features, func(f string) bool { return f == siteapi.FeatureMPI })
	}
	return has
}

// hasLauncherInSandbox reports whether MPI tasks start without the batch system.
func (c *Config) hasLauncherInSandbox() bool {
	return len(c.Batch.MPI) > 0 && filepath.Base(c.Batch.MPI[0]) != "srun"
}

// outsideNeed returns what a job needs that does not work in the sandbox, or "".
func (c *Config) outsideNeed(d *definition.Definition, lease *siteapi.Lease, p *policy.Policy) string {
	for _, s := range d.Software {
		if p.Software[s.Name].Container == policy.Podman {
			return "Podman"
		}
	}
	return siteapi.OutsideNeed(lease.Resources.Nodes, d.Run.Launcher != "", c.hasLauncherInSandbox())
}

// privateFolders returns the folders with the files of the agent and of all jobs. An administrator may have moved a part
// of them, such as the cache, and have left a link.
func (c *Config) privateFolders() []string {
	all := append([]string{c.State, c.Work}, c.Hide...)
	for _, dir := range []string{c.State, c.Work} {
		entries, _ := os.ReadDir(dir) // it may not exist yet
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			if e.Type() != fs.ModeSymlink {
				continue
			}
			if info, err := os.Stat(path); err == nil && info.IsDir() {
				all = append(all, path)
			}
		}
	}
	return all
}

// PrivatePaths returns the files and folders that must not become readable through a data folder.
func (c *Config) PrivatePaths() []string {
	all := append([]string{c.KeyFile, c.Policy, "/proc", "/run/user", "/run/screen"}, c.privateFolders()...)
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
