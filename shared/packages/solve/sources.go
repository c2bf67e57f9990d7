package solve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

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
		source, err := p.fingerprint(r)
		if errors.Is(err, fs.ErrNotExist) {
			p.noteMissing(r.Source)
			continue
		}
		if err == nil && slices.ContainsFunc(lock.All(), func(l packages.Package) bool { return l.Source == source }) {
			continue
		}
		pkg, err := p.wheelOf(ctx, &lock.Environments[0], r) // a changed file need not be in the wheel
		if err != nil || !slices.ContainsFunc(lock.All(), func(l packages.Package) bool { return l.SHA256 == pkg.SHA256 }) {
			return false, err
		}
	}
	return true, nil
}

// byProduct matches the paths in a project that are not its source.
var byProduct = regexp.MustCompile(`(^|/)(\.[^/]+|__pycache__|[^/]+\.egg-info|packages\.lock|definition\.toml)$|^(build|dist|venv)$`)

// fingerprint returns Package.Source.
func (p *Project) fingerprint(r wanted.Requirement) (string, error) {
	if !r.IsLocal() {
		return packages.Fingerprint(r.Source), nil
	}
	root, err := filepath.EvalSymlinks(p.path(r.Source))
	if err != nil {
		return "", err
	}
	sums := map[string]string{}
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		name := strings.TrimPrefix(filepath.ToSlash(path[len(root):]), "/")
		if isLeftOut := byProduct.MatchString(name); isLeftOut && entry.IsDir() {
			return fs.SkipDir
		} else if isLeftOut || err != nil {
			return err
		}
		if info, broken := os.Stat(path); broken == nil && info.Mode().IsRegular() {
			sums[name], _, err = hashFile(path)
		}
		return err
	})
	return packages.Fingerprint(sums), err
}

// wheelOf returns the wheel of a requirement with a Source, in the cache.
func (p *Project) wheelOf(ctx context.Context, e *packages.Environment, r wanted.Requirement) (pkg packages.Package, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", r.Where, err)
		}
	}()
	source, err := p.fingerprint(r)
	if err != nil {
		return pkg, err
	}
	for _, old := range p.locked(e.Platform) {
		if old.Source == source && p.has(old.SHA256) {
			return old, nil
		}
	}

	address := variable.ReplaceAllStringFunc(r.Source, os.ExpandEnv)
	if r.IsLocal() {
		address = fileURL(p.path(r.Source))
	}
	if info, _ := os.Stat(wanted.LocalPath(address)); info != nil && info.IsDir() || repository.MatchString(address) {
		pkg, err = p.build(ctx, e, wanted.LocalPath(address))
	} else {
		c := choice{url: address, Package: packages.Package{File: fileName(address)}}
		if err = p.download(ctx, &c); err == nil {
			pkg, err = p.asWheel(ctx, e, c.Package)
		}
	}
	if err == nil {
		pkg.Channel = fromLocal
		pkg.Source, err = p.fingerprint(r) // a build can write a file with the version
	}
	return pkg, err
}

var repository = regexp.MustCompile(`^(git|hg|svn)\+`)

// asWheel describes a wheel of the cache, or builds one from a source archive there.
func (p *Project) asWheel(ctx context.Context, e *packages.Environment, pkg packages.Package) (packages.Package, error) {
	if m := wheelName.FindStringSubmatch(pkg.File); m != nil {
		pkg.Kind, pkg.Name, pkg.Version = packages.Wheel, packages.Normal(m[1]), m[2]
		return pkg, nil
	}
	if strings.HasSuffix(pkg.File, ".whl") {
		return pkg, fmt.Errorf("%q is not the name of a wheel; give the file the name with which it was built", pkg.File)
	}
	for _, old := range p.locked(e.Platform) {
		if old.Channel == fromLocal && old.Source == "" && old.Name == pkg.Name && old.Version == pkg.Version &&
			p.has(old.SHA256) {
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
	return p.build(ctx, e, archive)
}

// build makes a wheel from a folder, a source archive or a repository.
func (p *Project) build(ctx context.Context, e *packages.Environment, source string) (pkg packages.Package, err error) {
	if err := p.openTools(ctx, e); err != nil {
		return pkg, err
	}
	dir, err := p.scratch()
	if err != nil {
		return pkg, err
	}
	defer os.RemoveAll(dir)

	name := filepath.Base(source)
	p.notef("Building a wheel from %s.", name)
	if repository.MatchString(source) {
		_, err = p.run(ctx, reproducible, p.tools.python, "-m", "pip", "wheel", "--no-deps", "--wheel-dir", dir, source)
	} else {
		leftover := filepath.Join(source, "build") // setuptools would put deleted modules from there into the next wheel
		if _, err := os.Lstat(leftover); errors.Is(err, fs.ErrNotExist) {
			defer os.RemoveAll(leftover)
		}
		_, err = p.uv(ctx, "build", "--wheel", "--out-dir", dir, source)
	}
	if err != nil {
		lines := strings.Split(err.Error(), "\n")
		return pkg, fmt.Errorf("%s cannot be built. If it has compiled code, %s. The build ended with:\n%s",
			name, compiledAdvice, strings.Join(lines[max(0, len(lines)-20):], "\n"))
	}
	built, _ := fs.Glob(os.DirFS(dir), "*-none-any.whl") // the pattern is valid
	if len(built) != 1 {
		return pkg, fmt.Errorf("%s has compiled code, which would fit only this machine, and not %s; %s",
			name, pythonOf(e), compiledAdvice)
	}
	pkg.File, pkg.Channel = built[0], fromLocal
	if err := p.keepFile(&pkg, filepath.Join(dir, pkg.File)); err != nil {
		return pkg, err
	}
	return p.asWheel(ctx, e, pkg)
}
