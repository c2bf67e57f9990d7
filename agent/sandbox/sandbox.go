// Package sandbox keeps the jobs of a shared site away from the agent and from each other, although all of them run as
// one account. It decides what a job sees. The starter of package batch builds that with bubblewrap, on the agent's
// machine and on compute nodes alike.
//
//   - sandbox.go: the starter of a job, and the check on this machine
//   - view.go: the mounts; protected.go: the agent's files; original.go: the user's project under "consort dev"
//   - proofs.go: what trial jobs have found on compute nodes
package sandbox

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"consort/agent/batch"
	"consort/shared/shellword"
)

// Config describes a site.
type Config struct {
	Protected
	Bwrap   string // path of bubblewrap; empty: it is searched in PATH
	Scratch string // as in batch.Starter
	Srun    string // as in batch.Program
}

// Sandbox makes the starters of a site's jobs.
type Sandbox struct {
	cfg     Config
	home    string   // of the account; empty: none
	fixed   []string // paths that are read-only for jobs
	hidden  []string // folders that are empty for jobs
	exposed []string // secret files whose folder cannot be hidden

	cutsNetwork bool
	lack        error
}

// bwrap is the program of bubblewrap.
const bwrap = "bwrap"

// New returns the sandbox for compute nodes. Only a trial job shows whether it works there.
func New(cfg Config) (_ *Sandbox, err error) {
	cfg.Bwrap = cmp.Or(cfg.Bwrap, bwrap)
	s := &Sandbox{cfg: cfg, home: homeDir()}
	if s.fixed, err = s.chooseFolders(cfg.Protected); err != nil {
		return nil, err
	}
	if len(s.exposed) > 0 {
		s.lack = fmt.Errorf("the sandbox cannot hide the directory of %s, because jobs need it; stop the agent, and move "+
			`its files to a directory of their own with "consort-agent move DIR"`, s.exposed[0])
	}
	return s, nil
}

// NewHere returns the sandbox for this machine after a check that it works, or the reason why there is none.
func NewHere(ctx context.Context, cfg Config) (*Sandbox, error) {
	program, err := exec.LookPath(cmp.Or(cfg.Bwrap, bwrap))
	if err != nil {
		return nil, fmt.Errorf("bubblewrap (%s) is not installed", cmp.Or(cfg.Bwrap, bwrap))
	}
	if info, err := os.Stat(program); err == nil && info.Mode()&fs.ModeSetuid != 0 {
		return nil, fmt.Errorf("%s is setuid, so the agent would not be able to send signals to its processes", program)
	}
	if cfg.Bwrap != "" {
		cfg.ReadOnly = append([]string{program}, cfg.ReadOnly...)
	}

	cfg.Bwrap = program
	s, err := New(cfg)
	if err != nil {
		return nil, err
	}
	if s.cutsNetwork = s.probe(ctx, batch.Spec{Sandbox: batch.Inside, CutNetwork: true}) == nil; s.cutsNetwork {
		return s, nil
	}
	err = s.probe(ctx, batch.Spec{Sandbox: batch.Inside})
	if err == nil {
		return s, nil
	}
	s.lack = err
	if err := s.probe(ctx, batch.Spec{}); err != nil {
		return nil, err
	}
	return s, nil
}

// Lack returns why the site does not support batch.Inside, or nil. The key may be in the home folder, and containers
// can forbid a new /proc.
func (s *Sandbox) Lack() error { return s.lack }

// CutsNetwork reports whether this machine supports batch.Spec.CutNetwork and Isolate. Some forbid network namespaces.
func (s *Sandbox) CutsNetwork() bool { return s.cutsNetwork }

// Exposed returns the secret files that a running job can read if they are replaced while it runs. Their folders
// cannot be hidden from jobs, so only the present files are hidden.
func (s *Sandbox) Exposed() []string { return s.exposed }

// Starter returns the script that runs the wrapper of a job in the sandbox.
func (s *Sandbox) Starter(spec batch.Spec) (string, error) {
	v, err := s.viewOf(spec)
	if err != nil {
		return "", err
	}
	return batch.Starter{Bwrap: s.cfg.Bwrap, Srun: s.cfg.Srun, Scratch: s.cfg.Scratch, View: v}.Script(spec), nil
}

// Command returns the arguments that run the wrapper of a job in the sandbox, on this machine.
func (s *Sandbox) Command(spec batch.Spec) ([]string, error) {
	script, err := s.Starter(spec)
	if err != nil {
		return nil, err
	}
	if spec.TmpDir != "" {
		_ = os.Symlink(filepath.Dir(spec.TmpDir), filepath.Join(spec.TmpDir, batch.TmpLink)) // otherwise the wrapper makes one
	}
	return []string{"/bin/sh", "-c", script, "consort-starter", spec.Wrapper}, nil
}

// Check returns shell commands that print a line for each of the agent's files that a job can read or change.
func (s *Sandbox) Check() string {
	return `for f in ` + shellword.Join(s.cfg.Secrets) + `; do
	! cat "$f" >/dev/null 2>&1 || echo "a job can read $f"
	[ ! -w "${f%/*}" ] || echo "a job can replace $f"
done
for f in ` + shellword.Join(s.cfg.ReadOnly) + `; do
	[ ! -f "$f" ] || [ ! -w "$f" ] || echo "a job can change $f"
done
`
}

// probeTimeout limits the check whether the sandbox works.
const probeTimeout = time.Minute

// probe checks that the kernel allows the sandbox, and that it protects the agent's files. It needs no disk space.
func (s *Sandbox) probe(ctx context.Context, spec batch.Spec) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	starter, err := s.Starter(spec)
	if err != nil {
		return err
	}

	// The pipe of the commands is the descriptor 5 inside, too.
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", "exec 5<&0\n"+starter, "consort-starter", "/proc/self/fd/5")
	cmd.Stdin = strings.NewReader("exec >&2\n" + s.Check())
	cmd.Env = []string{"PATH=/usr/bin:/bin"}
	out, err := cmd.CombinedOutput()
	if err != nil || len(out) > 0 {
		return fmt.Errorf("bubblewrap does not work here: %.300q", cmp.Or(strings.TrimSpace(string(out)), fmt.Sprint(err)))
	}
	return nil
}
