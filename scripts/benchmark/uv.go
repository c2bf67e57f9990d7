package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"consort/shared/testenv"
)

// pipProject is a script with packages from PyPI.
type pipProject struct {
	name    string
	list    []string
	imports string
}

var pipProjects = []pipProject{
	{"astropy", []string{"astropy", "numpy"}, "astropy.units, numpy"},
	{"galpy", []string{"galpy"}, "galpy.orbit"},
	{"lightkurve", []string{"lightkurve"}, "lightkurve"},
}

// smallProject brings a Python, and no package of another project.
var smallProject = pipProject{"small", []string{"roman"}, "roman"}

// addedPackages are small wheels that no project has. They are added one after the other.
var addedPackages = []string{"tabulate", "humanize", "termcolor"}

func (p pipProject) with(name string) pipProject {
	p.list = append(slices.Clone(p.list), name)
	p.imports += ", " + name
	return p
}

// uvSite is "consort dev" for a user who has neither uv nor any cache.
type uvSite struct {
	*costSite
	peerHome string
	edits    int
}

// measureAgainstUV needs PyPI and conda-forge.
func measureAgainstUV(ctx context.Context, b *bench) error {
	if err := b.compareFirstOfAll(ctx); err != nil {
		return err
	}
	for _, p := range pipProjects[:choose(b.quick, 1, len(pipProjects))] {
		if err := b.withUVSite(ctx, b.bin, func(s *uvSite) error { return s.compare(ctx, b, p) }); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return b.withUVSite(ctx, b.bin, func(s *uvSite) error { return s.compareConda(ctx, b) })
}

func (b *bench) withUVSite(ctx context.Context, bin string, measure func(*uvSite) error) (err error) {
	dir, err := b.scratch("uv")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, exec.Command("chmod", "-R", "u+w", dir).Run(), os.RemoveAll(dir)) }()

	s := &uvSite{costSite: &costSite{home: filepath.Join(dir, "home")}, peerHome: filepath.Join(dir, "peer")}
	self, err := os.Executable()
	program, programErr := filepath.Abs(filepath.Join(bin, "consort"))
	if err := errors.Join(err, programErr, os.MkdirAll(s.project(), 0o700), os.Mkdir(s.peerHome, 0o700)); err != nil {
		return err
	}
	s.program = program
	args := append([]string{reaperCommand, program}, devArguments(filepath.Join(s.home, "data"))...)
	if s.server, err = startServer(dir, self, args...); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop()) }()

	const allow = `printf '[[allow]]\nscripts = true\nkeys = ["%s"]\n' "$("$0" key)" >>data/agent/policy.toml
		cd project; "$0" run true`
	if _, err := s.shell(ctx, allow); err != nil {
		return err
	}
	return measure(s)
}

func (s *uvSite) project() string { return filepath.Join(s.home, "project") }

func (s *uvSite) packages() string { return filepath.Join(s.home, "data", "agent", "packages") }

// write returns the name of a new version of the project's script.
func (s *uvSite) write(p pipProject) (string, error) {
	s.edits++
	name := "use_" + p.name + ".py"
	text := fmt.Appendf(nil, "# /// script\n# dependencies = [\"%s\"]\n# ///\nimport %s\nprint(%d)\n",
		strings.Join(p.list, `", "`), p.imports, s.edits)
	return name, os.WriteFile(filepath.Join(s.project(), name), text, 0o600)
}

func (s *uvSite) runConsort(ctx context.Context, args ...string) (cost, error) {
	return s.shell(ctx, `cd project; "$0" run "$@"`, args...)
}

// runUV gives uv the site's Python, so that both install the same wheels.
func (s *uvSite) runUV(ctx context.Context, script string) (cost, error) {
	programs, _ := filepath.Glob(s.packages() + "/*/*/env/bin/python3") // the pattern is valid
	if len(programs) == 0 {
		return cost{}, errors.New("the site has no Python")
	}
	python := filepath.Join(s.peerHome, "python3") // the same one in each run
	if err := os.Symlink(programs[0], python); err != nil && !errors.Is(err, os.ErrExist) {
		return cost{}, err
	}
	variables := []string{"HOME=" + s.peerHome, "UV_PYTHON=" + python}
	return costOfCommand(ctx, s.project(), variables, testenv.ProjectTools+"/uv", "run", script)
}

// runs are the costs of the same scripts with both programs.
type runs struct{ own, peer costs }

func (s *uvSite) runBoth(ctx context.Context, p pipProject, r *runs, options ...string) error {
	script, err := s.write(p)
	if err != nil {
		return err
	}
	own, err := s.runConsort(ctx, append(options, script)...)
	if err != nil {
		return err
	}
	peer, err := s.runUV(ctx, script)
	r.own = append(r.own, own)
	r.peer = append(r.peer, peer)
	return err
}

func (r *runs) report(b *bench, figure string) {
	own, peer := r.own.median(), r.peer.median()
	addMultiple(&b.table, figure+", CPU; ceiling: uv run", own.cpu, peer.cpu, ms)
	addMultiple(&b.table, "  its wall time", own.wall, peer.wall, ms)
}

// compareFirstOfAll measures new users at new sites, in turns with the earlier release.
func (b *bench) compareFirstOfAll(ctx context.Context) error {
	bins := []string{b.bin}
	if b.earlier != "" {
		bins = append(bins, b.earlier)
	}
	used := map[string]costs{}
	for range choose(b.quick, 1, 3) {
		for _, bin := range bins {
			err := b.withUVSite(ctx, bin, func(s *uvSite) error {
				script, err := s.write(pipProjects[0])
				if err != nil {
					return err
				}
				first, err := s.runConsort(ctx, script)
				used[bin] = append(used[bin], first)
				return err
			})
			if err != nil {
				return err
			}
		}
	}

	const figure = "astropy: first run of all, CPU"
	if b.earlier == "" {
		b.table.addFigure(figure, ms(used[b.bin].median().cpu))
	} else {
		addMultiple(&b.table, figure+"; ceiling: the earlier release", used[b.bin].median().cpu, used[b.earlier].median().cpu, ms)
	}
	return nil
}

func (s *uvSite) compare(ctx context.Context, b *bench, p pipProject) error {
	if err := s.runBoth(ctx, smallProject, new(runs)); err != nil {
		return err
	}
	var first, repeated runs
	if err := s.runBoth(ctx, p, &first); err != nil {
		return err
	}
	first.report(b, p.name+": first run at a site that has its Python")

	for range choose(b.quick, 3, 7) {
		if err := s.runBoth(ctx, p, &repeated); err != nil {
			return err
		}
	}
	repeated.report(b, p.name+": repeated run after an edit")

	return s.compareAdded(ctx, b, p.name, func(name string, r *runs) error {
		p = p.with(name)
		return s.runBoth(ctx, p, r)
	})
}

// compareAdded reports the median costs of the addedPackages.
func (s *uvSite) compareAdded(ctx context.Context, b *bench, project string, add func(name string, r *runs) error) error {
	before, err := s.diskUse(ctx)
	if err != nil {
		return err
	}
	var added runs
	for _, name := range addedPackages {
		if err := add(name, &added); err != nil {
			return err
		}
	}
	added.report(b, project+": one added package")

	after, err := s.diskUse(ctx)
	b.table.addFigure("  its new disk space at the site", decimalBytes((after-before)/int64(len(addedPackages))))
	return err
}

// diskUse counts blocks, also those of folders, and each file once.
func (s *uvSite) diskUse(ctx context.Context) (int64, error) {
	out, err := commandOutput(ctx, "", nil, "du", "--summarize", "--block-size=1", s.packages())
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(strings.Fields(out)[0], 10, 64)
}

// compareConda adds wheels to a project that has astropy and Matplotlib from conda. uv has them from PyPI.
func (s *uvSite) compareConda(ctx context.Context, b *bench) error {
	p := pipProject{"conda", []string{"astropy", "matplotlib"}, "astropy.units, numpy"}
	list := "dependencies:\n- python=3.13\n- astropy-base\n- matplotlib-base\n"
	run := func(r *runs) error {
		if err := os.WriteFile(filepath.Join(s.project(), "environment.yml"), []byte(list), 0o600); err != nil {
			return err
		}
		return s.runBoth(ctx, p, r, "--packages", "environment.yml")
	}
	if err := run(new(runs)); err != nil {
		return err
	}

	list += "- pip:\n"
	return s.compareAdded(ctx, b, "conda", func(name string, r *runs) error {
		p = p.with(name)
		list += "  - " + name + "\n"
		return run(r)
	})
}
