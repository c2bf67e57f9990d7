package solve

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/packages"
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
		if pkg.Kind == packages.Archive || pythonOf(e).rank(pkg.File) > 0 {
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
