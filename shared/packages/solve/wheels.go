package solve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/packages"
)

// The channels of packages that are not from conda.
const (
	fromIndex = "index"
	fromLocal = "local" // the author has built it, or has named its file
)

// addWheels adds the packages of pip. None replaces a Python package that conda provides.
func (p *Project) addWheels(ctx context.Context, e *packages.Environment, provided []distribution) error {
	dir, err := p.scratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	requirements, own, err := p.requirements(ctx, e, dir)
	if err != nil {
		return err
	}
	var constraints []string
	for _, r := range p.list.Constraints {
		constraints = append(constraints, r.Text)
	}
	inConda := map[string]bool{}
	for _, d := range provided {
		if _, isOwn := own[d.Name]; isOwn {
			return fmt.Errorf("%s is in pip, and also among the conda packages; remove it from one list", d.Name)
		}
		file, err := d.writeWheel(dir)
		if err != nil {
			return err
		}
		if !inConda[d.Name] {
			constraints, inConda[d.Name] = append(constraints, d.Name+" @ "+fileURL(file)), true
		}
	}

	chosen, err := p.chooseWheels(ctx, e, requirements, constraints)
	if err != nil {
		return err
	}
	for _, c := range chosen {
		if inConda[c.Name] {
			continue
		}
		if pkg, isOwn := own[c.Name]; isOwn {
			c.Package = pkg
		} else if err := p.getWheel(ctx, e, &c); err != nil {
			return err
		}
		if _, err := p.add(e, c.Package); err != nil {
			return err
		}
	}
	return nil
}

// requirements returns the lines for uv, and by their names the wheels of those that are files, folders or URLs.
func (p *Project) requirements(
	ctx context.Context, e *packages.Environment, dir string,
) (lines []string, own map[string]packages.Package, err error) {
	own = map[string]packages.Package{}
	for _, r := range p.list.Pip {
		if r.Source == "" {
			lines = append(lines, r.Text)
			continue
		}
		pkg, err := p.wheelOf(ctx, e, r)
		if err != nil {
			return nil, nil, err
		}
		extras, markers, _ := strings.Cut(r.Text, ";")
		if pythonOf(e).rank(pkg.File) > 0 {
			own[pkg.Name] = pkg
		} else if markers == "" {
			return nil, nil, fmt.Errorf("%s: %s does not fit %s; %s", r.Where, pkg.File, pythonOf(e), compiledAdvice)
		}
		file := filepath.Join(dir, pkg.File) // uv reads its name
		if err := copyFile(file, p.Path(pkg)); err != nil {
			return nil, nil, err
		}
		lines = append(lines, strings.TrimSuffix(pkg.Name+extras+" @ "+fileURL(file)+" ;"+markers, " ;"))
	}
	return lines, own, nil
}

const compiledAdvice = `take it from conda, choose a Python for which it has wheels, as in conda = ["python=3.12"], ` +
	"or name a manylinux wheel from cibuildwheel"

// chooseWheels takes source archives only if there is no solution without them.
func (p *Project) chooseWheels(
	ctx context.Context, e *packages.Environment, requirements, constraints []string,
) ([]choice, error) {
	var pins []pin
	for _, pkg := range p.locked(e.Platform) {
		if pkg.Kind == packages.Wheel && pkg.Source == "" {
			pins = append(pins, pin{name: pkg.Name, version: pkg.Version})
		}
	}
	chosen, err := keeping(pins, func(pins []pin) ([]choice, error) {
		all := slices.Clone(constraints)
		for _, pin := range pins {
			all = append(all, pin.name+"=="+pin.version)
		}
		chosen, err := p.solveWheels(ctx, e, requirements, all, "--only-binary=:all:")
		if !isConflict(err) {
			return chosen, err
		}
		chosen, fromSource := p.solveWheels(ctx, e, requirements, all)
		if fromSource != nil && !isConflict(fromSource) {
			return nil, fmt.Errorf("%w\nFrom source: %v", err, fromSource)
		}
		return chosen, fromSource
	})
	return chosen, explain(err, p.list.Pip, fmt.Sprintf("This is for %s. Set the version of Python, and of each package "+
		`that conda installs, in conda, as in conda = ["python=3.12", "numpy<2"].`, pythonOf(e)))
}

// solveWheels returns a wheel of each package, or else its source archive.
func (p *Project) solveWheels(
	ctx context.Context, e *packages.Environment, requirements, constraints []string, options ...string,
) ([]choice, error) {
	if err := p.openTools(ctx, e); err != nil {
		return nil, errors.New(err.Error()) // it is no conflict of the list
	}
	dir, err := p.scratch()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	in, limits, target := filepath.Join(dir, "requirements.txt"), filepath.Join(dir, "constraints.txt"), pythonOf(e)
	for file, lines := range map[string][]string{in: requirements, limits: constraints} {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			return nil, err
		}
	}
	out, err := p.uv(ctx, nil, append([]string{
		"pip", "compile", in, "--constraints", fileURL(limits), "--format=pylock.toml", "--no-header",
		"--python-version=" + target.version, "--python-platform=" + target.platform(),
	}, options...)...)
	if err != nil && strings.Contains(err.Error(), "No solution found") {
		return nil, &conflict{err.Error()}
	} else if err != nil {
		return nil, err
	}
	return p.readPylock(out, target)
}

// readPylock reads the format of PEP 751.
func (p *Project) readPylock(text []byte, target python) (all []choice, err error) {
	type file struct {
		Name, URL, Path string
		Hashes          struct{ SHA256 string }
	}
	var doc struct {
		Packages []struct {
			Name, Version  string
			Wheels         []file
			Archive, Sdist file
		}
	}
	if err := toml.Unmarshal(text, &doc); err != nil {
		return nil, fmt.Errorf("read the answer of uv: %w", err)
	}
	for _, pkg := range doc.Packages {
		best := cmp.Or(pkg.Archive, pkg.Sdist)
		name := func(f file) string { return cmp.Or(f.Name, fileName(cmp.Or(f.URL, f.Path))) }
		for _, f := range pkg.Wheels {
			if target.rank(name(f)) > target.rank(name(best)) {
				best = f
			}
		}
		if best.URL+best.Path == "" {
			return nil, &conflict{fmt.Sprintf("%s %s has no wheel for %s; %s", pkg.Name, pkg.Version, target, compiledAdvice)}
		}
		all = append(all, choice{url: cmp.Or(best.URL, fileURL(p.path(best.Path))), Package: packages.Package{
			Kind: packages.Wheel, Name: pkg.Name, Version: pkg.Version, Channel: fromIndex, File: name(best),
			SHA256: best.Hashes.SHA256,
		}})
	}
	return all, nil
}

// getWheel brings a package of an index into the cache. A source archive is replaced by its wheel.
func (p *Project) getWheel(ctx context.Context, e *packages.Environment, c *choice) (err error) {
	if err := p.download(ctx, c); err != nil {
		return err
	}
	where := "a dependency"
	for _, r := range p.list.Pip {
		if c.Is(packages.NameIn(r.Text)) {
			if where = r.Where; r.Hashes != nil && !slices.Contains(r.Hashes, c.SHA256) {
				return fmt.Errorf("%s: %s has the SHA-256 %s, which --hash does not list", where, c.File, c.SHA256)
			}
		}
	}
	if c.Package, err = p.asWheel(ctx, e, c.Package); err != nil {
		return fmt.Errorf("%s: %w", where, err)
	}
	return nil
}
