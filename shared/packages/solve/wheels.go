package solve

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// The channels of packages that are not from conda.
const (
	fromIndex = "index"
	fromLocal = packages.LocalChannel
)

// addWheels adds the packages of pip. None replaces a conda package whose version the list states.
func (p *Project) addWheels(ctx context.Context, d *draft, provided []provision) error {
	dir, err := p.scratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r := &resolution{Project: p, draft: d, target: pythonOf(&d.Environment), dir: dir, inConda: map[string]provision{}}
	if p.list.UV != nil {
		if err := p.openSolver(ctx, r.target); err != nil {
			return err
		}
		if d.older, err = r.olderPython(ctx, false); err != nil {
			return err
		}
		return r.addExported(ctx)
	}
	if err := r.prepare(ctx, provided); err != nil {
		return err
	}

	chosen, failure := r.choose(ctx)
	if failure != nil && p.list.File != "" && isOfSyntax(failure) {
		return r.addWithoutFile(ctx, provided, failure)
	}
	if failure != nil && !isFinal(failure) {
		return failure
	}
	if staysLocked := failure == nil && p.isLocked(d.Platform, r.target); !staysLocked {
		if d.older, err = r.olderPython(ctx, isConflict(failure)); err != nil {
			return err
		}
	}
	if failure != nil {
		if order := r.indexOrder(); order != "" && isConflict(failure) {
			failure = fmt.Errorf("%w\n%s", failure, order)
		}
		return r.explain(failure)
	}

	isFirstPlatform := slices.Index(p.Bundle.Definition.Packages.Platforms, d.Platform) <= 0
	if order := r.indexOrder(); order != "" && isFirstPlatform {
		d.notes = append(d.notes, order)
	}
	for _, c := range chosen {
		r.report(c)
		if _, err := p.add(&d.Environment, c.Package); err != nil {
			return err
		}
	}
	return nil
}

var ofSyntax = lazyregexp.New(`^uv\S*: (?:warning: .*\n)*error: (?:Unexpected|Expected|Couldn't parse|Error parsing|Failed to parse|Unsupported)`)

func isOfSyntax(err error) bool { return ofSyntax.MatchString(err.Error()) }

// addWithoutFile gives uv the entries as lines, because pip reads some files that uv cannot read.
func (r *resolution) addWithoutFile(ctx context.Context, provided []provision, withFile error) error {
	list := *r.list
	list.File = ""
	r.list = &list
	err := r.addWheels(ctx, r.draft, provided)
	if err != nil && isOfSyntax(err) {
		return withFile // it names the user's line
	}
	return err
}

// prepare writes the wheels that uv finds in no index.
func (r *resolution) prepare(ctx context.Context, provided []provision) (err error) {
	if r.lines, r.own, err = r.requirements(ctx, r.draft, r.dir); err != nil {
		return err
	}
	if err := r.overrideURLs(); err != nil {
		return err
	}
	for _, p := range slices.Backward(provided) {
		_, isOwn := r.own[p.Name]
		if isOwn && r.statesVersion(p) {
			return fmt.Errorf("%s is listed under both pip and conda; remove it from one of the lists", p.Name)
		}
		if isOwn {
			continue
		}
		if p.stub, err = p.writeWheel(r.dir); err != nil {
			return err
		}
		r.inConda[p.Name] = p
	}
	return r.openSolver(ctx, r.target)
}

// overrideURLs makes uv take the copy of a package with a URL, also where the metadata of the user's project name that URL.
func (r *resolution) overrideURLs() error {
	var lines []string
	for _, line := range r.lines {
		pkg, isOwn := r.own[packages.NameIn(line)]
		isItsURL := func(listed wanted.Requirement) bool {
			return !listed.IsLocal() && packages.Fingerprint(listed.Source) == pkg.Source
		}
		if isOwn && slices.ContainsFunc(r.list.Pip, isItsURL) {
			lines = append(lines, line)
		}
	}
	if lines == nil {
		return nil
	}
	r.overrides = filepath.Join(r.dir, "urls.txt")
	return os.WriteFile(r.overrides, []byte(strings.Join(lines, "\n")), 0o600)
}

// requirements returns the lines that uv gets besides the list's File, and by their names the wheels of those that are
// files, folders or URLs.
func (p *Project) requirements(
	ctx context.Context, d *draft, dir string,
) (lines []string, own map[string]packages.Package, err error) {
	e := &d.Environment
	own = map[string]packages.Package{}
	entries := p.list.Pip
	if p.list.File != "" {
		entries = entries[p.list.InFile:]
	} else {
		lines = slices.Clone(p.list.Verbatim)
	}
	for _, r := range entries {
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
		if err := copyFile(file, p.pathForSolver(pkg)); err != nil {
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
