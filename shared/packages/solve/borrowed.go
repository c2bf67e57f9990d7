package solve

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
)

// uv needs a Python even to choose wheels for another one, so it borrows one of this machine. Where the answer may
// depend on that Python, the question is asked again with one of the right series:
//
//   - A build script can ask for other dependencies in another Python. So nothing is built with a borrowed one.
//   - uv skips a source archive for which its Python is too old. Only its log says so.
//   - "uv lock" takes the series of its Python as the oldest one, unless the project states another.

// errNeedsPython means that the answer of uv may depend on the borrowed Python.
var errNeedsPython = errors.New("uv needs the Python for which it chooses wheels")

// prepareBorrowed fails unless Python is an ordinary CPython, because uv takes the implementation and the ABI from it. It
// then lets the venv start only in isolated mode, in which uv asks a Python about itself, but runs no build.
const prepareBorrowed = `
import sys, sysconfig
if sys.implementation.name != "cpython" or getattr(sys, "abiflags", "") or sysconfig.get_config_var("Py_GIL_DISABLED"):
    sys.exit(1)
with open(sysconfig.get_path("purelib") + "/no-builds.pth", "w") as f:
    f.write("import os, sys; sys.flags.isolated or os._exit(1)")
`

// borrowPython returns the Python of a venv, or "" if the machine has no ordinary one. It prefers the target's series.
func (p *Project) borrowPython(ctx context.Context, uv string, target python) string {
	series := fmt.Sprintf("3.%d", target.minor)
	name := "borrowed-for-" + series
	for _, request := range []string{"cpython@" + series, "cpython"} {
		if program := p.installedProgram(name, "python"); program != "" {
			return program
		}
		_ = p.installWith(name, func(dir string) error {
			_, err := p.run(ctx, nil, uv, "venv", "--no-project", "--no-config", "--no-python-downloads", "--python", request, dir)
			if err == nil {
				_, err = p.run(ctx, nil, programIn(dir, "python"), "-I", "-c", prepareBorrowed)
			}
			return err
		})
	}
	return p.installedProgram(name, "python")
}

// checkMayLock returns errNeedsPython unless uv may write a lock file with the Python of p.tools.
func (p *Project) checkMayLock(ctx context.Context) error {
	if !p.tools.isBorrowed {
		return nil
	}
	version, _ := p.run(ctx, nil, p.tools.python, "--version")
	if !strings.HasPrefix(string(version), fmt.Sprintf("Python 3.%d.", p.tools.minor)) {
		return errNeedsPython
	}
	return nil
}

// withFittingPython calls try, and if the borrowed Python is not enough, calls it again with the right one.
func withFittingPython[T any](ctx context.Context, p *Project, try func() (T, error)) (T, error) {
	result, err := try()
	if !errors.Is(err, errNeedsPython) {
		return result, err
	}
	if err := p.openTools(ctx, python{minor: p.tools.minor}); err != nil {
		return result, err
	}
	return try()
}

var resolverWarning = lazyregexp.New(`(?m)^WARN `)

const noSolution = "No solution found"

// runUV runs a uv with the Python of p.tools. The error can be errNeedsPython.
func (p *Project) runUV(ctx context.Context, env []string, program string, args ...string) ([]byte, error) {
	args = slices.Concat(args, []string{"--python", p.tools.python})
	if !p.tools.isBorrowed {
		out, err := p.run(ctx, env, program, args...)
		return out, shortenUnreachable(err)
	}

	env = slices.Concat(env, []string{"RUST_LOG=uv_resolver=warn"})
	args = append(args, "--no-build-isolation") // so that builds start the venv, and fail
	out, messages, err := p.runWithMessages(ctx, env, program, args...)
	err = shortenUnreachable(err)

	holdsForAnyPython := err == nil || ctx.Err() != nil || isOfNetwork(err) || strings.Contains(messages, noSolution)
	if !holdsForAnyPython || resolverWarning.MatchString(messages) {
		return nil, errNeedsPython
	}
	return out, err
}
