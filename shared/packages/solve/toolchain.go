package solve

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

//go:embed requires.py
var requiresScript []byte

// compilers are conda packages. GCC 14 refuses much old C that the compilers of clusters accept.
var compilers = []string{"gcc<14", "gxx", "gfortran", "binutils", "make", "pkg-config"}

// toolsOfBackend has the programs for which a backend does not ask if it finds them on this machine.
var toolsOfBackend = map[string][]string{
	"meson-python": {"ninja", "patchelf"}, "scikit-build-core": {"cmake", "ninja"}, "scikit-build": {"cmake", "ninja"},
}

// runtimeLibrary matches the conda packages that compiled code loads in a job.
var runtimeLibrary = lazyregexp.New(`^lib(gcc|stdcxx|gfortran\d*|gomp)(-ng)?$`)

// addBuilds adds what a site needs to build the archives of a finished draft. No package of the draft changes.
func (p *Project) addBuilds(ctx context.Context, d *draft) error {
	e := &d.Environment
	settings := p.readBuildSettings()
	for i, pkg := range e.Packages {
		if pkg.Kind == packages.Archive {
			e.Packages[i].Variables = settings.variablesOf(pkg.Name)
		}
	}
	archives := e.Archives()
	if archives == nil {
		return nil
	}

	specs := append(slices.Clone(compilers), "sysroot_"+e.Platform+"<="+min(e.Glibc, packages.DefaultGlibc)) // so that the lock fits further sites
	for _, archive := range archives {
		if err := settings.checkForSite(archive.Name, p.list.Pip); err != nil {
			return err
		}
		wheels, err := p.buildWheels(ctx, e, archive)
		if err != nil {
			return fmt.Errorf("the build requirements of %s: %w", archive.File, err)
		}
		for _, pkg := range wheels {
			specs = append(specs, toolsOfBackend[pkg.Name]...)
			if _, err := p.add(e, pkg); err != nil {
				return err
			}
		}
		d.notef("%s %s has compiled code or build settings, so the site builds it once, without the variables of your shell.", archive.Name, archive.Version)
	}
	if err := p.addCompilers(ctx, e, specs); err != nil {
		return fmt.Errorf("the compilers for %s: %w", archives[0].File, err)
	}
	return nil
}

// addCompilers chooses compilers that fit the runtime libraries of the environment, and adds the libraries that it lacks.
func (p *Project) addCompilers(ctx context.Context, e *packages.Environment, specs []string) error {
	installed := map[string]bool{}
	for _, pkg := range e.Packages {
		if pkg.Kind == packages.Conda && runtimeLibrary.MatchString(pkg.Name) {
			installed[pkg.Name] = true
			specs = append(specs, pkg.Name+"=="+pkg.Version)
		}
	}
	var pins []pin
	for _, pkg := range slices.Backward(p.locked(e.Platform)) {
		if pkg.Kind == packages.BuildConda {
			pins = append(pins, pin{pkg.Name, pkg.Version, pkg.Build})
		}
	}

	chosen := p.recall(e, pins, specs)
	if chosen == nil {
		var err error
		if chosen, err = p.solveKeeping(ctx, e, pins, specs); err != nil {
			return err
		}
		p.remember(e, specs, chosen)
	}
	if err := p.downloadConda(ctx, e.Platform, chosen); err != nil {
		return err
	}
	for _, c := range chosen {
		if runtimeLibrary.MatchString(c.Name) && !installed[c.Name] {
			if _, err := p.add(e, c.Package); err != nil {
				return err
			}
		}
		c.Kind = packages.BuildConda
		if _, err := p.add(e, c.Package); err != nil {
			return err
		}
	}
	return nil
}

// buildWheels returns the build requirements of an archive, in the cache.
func (p *Project) buildWheels(ctx context.Context, e *packages.Environment, archive packages.Package) ([]packages.Package, error) {
	lines, err := p.buildRequirements(ctx, e, archive)
	settings := p.readBuildSettings()
	lines = append(lines, settings.extraRequirements(archive.Name, e)...)
	if err != nil || len(lines) == 0 {
		return nil, err
	}
	var pins []pin
	for _, pkg := range p.locked(e.Platform) {
		if pkg.For == archive.Name {
			pins = append(pins, pin{name: pkg.Name, version: pkg.Version})
		}
	}

	chosen, err := keeping(pins, func(pins []pin) ([]choice, error) {
		constraints := settings.constraints()
		for _, pin := range pins {
			constraints = append(constraints, pin.name+"=="+pin.version)
		}
		chosen, err := p.solveWheels(ctx, e, lines, constraints, "--only-binary=:all:")
		if isConflict(err) {
			return p.solveWheels(ctx, e, lines, constraints)
		}
		return chosen, err
	})
	if err != nil {
		return nil, err
	}

	var wheels []packages.Package
	for _, c := range chosen {
		if err := p.getBuildWheel(ctx, e, &c); err != nil {
			return nil, err
		}
		c.Kind = packages.BuildWheel
		c.For = archive.Name
		wheels = append(wheels, c.Package)
	}
	return wheels, nil
}

// getBuildWheel is getWheel without the hashes of the list, which are for the versions that jobs import.
func (p *Project) getBuildWheel(ctx context.Context, e *packages.Environment, c *choice) error {
	list := *p.list
	list.Pip = nil
	unlisted := *p
	unlisted.list = &list
	if err := unlisted.getWheel(ctx, e, c); err != nil {
		return err
	}
	if c.Kind == packages.Archive {
		return fmt.Errorf("%s %s has no wheel for %s; choose another Python version, or take the package that needs "+
			"it from conda", c.Name, c.Version, pythonOf(e))
	}
	return nil
}

// buildSystem is the table of PEP 517 and PEP 518.
type buildSystem struct {
	Requires []string `toml:"requires"`
	Backend  string   `toml:"build-backend"`
	Path     []string `toml:"backend-path"`
}

func buildSystemOf(dir string) buildSystem {
	var doc struct {
		System buildSystem `toml:"build-system"`
	}
	text, _ := readLimited(filepath.Join(dir, "pyproject.toml")) // old packages have none
	_ = toml.Unmarshal(text, &doc)                               // uv has reported its mistakes
	if doc.System.Backend == "" {
		doc.System.Backend = "setuptools.build_meta:__legacy__"
		doc.System.Requires = append(doc.System.Requires, "setuptools>=40.8.0")
	}
	return doc.System
}

// buildRequirements returns the requirements that an archive states, and those that its backend asks for. The cache
// remembers them.
func (p *Project) buildRequirements(ctx context.Context, e *packages.Environment, archive packages.Package) ([]string, error) {
	extra := p.readBuildSettings().extraRequirements(archive.Name, e)
	key := packages.Fingerprint([]any{archive.SHA256, archive.Variables, pythonOf(e).minor, extra})
	note := filepath.Join(p.Cache, "packages", "requires-"+key)
	var lines []string
	if text, _ := os.ReadFile(note); p.update == nil && json.Unmarshal(text, &lines) == nil {
		return lines, nil
	}

	lines, err := p.askForRequirements(ctx, e, archive, extra)
	if err == nil {
		text, _ := json.Marshal(lines)       // it has only plain values
		_ = writeInCache(note, string(text)) // or the backend is asked again
	}
	return lines, err
}

func (p *Project) askForRequirements(
	ctx context.Context, e *packages.Environment, archive packages.Package, extra []string,
) ([]string, error) {
	if err := p.openTools(ctx, pythonOf(e)); err != nil {
		return nil, err
	}
	dir, err := p.scratch()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, filepath.Base(archive.File))
	if err := copyFile(file, p.Path(archive)); err != nil {
		return nil, err
	}
	source, err := p.unpack(ctx, file)
	if err != nil {
		return nil, err
	}

	system := buildSystemOf(source)
	script := filepath.Join(dir, "requires.py")
	if err := os.WriteFile(script, requiresScript, 0o600); err != nil {
		return nil, err
	}
	needed := slices.Concat(system.Requires, extra)
	stated := filepath.Join(dir, "stated.txt")
	if err := os.WriteFile(stated, []byte(strings.Join(needed, "\n")), 0o600); err != nil {
		return nil, err
	}

	answer := filepath.Join(dir, "answer.txt")
	args := slices.Concat([]string{"run", "--no-project", "--isolated", "--python", p.tools.python}, p.tools.options,
		[]string{"--with-requirements", fileURL(stated), script, source, answer, system.Backend}, system.Path)
	env := slices.Clone(noCompilers)
	for name, text := range archive.BuildVariables() {
		env = append(env, name+"="+text)
	}
	if _, err := p.run(ctx, env, p.tools.uv, args...); err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if isOfNetwork(err) {
			return nil, shortenUnreachable(err)
		}
		return system.Requires, nil // its script needs a compiler or a library, which the site may have
	}
	asked, err := os.ReadFile(answer)
	return slices.AppendSeq(system.Requires, strings.Lines(string(asked))), err
}
