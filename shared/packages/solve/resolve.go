package solve

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// resolution chooses the wheels of one draft.
type resolution struct {
	*Project
	draft  *draft
	target python
	dir    string // temporary

	lines   []string                    // the requirements, for uv
	own     map[string]packages.Package // the wheels of files, folders and URLs, by their names
	inConda map[string]provision        // by the names for pip

	overrides string // a file; see overrideURLs

	lacking []string      // NAME==VERSION that uv has chosen, and that have no wheel
	failed  []*buildError // those of them that cannot be built
}

// provision is a Python package that conda installs.
type provision struct {
	distribution
	conda string // the name of its conda package
	stub  string // the path of a wheel with its metadata
}

// choose returns the wheels that uv would install, in the cache. If a source archive is neither built here nor left to the
// site, its package is limited to the versions that have wheels.
func (r *resolution) choose(ctx context.Context) ([]choice, error) {
	var pins []pin
	for _, pkg := range r.locked(r.draft.Platform) {
		if pkg.IsFromPip() && pkg.Source == "" {
			pins = append(pins, pin{name: pkg.Name, version: pkg.Version})
		}
	}
	for {
		chosen, err := keeping(pins, func(pins []pin) ([]choice, error) { return r.solve(ctx, pins) })
		if err == nil {
			chosen, err = r.get(ctx, chosen)
		}
		failure := failedBuild(err)
		if failure == nil || failure.name == "" || slices.Contains(r.options(), onlyBinary+failure.name) {
			return chosen, err
		}
		r.failed = append(r.failed, failure)
		r.lacks(failure.name, failure.version)
	}
}

func (r *resolution) lacks(name, version string) {
	if line := name + "==" + version; !slices.Contains(r.lacking, line) {
		r.lacking = append(r.lacking, line)
	}
}

const onlyBinary = "--only-binary="

func (r *resolution) options() (options []string) {
	options = r.readBuildSettings().solverOptions()
	for _, name := range r.list.OnlyWheels {
		if name != wanted.AllPackages {
			options = append(options, onlyBinary+name)
		}
	}
	for _, failure := range r.failed {
		options = append(options, onlyBinary+failure.name)
	}
	return options
}

// get brings the packages that conda does not install into the cache, as wheels or as archives for the site.
func (r *resolution) get(ctx context.Context, chosen []choice) (wheels []choice, err error) {
	for _, c := range chosen {
		if p, isProvided := r.inConda[c.Name]; isProvided && c.File == filepath.Base(p.stub) && c.Version == p.Version {
			continue
		}
		if pkg, isOwn := r.own[c.Name]; isOwn {
			wheels = append(wheels, choice{Package: pkg})
			continue
		}

		isArchive := !strings.HasSuffix(c.File, ".whl") && !repository.MatchString(c.url)
		if isArchive {
			r.lacks(c.Name, c.Version)
		}
		wheel := c
		err := r.getWheel(ctx, &r.draft.Environment, &wheel)
		if failure := failedBuild(err); failure != nil && isArchive {
			failure.name = c.Name
			failure.version = c.Version
		}
		if err != nil {
			return nil, err
		}
		wheels = append(wheels, wheel)
	}
	return wheels, nil
}

// olderPython returns a Python that is worth a try, or 0.
func (r *resolution) olderPython(ctx context.Context, hasConflict bool) (int, error) {
	minor, err := r.newestWithWheels(ctx, r.target, r.lacking)
	if err != nil {
		return 0, err
	}
	if minor < r.target.minor {
		return minor, nil
	}
	for minor--; hasConflict && minor >= oldestPython; minor-- {
		_, err := r.preferringConda(ctx, r.target.series(minor), nil, r.options())
		if failure := failedBuild(err); err == nil || failure != nil && failure.name != "" {
			return minor, nil
		}
	}
	return 0, nil
}

// explain adds to an error the builds that have led to it, and a way out.
func (r *resolution) explain(err error) error {
	advice := r.advice(
		"Set the versions of Python, and of the packages that conda installs, in the definition's conda list, as "+
			`in conda = ["python=3.12", "numpy<2"].`,
		"Correct the name or allow other versions. To choose the Python version, write it into the file "+
			".python-version.")
	err = explain(err, r.list.Pip, fmt.Sprintf("The packages were being chosen for %s. %s", r.target, advice))
	for _, failure := range r.failed {
		err = errors.Join(failure, err)
	}
	return err
}

// report tells the user if a wheel is not what uv would choose, or takes the place of a conda package.
func (r *resolution) report(c choice) {
	for _, failure := range r.failed {
		if failure.name == c.Name {
			r.draft.notef("Warning: using %s %s, because version %s has no wheel for %s and cannot be built as "+
				"pure Python.",
				c.Name, c.Version, failure.version, r.target)
		}
	}
	if p, isProvided := r.inConda[c.Name]; isProvided && !r.isOnlyPython() {
		isSame := func(locked packages.Package) bool { return locked.SHA256 == c.SHA256 }
		if !slices.ContainsFunc(r.locked(r.draft.Platform), isSame) { // otherwise conda was asked for it before
			r.draft.replaced = append(r.draft.replaced, pin{name: p.conda, version: c.Version})
		}
		r.draft.notef("Note: the wheel of %s %s replaces version %s, which conda installs.",
			c.Name, c.Version, p.Version)
	}
}

// errUnlisted can mean that a list has the hashes for only one Python.
var errUnlisted = errors.New("which is not listed with --hash")

// getWheel brings a package of an index into the cache. A source archive of pure Python is replaced by its wheel.
func (p *Project) getWheel(ctx context.Context, e *packages.Environment, c *choice) (err error) {
	if repository.MatchString(c.url) {
		c.Package, err = p.wheelOf(ctx, e, wanted.Requirement{Source: c.url, Where: "the dependency " + c.Name})
		return err
	}
	if isKnownWheel := strings.HasSuffix(c.File, ".whl") && p.inspected(c.SHA256) != nil; !isKnownWheel {
		if err := p.download(ctx, c); err != nil {
			return err
		}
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
	if err := p.cutToSubdirectory(ctx, e, c); err != nil {
		return fmt.Errorf("%s: %w", where, err)
	}
	if c.Package, err = p.asWheel(ctx, e, c.Package); err != nil {
		return fmt.Errorf("%s: %w", where, err)
	}
	if c.Kind == packages.Wheel && c.Channel == fromLocal && c.isOfIndex && p.isAtPyPI(ctx, e, c.url) {
		c.Build = packages.FromPyPI
	}
	return nil
}
