package solve

import (
	"archive/zip"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/atomicfile"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// addExported adds exactly the files that uv has locked, and then the packages that were asked for besides.
func (r *resolution) addExported(ctx context.Context) error {
	entries, err := r.exportedFor(ctx, r.target)
	if err != nil {
		return err
	}
	if err := r.checkEnvironments(ctx); err != nil {
		return err
	}

	var wheels []choice
	for _, entry := range entries {
		got, err := r.getExported(ctx, entry)
		if err != nil {
			return err
		}
		wheels = append(wheels, got...)
	}

	more, err := r.chooseOnTop(ctx, wheels)
	if err != nil {
		return err
	}
	wheels = slices.DeleteFunc(wheels, func(c choice) bool {
		return slices.ContainsFunc(more, func(other choice) bool { return other.Name == c.Name })
	})
	for _, c := range slices.Concat(wheels, more) {
		if _, err := r.add(&r.draft.Environment, c.Package); err != nil {
			return err
		}
	}
	return nil
}

// exportedFor returns the entries whose markers are true for a target, with the files that uv's settings allow.
func (p *Project) exportedFor(ctx context.Context, target python) ([]pylockEntry, error) {
	all, err := p.exported(ctx)
	if err != nil {
		return nil, err
	}
	var markers []string
	for _, e := range all {
		markers = append(markers, e.Marker)
	}
	holds, err := p.evaluate(ctx, target, markers)
	if err != nil {
		return nil, err
	}

	settings := p.readBuildSettings()
	var entries []pylockEntry
	for _, e := range all {
		if !holds[e.Marker] {
			continue
		}
		if err := settings.limitFiles(&e); err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// evaluate returns the markers that are true for a target. uv evaluates each marker on an empty wheel.
func (p *Project) evaluate(ctx context.Context, target python, markers []string) (map[string]bool, error) {
	dir, err := p.scratch()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	var lines []string
	names := map[string]string{} // by marker
	for _, marker := range markers {
		if marker == "" || names[marker] != "" {
			continue
		}
		names[marker] = fmt.Sprint("marker", len(names))
		wheel, err := distribution{Name: names[marker], Version: "1"}.writeWheel(dir)
		if err != nil {
			return nil, err
		}
		lines = append(lines, names[marker]+" @ "+fileURL(wheel)+" ; "+marker)
	}
	holds := map[string]bool{"": true}
	if lines == nil {
		return holds, nil
	}

	holding, err := p.compile(ctx, target, lines, nil, "--no-deps", "--no-config", "--offline")
	for marker, name := range names {
		holds[marker] = slices.ContainsFunc(holding, func(e pylockEntry) bool { return e.Name == name })
	}
	return holds, err
}

// checkEnvironments refuses a lock file that is only for other platforms, because it lacks the packages of Linux.
func (r *resolution) checkEnvironments(ctx context.Context) error {
	holds, err := r.evaluate(ctx, r.target, r.environments)
	if err != nil || len(r.environments) == 0 || slices.ContainsFunc(r.environments, func(m string) bool { return holds[m] }) {
		return err
	}
	return &conflict{fmt.Sprintf("the environments in %s are %s, and do not include %s; lock the project for Linux too",
		r.list.UV.Lock, strings.Join(r.environments, ", "), r.target)}
}

// getExported brings the file of an entry into the cache.
func (r *resolution) getExported(ctx context.Context, entry pylockEntry) ([]choice, error) {
	if local := cmp.Or(entry.Directory.Path, entry.Archive.Path); local != "" && entry.Archive.Subdirectory == "" {
		pkg, err := r.wheelOf(ctx, &r.draft.Environment, r.requirementFor(entry.Name, local))
		if err == nil && entry.Directory.Path == "" && strings.HasSuffix(local, ".whl") && r.target.rank(pkg.File) == 0 {
			err = &conflict{fmt.Sprintf("%s is not compatible with %s; %s", pkg.File, r.target, r.compiledAdvice())}
		}
		return []choice{{Package: pkg}}, err
	}

	c, err := r.choiceOf(entry, r.target)
	if err != nil {
		return nil, err
	}
	got, err := r.get(ctx, []choice{c})
	if err == nil && entry.Archive.URL != "" { // no index has it
		got[0].Channel = fromLocal
		got[0].Source = packages.Fingerprint(entry.Archive.URL)
	}
	return got, err
}

// requirementFor returns the entry of the list for a local package. Only these entries are checked for changes.
func (r *resolution) requirementFor(name, local string) wanted.Requirement {
	for _, listed := range r.list.Pip {
		if listed.IsLocal() && r.realPath(listed.Source) == r.realPath(local) {
			return listed
		}
	}
	r.draft.notef("Warning: the job gets %s as it is now in %s. After an edit of that package, add --update-packages.", name, local)
	return wanted.Requirement{Source: local, Where: "the dependency " + name}
}

// chooseOnTop solves the entries that uv has not locked. As with "uv run --with", a locked package is replaced only if
// they need another version of it.
func (r *resolution) chooseOnTop(ctx context.Context, locked []choice) ([]choice, error) {
	more := slices.DeleteFunc(slices.Clone(r.list.Pip[r.list.InFile:]), func(r wanted.Requirement) bool { return r.IsFromPip })
	if len(more) == 0 {
		return nil, nil
	}
	var provided []provision
	for _, c := range locked {
		provided = append(provided, provision{distribution: r.distributionOf(c.Package)})
	}

	project := *r.Project
	project.list = &wanted.List{Pip: more, Options: r.listOptions()}
	top := &resolution{Project: &project, draft: r.draft, target: r.target, dir: r.dir, inConda: map[string]provision{}}
	if err := top.prepare(ctx, provided); err != nil {
		return nil, err
	}
	chosen, err := top.choose(ctx)
	if err != nil {
		return nil, top.explain(err)
	}
	for _, c := range chosen {
		if old, isLocked := top.inConda[c.Name]; isLocked {
			r.draft.notef("Note: the added packages need %s %s, which replaces the locked version %s.", c.Name, c.Version, old.Version)
		}
	}
	return chosen, nil
}

// distributionOf includes the optional dependencies if the package is a wheel.
func (p *Project) distributionOf(pkg packages.Package) distribution {
	plain := distribution{Name: pkg.Name, Version: pkg.Version}
	wheel, err := zip.OpenReader(p.Path(pkg))
	if err != nil {
		return plain
	}
	defer wheel.Close()

	names, _ := fs.Glob(wheel, "*.dist-info/METADATA") // the pattern is valid
	for _, name := range names {
		if metadata, err := wheel.Open(name); err == nil {
			plain.Extras = readMetadata(metadata, pkg).Extras
		}
	}
	return plain
}

// newestExported is newestWithWheels for the packages that uv has locked.
func (p *Project) newestExported(ctx context.Context, t python) (int, error) {
	needsOlder := func(target python) func(pylockEntry) bool {
		return func(e pylockEntry) bool {
			fitsOlder := func(f *pylockFile) bool { return target.olderFor(f.name()) > 0 }
			return target.rank(e.bestFor(target).name()) == 0 && slices.ContainsFunc(e.files(), fitsOlder)
		}
	}
	for target := t; target.minor >= oldestPython; target = t.series(target.minor - 1) {
		entries, err := p.exportedFor(ctx, target)
		if err != nil {
			return 0, err
		}
		if !slices.ContainsFunc(entries, needsOlder(target)) {
			return target.minor, nil
		}
	}
	return t.minor, nil
}

// fetchExported downloads packages from the places that uv has locked, and returns those that are still missing.
func (p *Project) fetchExported(
	ctx context.Context, e *packages.Environment, missing []packages.Package,
) ([]packages.Package, error) {
	if p.list.UV == nil || len(missing) == 0 {
		return missing, nil
	}
	target := pythonOf(e)
	if err := p.openSolver(ctx, target); err != nil {
		return missing, err
	}
	entries, err := p.exportedFor(ctx, target)
	if err != nil {
		return missing, err
	}

	for _, entry := range entries {
		c, err := p.choiceOf(entry, target)
		if err != nil || !slices.ContainsFunc(missing, func(pkg packages.Package) bool { return pkg.Is(c.Name) }) {
			continue
		}
		if err := p.getWheel(ctx, e, &c); err != nil {
			return missing, err
		}
	}
	return slices.DeleteFunc(missing, func(pkg packages.Package) bool { return p.has(pkg.SHA256) }), nil
}

// pathWithUV returns the place of the list's lock in the cache, given the place for its entries alone. The entries do
// not show uv's settings, or the files that uv has locked, so these have a lock of their own.
func (p *Project) pathWithUV(ofEntries string) string {
	settings := p.solverSettings()
	project := p.list.UV
	if project == nil && (settings == nil || len(p.list.Pip) == 0) {
		return ofEntries
	}
	if project == nil {
		return p.cachedLock([]any{filepath.Base(ofEntries), packages.Fingerprint(settings)})
	}

	file, lock := p.uvPaths()
	sum, _, _ := hashFile(lock) // a script may have none
	state := packages.Fingerprint([]any{sum, project.Settings, settings})
	return p.cachedLock([]any{filepath.Base(ofEntries), file, state, project.Options})
}

func writeInCache(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(path, []byte(text), 0o600)
}
