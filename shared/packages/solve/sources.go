package solve

import (
	"archive/zip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// areSourcesLocked reports whether the lock has the present state of each file and folder of the list.
func (p *Project) areSourcesLocked(ctx context.Context) (bool, error) {
	lock := p.Bundle.Definition.Lock
	for _, r := range p.list.Pip {
		if !r.IsLocal() {
			continue
		}
		own, err := p.editableOf(ctx, &lock.Environments[0], r)
		if err != nil {
			return false, err
		}
		if own != nil {
			isIt := func(l packages.Package) bool { return l.Source == own.Wheel.Source || l.SHA256 == own.Wheel.SHA256 }
			if !slices.ContainsFunc(lock.All(), isIt) {
				return false, nil
			}
			continue
		}

		state, err := p.fingerprint(ctx, r)
		if errors.Is(err, fs.ErrNotExist) {
			p.noteMissing(r.Source)
			continue
		}
		isOfSweep := p.Earlier != nil && lock == p.Earlier.Definition.Lock
		isLocked := func(state string) bool {
			return err == nil && slices.ContainsFunc(lock.All(), func(l packages.Package) bool {
				return l.Source == state || l.Source != "" && exists(p.sameNote(l, state))
			})
		}
		if isOfSweep && isLocked(state.whole) {
			continue
		}
		if err := p.checkFolder(ctx, r); err != nil {
			return false, err
		}
		if isLocked(state.sent) {
			continue
		}
		pkg, err := p.wheelOf(ctx, &lock.Environments[0], r) // a changed file need not be in the wheel
		if err != nil || !slices.ContainsFunc(lock.All(), func(l packages.Package) bool { return l.SHA256 == pkg.SHA256 }) {
			return false, err
		}
		if pkg.Source != alwaysBuilt {
			_ = os.WriteFile(p.sameNote(pkg, state.sent), nil, 0o600) // or the package is built again
		}
	}
	return true, nil
}

// sameNote is an empty file that exists if a state of the sources has given the same package as the locked state.
func (p *Project) sameNote(pkg packages.Package, state string) string {
	return filepath.Join(p.Cache, "packages", "same-"+packages.Fingerprint([]string{pkg.SHA256, state}))
}

// byProduct matches the paths in a project that are not its source.
var byProduct = lazyregexp.New(
	`/(\.git|\.DS_Store|__pycache__|[^/]+\.egg-info)$|^/(\.[^/]+|build|dist|venv|packages\.lock|definition\.toml)$`)

// sourceState has the values of Package.Source for a requirement.
type sourceState struct {
	sent  string // without the files that would not be uploaded
	whole string // a stored sweep can have a wheel with all files, and keeps it
}

func (p *Project) fingerprint(ctx context.Context, r wanted.Requirement) (state sourceState, _ error) {
	if !r.IsLocal() {
		return sourceState{packages.Fingerprint(r.Source), packages.Fingerprint(r.Source)}, nil
	}
	dir := p.realPath(r.Source)
	sums := map[string]string{}
	if err := hashTree(dir, "", nil, sums); err != nil {
		return state, err
	}
	state.whole = packages.Fingerprint(sums)

	isWithheld, err := p.withheldFrom(ctx, dir)
	if isWithheld != nil {
		maps.DeleteFunc(sums, func(name, _ string) bool { return isWithheld(filepath.Join(dir, name)) })
	}
	state.sent = packages.Fingerprint(sums)
	return state, err
}

func (p *Project) checkFolder(ctx context.Context, r wanted.Requirement) error {
	if p.CheckFolder == nil || !r.IsLocal() {
		return nil
	}
	dir := p.realPath(r.Source)
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil
	}
	return p.CheckFolder(ctx, dir)
}

// IsVersionFile reports whether a module has a name under which builds write the package's version.
func IsVersionFile(p string) bool { return versionFile.MatchString(p) }

// hashTree follows links, as a build does.
func hashTree(root, name string, parents []fs.FileInfo, sums map[string]string) error {
	info, err := os.Stat(root + name)
	switch {
	case err != nil && name == "":
		return err
	case err != nil, byProduct.MatchString(name):
		return nil
	case info.Mode().IsRegular():
		sums[name], _, err = hashFile(root + name)
		return err
	case !info.IsDir(), slices.ContainsFunc(parents, func(parent fs.FileInfo) bool { return os.SameFile(parent, info) }):
		return nil
	}
	entries, err := os.ReadDir(root + name)
	for i := 0; err == nil && i < len(entries); i++ {
		err = hashTree(root, name+"/"+entries[i].Name(), append(parents, info), sums)
	}
	return err
}

// alwaysBuilt is the Package.Source of a wheel that has files from outside its folder. Only a build shows a change.
const alwaysBuilt = "built"

// hasOnly reports whether all files of a wheel but its metadata are among some files.
func hasOnly(wheel string, sums map[string]string) bool {
	r, err := zip.OpenReader(wheel)
	if err != nil {
		return false
	}
	defer r.Close()
	known := slices.Sorted(maps.Values(sums))
	return !slices.ContainsFunc(r.File, func(f *zip.File) bool {
		data, _ := fs.ReadFile(r, f.Name) // a folder has none
		_, isKnown := slices.BinarySearch(known, fmt.Sprintf("%x", sha256.Sum256(data)))
		return !isKnown && len(data) > 0 && !strings.Contains(f.Name, ".dist-info/")
	})
}

// wheelOf returns the wheel of a requirement with a Source, or the archive that the site builds, in the cache.
func (p *Project) wheelOf(
	ctx context.Context, e *packages.Environment, r wanted.Requirement,
) (pkg packages.Package, err error) {
	own, err := p.editableOf(ctx, e, r)
	if err != nil {
		return pkg, err
	}
	if own != nil {
		return own.Wheel, nil
	}

	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", r.Where, err)
		}
	}()
	state, err := p.fingerprint(ctx, r)
	if err != nil {
		return pkg, fmt.Errorf("%w; give a directory or wheel on this machine, or the package's name in an index", err)
	}
	if err := p.checkFolder(ctx, r); err != nil {
		return pkg, err
	}
	mayReuse := !hasVariable(r.Source) && subdirectoryOf(r.Source) == "" && !p.readBuildSettings().isSet
	for _, old := range p.locked(e.Platform) {
		if old.Source == state.sent && mayReuse && p.has(old.SHA256) {
			return old, nil
		}
	}

	address := variable.ReplaceAllStringFunc(r.Source, os.ExpandEnv)
	if r.IsLocal() {
		address = fileURL(p.path(r.Source))
	}
	info, _ := os.Stat(wanted.LocalPath(address))
	isFolder := info != nil && info.IsDir()
	if isFolder || repository.MatchString(address) {
		pkg, err = p.build(ctx, e, wanted.LocalPath(address), forList)
	} else {
		pkg, err = p.wheelAt(ctx, e, address)
	}
	if err != nil {
		return pkg, err
	}
	pkg.Channel = fromLocal
	if pkg.Source != alwaysBuilt {
		pkg.Source = state.sent
	}
	return pkg, err
}

// wheelAt is wheelOf for the URL of a wheel or an archive.
func (p *Project) wheelAt(ctx context.Context, e *packages.Environment, address string) (packages.Package, error) {
	c := choice{url: address, subdirectory: subdirectoryOf(address), Package: packages.Package{File: fileName(address)}}
	if err := p.download(ctx, &c); err != nil {
		return c.Package, err
	}
	if err := p.cutToSubdirectory(ctx, e, &c); err != nil {
		return c.Package, err
	}
	return p.asWheel(ctx, e, c.Package)
}

var repository = lazyregexp.New(`^(git|hg|svn)\+`)

// originNote is the file with the SHA-256 of the archive from which a wheel was built.
func (p *Project) originNote(wheel packages.Package) string {
	return filepath.Join(p.Cache, "packages", wheel.SHA256+".from")
}

// isBuiltFrom reports whether a wheel of the cache stands for an archive. A published code keeps a wheel of unknown
// origin, because a colleague may have built it.
func (p *Project) isBuiltFrom(wheel, archive packages.Package) bool {
	origin, err := os.ReadFile(p.originNote(wheel))
	isTrusted := err != nil && p.Bundle.Definition.Script == nil
	return (isTrusted || string(origin) == archive.SHA256) && p.has(wheel.SHA256)
}

// asWheel describes a wheel of the cache, or builds one from a source archive there. An archive with compiled code
// stays as it is.
func (p *Project) asWheel(ctx context.Context, e *packages.Environment, pkg packages.Package) (packages.Package, error) {
	if m := wheelName.FindStringSubmatch(pkg.File); m != nil {
		pkg.Kind, pkg.Name, pkg.Version = packages.Wheel, packages.Normal(m[1]), m[2]
		return pkg, nil
	}
	if strings.HasSuffix(pkg.File, ".whl") {
		return pkg, fmt.Errorf("%q is not a valid wheel file name; rename the file to the name that it was built with", pkg.File)
	}
	for _, old := range p.locked(e.Platform) {
		isBuiltHere := old.Kind == packages.Wheel && old.Channel == fromLocal && old.Source == ""
		if isBuiltHere && old.Name == pkg.Name && old.Version == pkg.Version && p.isBuiltFrom(old, pkg) && !p.readBuildSettings().isSet {
			old.Build = ""
			return old, nil
		}
	}
	dir, err := p.scratch()
	if err != nil {
		return pkg, err
	}
	defer os.RemoveAll(dir)
	archive := filepath.Join(dir, filepath.Base(pkg.File))
	if err := copyFile(archive, p.Path(pkg)); err != nil {
		return pkg, err
	}
	why := forList
	if pkg.Channel == fromIndex {
		why = forIndex
	}

	settings := p.readBuildSettings()
	wheel, err := pkg, errCompiled
	if !settings.namesPackage(pkg.Name) {
		wheel, err = p.buildPure(ctx, e, archive, why, pkg.SHA256)
	}
	if settings.namesPackage(wheel.Name) { // only the build shows the name of an archive from a path or URL
		err = errCompiled
	}
	if err == nil {
		err = os.WriteFile(p.originNote(wheel), []byte(pkg.SHA256), 0o600)
	}
	if !errors.Is(err, errCompiled) {
		return wheel, err
	}
	pkg.Kind = packages.Archive
	if why == forIndex {
		return pkg, nil
	}
	return p.nameArchive(ctx, e, pkg, archive)
}
