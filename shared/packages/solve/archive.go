package solve

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

var (
	compiledSource = lazyregexp.New(`(?i)\.(c|cc|cpp|cxx|f|f77|f90|f95|pyx|rs)$`)
	includedSource = lazyregexp.New(`(?i)\.(h|hh|hpp|hxx|inc|pxd|pxi|pyx|pyf)$`)
	sdistName      = lazyregexp.New(`^(.+)-([^-]+)\.tar\.gz$`)
	archiveEnding  = lazyregexp.New(`(\.tar)?\.\w+$`)
)

// hasCompiledSources is for a build that has failed before it called a compiler, perhaps for lack of a library.
func hasCompiledSources(source string) bool {
	return slices.ContainsFunc(namesIn(source), compiledSource.MatchString)
}

// namesIn returns the files of a folder or an archive, as far as it can be read.
func namesIn(source string) (names []string) {
	if info, err := os.Stat(source); err != nil || info.IsDir() {
		return projectFiles(source)
	}
	if r, err := zip.OpenReader(source); err == nil {
		defer r.Close()
		for _, f := range r.File {
			names = append(names, f.Name)
		}
		return names
	}

	f, err := os.Open(source)
	if err != nil {
		return nil
	}
	defer f.Close()
	unpacked, err := gzip.NewReader(f)
	if err != nil {
		return nil
	}
	for r := tar.NewReader(unpacked); ; {
		header, err := r.Next()
		if err != nil {
			return names
		}
		names = append(names, header.Name)
	}
}

// projectFiles returns the files and links of a folder, without by-products and installed environments.
func projectFiles(dir string) (names []string) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil, name == ".":
		case entry.Type().IsRegular(), entry.Type() == fs.ModeSymlink:
			names = append(names, name)
		case entry.IsDir() && (byProduct.MatchString("/"+name) || isEnvironment(filepath.Join(dir, name))):
			return fs.SkipDir
		}
		return nil
	})
	return names
}

// nameArchive describes an archive that the list names by its path or URL. Such a file can be called main.zip.
func (p *Project) nameArchive(
	ctx context.Context, e *packages.Environment, pkg packages.Package, file string,
) (packages.Package, error) {
	found, err := p.solveWheels(ctx, e, []string{fileURL(file)}, nil, "--no-deps")
	if err != nil || len(found) != 1 {
		return pkg, cmp.Or(err, fmt.Errorf("%s is not a Python package", pkg.File))
	}
	pkg.Name = found[0].Name
	pkg.Version = found[0].Version
	pkg.File = archiveTop(pkg) + archiveEnding.FindString(pkg.File)
	return pkg, nil
}

func archiveTop(pkg packages.Package) string {
	return strings.ReplaceAll(pkg.Name, "-", "_") + "-" + pkg.Version
}

// unpack unpacks a source archive next to it, and returns the folder of the package.
func (p *Project) unpack(ctx context.Context, file string) (string, error) {
	dir := filepath.Join(filepath.Dir(file), "unpacked")
	_, err := p.run(ctx, nil, p.tools.python, "-I", "-c", "import shutil, sys; shutil.unpack_archive(*sys.argv[1:])", file, dir)
	if entries, _ := os.ReadDir(dir); len(entries) == 1 && entries[0].IsDir() {
		dir = filepath.Join(dir, entries[0].Name())
	}
	return dir, err
}

// subdirectoryOf returns where the package is in the archive at a URL, or "".
func subdirectoryOf(address string) string {
	_, fragment, hasFragment := strings.Cut(address, "#")
	if !hasFragment || repository.MatchString(address) {
		return ""
	}
	options, _ := url.ParseQuery(fragment) // the other options still count
	return options.Get("subdirectory")
}

// cutToSubdirectory replaces an archive of the cache by one that has only the package, because sites build the top.
func (p *Project) cutToSubdirectory(ctx context.Context, e *packages.Environment, c *choice) error {
	if c.subdirectory == "" {
		return nil
	}
	if err := p.openTools(ctx, pythonOf(e)); err != nil {
		return err
	}
	dir, err := p.scratch()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	file := filepath.Join(dir, filepath.Base(c.File))
	if err := copyFile(file, p.Path(c.Package)); err != nil {
		return err
	}
	top, err := p.unpack(ctx, file)
	if err != nil {
		return err
	}
	source := filepath.Join(top, c.subdirectory)
	if !filepath.IsLocal(c.subdirectory) || !exists(source) {
		return fmt.Errorf("%s has no subdirectory %q", c.File, c.subdirectory)
	}

	packed, err := packFiles("package", filesToPack(source, source, nil))
	if err != nil {
		return err
	}
	c.Package = packages.Package{File: "package.zip", Channel: fromLocal}
	return p.Keep(&c.Package, packed)
}

// packSources makes the source archive of a folder or a repository, in the cache.
func (p *Project) packSources(ctx context.Context, source string) (pkg packages.Package, err error) {
	dir, err := p.scratch()
	if err != nil {
		return pkg, err
	}
	defer os.RemoveAll(dir)

	name := filepath.Base(withoutLogins(source))
	p.notef("Packing the sources of %s.", name)
	work := workCopy{root: filepath.Join(p.realPath(dir), "copy"), maxCopied: copiedForArchive}
	if repository.MatchString(source) {
		source, err = p.checkOut(ctx, source, filepath.Join(dir, "checkout"))
	} else {
		work.isLeftOut, err = p.withheldFrom(ctx, p.realPath(source))
	}
	if err != nil {
		return pkg, err
	}
	original := p.realPath(source)
	for _, needed := range []string{"pyproject.toml", "setup.py", "setup.cfg"} {
		if file := filepath.Join(original, needed); exists(file) && work.isLeftOut != nil && work.isLeftOut(file) {
			return pkg, fmt.Errorf("%s has compiled code, and the site needs its %s to build it; upload that file", name, needed)
		}
	}
	if err := p.copyFolders(ctx, work, original); err != nil {
		return pkg, err
	}
	source = below(work.root, original)
	own := projectFiles(source) // before the build adds any

	if err := p.buildSdist(ctx, source, dir); err != nil {
		if isOfNetwork(err) {
			return pkg, fmt.Errorf("%s cannot be built: %w", name, err)
		}
		return pkg, p.cannotBuild(name, err)
	}
	built, _ := fs.Glob(os.DirFS(dir), "*-*.tar.gz") // the pattern is valid
	if len(built) != 1 {
		return pkg, fmt.Errorf("the build backend of %s has made no source archive", name)
	}
	unpacked, err := p.unpack(ctx, filepath.Join(dir, built[0]))
	if err != nil {
		return pkg, err
	}

	m := sdistName.FindStringSubmatch(built[0])
	pkg = packages.Package{Kind: packages.Archive, Name: packages.Normal(m[1]), Version: m[2], Channel: fromLocal}
	pkg.File = archiveTop(pkg) + ".zip"
	packed, err := packFiles(archiveTop(pkg), filesToPack(unpacked, source, own))
	if err != nil {
		return pkg, err
	}
	p.noteLeftOutHeaders(name, original, own)
	err = p.Keep(&pkg, packed)
	return pkg, err
}

// noteLeftOutHeaders names the headers that a build at the site may miss.
func (p *Project) noteLeftOutHeaders(name, dir string, packed []string) {
	left := slices.DeleteFunc(projectFiles(dir), func(file string) bool {
		return !includedSource.MatchString(file) || slices.Contains(packed, file)
	})
	if len(left) > 0 {
		p.warnf("The site builds %s without the headers that are not uploaded, such as %s. If the build needs one, "+
			"add it with --with.", name, strings.Join(left[:min(3, len(left))], ", "))
	}
}

// buildSdist must get a copy of the project.
func (p *Project) buildSdist(ctx context.Context, source, out string) error {
	before, _ := os.ReadDir(source) // it was just written
	args := []string{"build", "--sdist", "--out-dir", out, source}
	env := noCompilers
	_, err := p.uv(ctx, env, args...)
	if err != nil && strings.Contains(err.Error(), noCompiler) { // as with Meson
		env = nil
		_, err = p.uv(ctx, env, args...)
	}

	// setuptools collects the files in a folder NAME-VERSION, packs all that it finds there, and deletes the folder.
	wasPacked := func(entry fs.DirEntry) bool { return exists(filepath.Join(out, entry.Name()+".tar.gz")) }
	if err == nil && slices.ContainsFunc(before, wasPacked) {
		_, err = p.uv(ctx, env, args...)
	}
	return err
}

// checkOut clones a URL such as git+https://host/path@revision#subdirectory=lib, and returns the package's folder.
func (p *Project) checkOut(ctx context.Context, source, dir string) (string, error) {
	address, isGit := strings.CutPrefix(source, "git+")
	u, err := url.Parse(address)
	if !isGit || err != nil {
		return "", fmt.Errorf("%s has compiled code, which Consort takes only from git; list a local copy of it", path.Base(source))
	}
	options, _ := url.ParseQuery(u.Fragment) // pip has accepted it
	u.Fragment = ""
	revision := "HEAD"
	if i := strings.LastIndex(u.Path, "@"); i >= 0 {
		u.Path, revision = u.Path[:i], u.Path[i+1:]
	}

	if _, err := p.run(ctx, nil, "git", "clone", "--quiet", "--", u.String(), dir); err != nil {
		return "", err
	}
	if _, err := p.run(ctx, nil, "git", "-C", dir, "checkout", "--quiet", revision, "--"); err != nil {
		// A clone lacks references such as refs/pull/1/head.
		if _, err := p.run(ctx, nil, "git", "-C", dir, "fetch", "--quiet", "--", "origin", revision); err != nil {
			return "", err
		}
		if _, err := p.run(ctx, nil, "git", "-C", dir, "checkout", "--quiet", "FETCH_HEAD"); err != nil {
			return "", err
		}
	}
	_, err = p.run(ctx, nil, "git", "-C", dir, "submodule", "update", "--quiet", "--init", "--recursive")
	return filepath.Join(dir, options.Get("subdirectory")), err
}

// filesToPack returns the paths of files by their names in the archive. "pip install ." needs no MANIFEST.in, so many
// projects have none, and their source archives lack headers and the files that setup.py reads.
func filesToPack(unpacked, project string, names []string) map[string]string {
	files := map[string]string{}
	described := description(project)
	for _, name := range names {
		if (includedSource.MatchString(name) || described[name] != "") && exists(filepath.Join(project, name)) {
			files[name] = filepath.Join(project, name)
		}
	}
	_ = fs.WalkDir(os.DirFS(unpacked), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[name] = filepath.Join(unpacked, name)
		}
		return nil
	})

	// Cython writes paths of this machine into its output, and runs again at the site.
	if slices.ContainsFunc(buildSystemOf(project).Requires, func(r string) bool { return packages.NameIn(r) == "cython" }) {
		maps.DeleteFunc(files, func(name, file string) bool {
			if files[strings.TrimSuffix(name, path.Ext(name))+".pyx"] == "" {
				return false
			}
			text, _ := readLimited(file) // packFiles reports the error
			return bytes.HasPrefix(text, []byte("/* Generated by Cython"))
		})
	}
	return files
}

// packFiles returns a zip file that has the same bytes on every machine.
func packFiles(top string, files map[string]string) (*bytes.Buffer, error) {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		info, err := os.Stat(files[name])
		if err != nil {
			return nil, err
		}
		data, err := os.ReadFile(files[name])
		if err != nil {
			return nil, err
		}
		store(w, top+"/"+name, data, nameIsUTF8, info.Mode()&0o100 != 0)
	}
	return &packed, w.Close()
}
