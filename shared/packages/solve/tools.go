package solve

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/lazyregexp"
)

// run runs a program in the definition's folder, and returns its standard output. The error has its messages.
func (p *Project) run(ctx context.Context, env []string, program string, args ...string) ([]byte, error) {
	out, _, err := p.runWithMessages(ctx, env, program, args...)
	return out, err
}

func (p *Project) runWithMessages(ctx context.Context, env []string, program string, args ...string) ([]byte, string, error) {
	var messages bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr, cmd.WaitDelay = p.Dir, &messages, time.Second
	cmd.Env = slices.Concat(os.Environ(), []string{"NO_COLOR=1", "PYTHONPATH=", "PYTHONNOUSERSITE=1"}, env)
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %s", filepath.Base(program), cmp.Or(strings.TrimSpace(messages.String()), err.Error()))
	}
	return out, messages.String(), err
}

// scratch makes a temporary folder on the disk of the cache. The caller removes it.
func (p *Project) scratch() (string, error) {
	if err := os.MkdirAll(filepath.Join(p.Cache, "packages"), 0o700); err != nil {
		return "", err
	}
	return os.MkdirTemp(p.Cache, "tmp-")
}

// tools are the programs of this machine that choose and build wheels.
type tools struct {
	uv, python string
	minor      int      // of the Python for which they were opened
	options    []string // that choose the indexes

	isBorrowed bool // python is one that this machine had; see borrowed.go
}

const uvSpec = "uv>=0.9"

// openSolver sets p.tools for choosing wheels. It borrows a Python, unless openTools has installed one before.
func (p *Project) openSolver(ctx context.Context, target python) error {
	if p.tools != nil && p.tools.minor == target.minor {
		return nil
	}
	if p.installedProgram(toolsName(target), "python") != "" {
		return p.openTools(ctx, target)
	}

	uv, err := p.findUV(ctx)
	if err != nil {
		return err
	}
	borrowed := p.borrowPython(ctx, uv, target)
	if borrowed == "" {
		return p.openTools(ctx, target)
	}
	return p.useTools(&tools{uv: uv, python: borrowed, minor: target.minor, isBorrowed: true})
}

func toolsName(target python) string { return fmt.Sprintf("tools-3.%d", target.minor) }

// openTools sets p.tools for building wheels too. It installs the target's series of Python at its first use.
func (p *Project) openTools(ctx context.Context, target python) error {
	if p.tools != nil && p.tools.minor == target.minor && !p.tools.isBorrowed {
		return nil
	}
	name := toolsName(target)
	if p.installedProgram(name, "uv") == "" || p.installedProgram(name, "python") == "" {
		p.progressf("Installing uv and Python 3.%d into %s, to choose and build wheels.", target.minor, p.Cache)
		if err := p.install(ctx, name, uvSpec, "pip", fmt.Sprintf("python=3.%d", target.minor)); err != nil {
			return err
		}
	}

	t := &tools{uv: p.installedProgram(name, "uv"), python: p.installedProgram(name, "python"), minor: target.minor}
	if t.uv == "" || t.python == "" {
		return fmt.Errorf("the tools were installed into %s, but uv or Python is missing there", p.Cache)
	}
	return p.useTools(t)
}

func (p *Project) useTools(t *tools) error {
	settings, err := readPipSettings()
	t.options = indexOptions(settings, p.listOptions())
	p.tools = t
	return err
}

// install makes a conda environment for this machine.
func (p *Project) install(ctx context.Context, name string, specs ...string) error {
	return p.installWith(name, func(dir string) error {
		_, err := p.create(ctx, nil, slices.Concat([]string{"--prefix", dir}, p.channelOptions(), specs)...)
		return err
	})
}

// installWith lets fill make an environment in a new folder. A file with its name then has the path of that folder.
func (p *Project) installWith(name string, fill func(dir string) error) error {
	link := filepath.Join(p.Cache, name)
	dir := link + "-" + rand.Text()[:6]
	if err := fill(dir); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	return atomicfile.Write(link, []byte(dir), 0o600)
}

// installedProgram returns the path of a program in an environment of install, or "".
func (p *Project) installedProgram(environment, name string) string {
	prefix, err := os.ReadFile(filepath.Join(p.Cache, environment))
	if err != nil {
		return ""
	}
	return programIn(string(prefix), name)
}

func programIn(prefix, name string) string {
	for _, dir := range []string{"bin", ".", "Library/bin", "Scripts"} {
		if path, err := exec.LookPath(filepath.Join(prefix, dir, name)); err == nil {
			return path
		}
	}
	return ""
}

var recentUV = lazyregexp.New(`^uv (0\.(9|\d\d+)|[1-9]\d*)\.`) // see uvSpec

// findUV returns the user's uv, unless it is missing or too old. Then it installs one at the first use.
func (p *Project) findUV(ctx context.Context) (string, error) {
	if program, err := exec.LookPath("uv"); err == nil {
		if version, _ := p.run(ctx, nil, program, "--version"); recentUV.Match(version) {
			return program, nil
		}
	}

	const name = "tools-uv"
	if program := p.installedProgram(name, "uv"); program != "" {
		return program, nil
	}
	p.progressf("Installing uv into %s, to choose wheels.", p.Cache)
	if !p.installCarriedUV(ctx, name) {
		if err := p.install(ctx, name, uvSpec); err != nil {
			return "", err
		}
	}
	if program := p.installedProgram(name, "uv"); program != "" {
		return program, nil
	}
	return "", fmt.Errorf("uv was installed into %s, but is missing there", p.Cache)
}

func (p *Project) uv(ctx context.Context, env []string, args ...string) ([]byte, error) {
	return p.runUV(ctx, env, p.tools.uv, slices.Concat(args, p.tools.options)...)
}
