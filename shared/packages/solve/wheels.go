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

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// The channels of packages that are not from conda.
const (
	fromIndex = "index"
	fromLocal = packages.LocalChannel
)

// addWheels adds the packages of pip. None replaces a conda package that the list names.
func (p *Project) addWheels(ctx context.Context, d *draft, provided []provision) error {
	dir, err := p.scratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r := &resolution{Project: p, draft: d, target: pythonOf(&d.Environment), dir: dir, inConda: map[string]provision{}}
	if err := r.prepare(ctx, provided); err != nil {
		return err
	}

	chosen, failure := r.choose(ctx)
	if failure != nil && !isFinal(failure) {
		return failure
	}
	if d.older, err = r.olderPython(ctx, isConflict(failure)); err != nil {
		return err
	}
	if failure != nil {
		return r.explain(failure)
	}

	for _, c := range chosen {
		r.report(c)
		if _, err := p.add(&d.Environment, c.Package); err != nil {
			return err
		}
	}
	return nil
}

// prepare writes the wheels that uv finds in no index.
func (r *resolution) prepare(ctx context.Context, provided []provision) (err error) {
	if r.lines, r.own, err = r.requirements(ctx, r.draft, r.dir); err != nil {
		return err
	}
	for _, p := range slices.Backward(provided) {
		if _, isOwn := r.own[p.Name]; isOwn {
			return fmt.Errorf("%s is listed under both pip and conda; remove it from one of the lists", p.Name)
		}
		if p.stub, err = p.writeWheel(r.dir); err != nil {
			return err
		}
		r.inConda[p.Name] = p
	}
	return r.openTools(ctx, r.target)
}

// requirements returns the lines for uv, and by their names the wheels of those that are files, folders or URLs.
func (p *Project) requirements(
	ctx context.Context, d *draft, dir string,
) (lines []string, own map[string]packages.Package, err error) {
	e := &d.Environment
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
			d.older = pythonOf(e).olderFor(pkg.File)
			return nil, nil, &conflict{fmt.Sprintf("%s: %s is not compatible with %s; %s", r.Where, pkg.File, pythonOf(e), p.compiledAdvice())}
		}
		file := filepath.Join(dir, pkg.File) // uv reads its name
		if err := copyFile(file, p.Path(pkg)); err != nil {
			return nil, nil, err
		}
		lines = append(lines, strings.TrimSuffix(pkg.Name+extras+" @ "+fileURL(file)+" ;"+markers, " ;"))
	}
	return lines, own, nil
}

func (p *Project) compiledAdvice() string {
	return p.advice(
		`take it from conda, choose a Python for which it has wheels, as in conda = ["python=3.12"], `,
		"take it from conda with an environment.yml, choose a version that has wheels, ",
	) + "or name a manylinux wheel from cibuildwheel"
}

// solveWheels returns a wheel of each package, or else its source archive or repository.
func (p *Project) solveWheels(
	ctx context.Context, e *packages.Environment, requirements, constraints []string, options ...string,
) ([]choice, error) {
	target := pythonOf(e)
	if err := p.openTools(ctx, target); err != nil {
		return nil, err
	}
	out, err := p.compile(ctx, target, requirements, constraints, append(options, "--format=pylock.toml")...)
	if err != nil {
		return nil, err
	}
	return p.readPylock(out, target)
}

var failedMetadata = lazyregexp.New("Failed to (?:download and )?build\\s+`([\\w.-]+)(?:==([^`]+))?")

// compile runs the solver of uv, after openTools.
func (p *Project) compile(ctx context.Context, t python, requirements, constraints []string, options ...string) ([]byte, error) {
	dir, err := p.scratch()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	in := filepath.Join(dir, "requirements.txt")
	limits := filepath.Join(dir, "constraints.txt")
	for file, lines := range map[string][]string{in: requirements, limits: constraints} {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			return nil, err
		}
	}

	if len(constraints) > 0 { // uv warns of an empty file
		options = slices.Concat(options, []string{"--constraints", fileURL(limits)})
	}
	out, err := p.uv(ctx, noCompilers, append([]string{
		"pip", "compile", in, "--no-header",
		"--python-version=" + t.version, "--python-platform=" + t.platform(),
	}, options...)...)
	if err == nil || isOfNetwork(err) {
		return out, err
	}
	if m := failedMetadata.FindStringSubmatch(err.Error()); m != nil {
		failure := p.cannotBuild(m[1], err)
		if m[2] != "" {
			failure.name = m[1]
			failure.version = m[2]
		}
		return nil, failure
	}
	if strings.Contains(err.Error(), "No solution found") {
		return nil, &conflict{err.Error()}
	}
	return nil, err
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
			VCS            struct {
				Type, URL, Subdirectory string
				Commit                  string `toml:"commit-id"`
			}
		}
	}
	if err := toml.Unmarshal(text, &doc); err != nil {
		return nil, fmt.Errorf("read the output of uv: %w", err)
	}
	for _, pkg := range doc.Packages {
		if vcs := pkg.VCS; vcs.URL != "" {
			address := fmt.Sprintf("%s+%s@%s#subdirectory=%s", vcs.Type, vcs.URL, vcs.Commit, vcs.Subdirectory)
			all = append(all, choice{packages.Package{Name: pkg.Name}, strings.TrimSuffix(address, "#subdirectory=")})
			continue
		}
		best := cmp.Or(pkg.Archive, pkg.Sdist)
		name := func(f file) string { return cmp.Or(f.Name, fileName(cmp.Or(f.URL, f.Path))) }
		for _, f := range pkg.Wheels {
			if target.rank(name(f)) > target.rank(name(best)) {
				best = f
			}
		}
		if best.URL+best.Path == "" {
			return nil, &conflict{fmt.Sprintf("%s %s has no wheel for %s; %s", pkg.Name, pkg.Version, target, p.compiledAdvice())}
		}
		all = append(all, choice{url: cmp.Or(best.URL, fileURL(p.path(best.Path))), Package: packages.Package{
			Kind: packages.Wheel, Name: pkg.Name, Version: pkg.Version, Channel: fromIndex, File: name(best),
			SHA256: best.Hashes.SHA256,
		}})
	}
	return all, nil
}

// errUnlisted can mean that a list has the hashes for only one Python.
var errUnlisted = errors.New("which is not listed with --hash")

// getWheel brings a package of an index into the cache. A source archive is replaced by its wheel.
func (p *Project) getWheel(ctx context.Context, e *packages.Environment, c *choice) (err error) {
	if repository.MatchString(c.url) {
		c.Package, err = p.wheelOf(ctx, e, wanted.Requirement{Source: c.url, Where: "the dependency " + c.Name})
		return err
	}
	if err := p.download(ctx, c); err != nil {
		return err
	}
	where := "a dependency"
	var hashes []string // a package can have a line for each Python
	for _, r := range p.list.Pip {
		if c.Is(packages.NameIn(r.Text)) {
			where = r.Where
			hashes = append(hashes, r.Hashes...)
		}
	}
	if hashes != nil && !slices.Contains(hashes, c.SHA256) {
		return fmt.Errorf("%s: %s has the SHA-256 %s, %w", where, c.File, c.SHA256, errUnlisted)
	}
	if c.Package, err = p.asWheel(ctx, e, c.Package); err != nil {
		return fmt.Errorf("%s: %w", where, err)
	}
	return nil
}
