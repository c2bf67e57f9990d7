package solve

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/packages"
)

// purpose is the reason for a build.
type purpose int

const (
	forList     purpose = iota // the list names the source
	forIndex                   // an index has no wheel
	forMetadata                // the package is editable
)

// noCompiler is no program. With it, a build fails at once instead of compiling a wheel that would be refused.
const noCompiler = "only-pure-python-is-built"

var noCompilers = []string{"CC=" + noCompiler, "CXX=" + noCompiler, "FC=" + noCompiler, "RUSTC=" + noCompiler}

// buildError means that a source gives no wheel of pure Python.
type buildError struct {
	words         string
	name, version string // only for a package of an index
}

func (b *buildError) Error() string { return b.words }

// failedBuild returns nil for other errors.
func failedBuild(err error) *buildError {
	failure, _ := errors.AsType[*buildError](err)
	return failure
}

func (p *Project) cannotBuild(name string, err error) *buildError {
	lines := strings.Split(err.Error(), "\n")
	return &buildError{words: fmt.Sprintf("%s cannot be built. If it has compiled code, %s. The build ended with:\n%s",
		name, p.compiledAdvice(), strings.Join(lines[max(0, len(lines)-20):], "\n"))}
}

// build makes a wheel from a folder or a repository, or a source archive if it has compiled code.
func (p *Project) build(ctx context.Context, e *packages.Environment, source string, why purpose) (packages.Package, error) {
	pkg, err := p.buildPure(ctx, e, source, why, []any{source, description(source)})
	hasSettings := err == nil && why != forMetadata && p.readBuildSettings().namesPackage(pkg.Name)
	if errors.Is(err, errCompiled) || hasSettings {
		return p.packSources(ctx, source)
	}
	return pkg, err
}

// errCompiled means that a source is left to the site.
var errCompiled = errors.New("the package has compiled code")

// buildPure makes a wheel, or fails with errCompiled. The cache remembers that failure by a key.
func (p *Project) buildPure(
	ctx context.Context, e *packages.Environment, source string, why purpose, key any,
) (packages.Package, error) {
	if err := p.openTools(ctx, pythonOf(e)); err != nil {
		return packages.Package{}, err
	}
	mark := filepath.Join(p.Cache, "packages", "compiled-"+packages.Fingerprint(key))
	if exists(mark) && p.update == nil {
		return packages.Package{}, errCompiled
	}

	pkg, err := p.buildWheel(ctx, e, source, why)
	if errors.Is(err, errCompiled) {
		_ = os.WriteFile(mark, nil, 0o600) // or the build is tried again
	}
	return pkg, err
}

// buildWheel makes a wheel from a folder, a source archive or a repository.
func (p *Project) buildWheel(
	ctx context.Context, e *packages.Environment, source string, why purpose,
) (pkg packages.Package, err error) {
	dir, err := p.scratch()
	if err != nil {
		return pkg, err
	}
	defer os.RemoveAll(dir)

	// setuptools would take old and deleted modules from the folder "build" of an earlier run.
	settings := filepath.Join(dir, "setup.cfg")
	env, text := []string{"DIST_EXTRA_CONFIG=" + settings}, "[build]\nbuild_base = "+filepath.Join(dir, "build")
	env = append(env, noCompilers...)
	info, _ := os.Stat(source)
	isForScript := why == forMetadata || len(p.Lists) > 0
	if info != nil && info.IsDir() && (isForScript || !hasEggInfo(source)) {
		// In the project, this folder would be uploaded, and would hide the installed metadata.
		text += "\n[egg_info]\negg_base = " + dir
	}
	if err := os.WriteFile(settings, []byte(strings.ReplaceAll(text, "%", "%%")), 0o600); err != nil {
		return pkg, err
	}

	name := filepath.Base(withoutLogins(source))
	p.notef("Building a wheel from %s.", name)
	isFolder := info != nil && info.IsDir()
	original := p.realPath(source)
	if isFolder {
		work := workCopy{root: filepath.Join(p.realPath(dir), "copy"), maxCopied: copiedForWheel}
		if work.isLeftOut, err = p.withheldFrom(ctx, original); err != nil {
			return pkg, err
		}
		if err := p.copyFolders(ctx, work, original); err != nil {
			return pkg, err
		}
		source = below(work.root, original)
	}
	if repository.MatchString(source) {
		_, err = p.run(ctx, env, p.tools.python, "-m", "pip", "wheel", "--no-deps", "--wheel-dir", dir, source)
	} else {
		_, err = p.uv(ctx, env, slices.Concat([]string{"build", "--wheel", "--out-dir", dir, source}, p.settingsOption())...)
	}
	if err != nil {
		if isOfNetwork(err) || ctx.Err() != nil {
			return pkg, fmt.Errorf("%s cannot be built: %w", name, err)
		}
		isCompiled := strings.Contains(err.Error(), noCompiler) || hasCompiledSources(source)
		if !isCompiled {
			failure := p.cannotBuild(name, err)
			if isFolder && p.WithheldFrom != nil {
				failure.words += "\nThe build sees only files that would be uploaded. Add a hidden or ignored one with --with."
			}
			return pkg, failure
		}
	}
	built, _ := fs.Glob(os.DirFS(dir), "*-none-any.whl") // the pattern is valid
	if len(built) != 1 {
		return pkg, errCompiled
	}
	pkg.File, pkg.Channel = built[0], fromLocal
	plain, err := repack(filepath.Join(dir, pkg.File))
	if err == nil {
		err = p.Keep(&pkg, plain)
	}
	if err == nil && isFolder && p.Bundle.Definition.Script != nil {
		err = p.dropLogins(&pkg)
	}
	if err != nil {
		return pkg, err
	}
	if isFolder && why == forList {
		sums := map[string]string{} // with the files that the build has written
		if hashTree(source, "", nil, sums) != nil || !hasOnly(p.Path(pkg), sums) {
			pkg.Source = alwaysBuilt
		}
	}
	return p.asWheel(ctx, e, pkg)
}

// hasEggInfo reports whether setuptools has a list of files from an earlier build. A locked wheel may depend on it.
func hasEggInfo(dir string) bool {
	atTop, _ := fs.Glob(os.DirFS(dir), "*.egg-info") // the patterns are valid
	below, _ := fs.Glob(os.DirFS(dir), "*/*.egg-info")
	return len(atTop)+len(below) > 0
}

// repack removes from a wheel what differs between machines, so that a colleague builds the same bytes: dates, the umask,
// and the work of the compressor.
func repack(wheel string) (io.Reader, error) {
	r, err := zip.OpenReader(wheel)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	var plain bytes.Buffer
	w := zip.NewWriter(&plain)
	for _, f := range r.File {
		if f.Mode().IsDir() {
			continue
		}
		data, err := fs.ReadFile(r, f.Name)
		if err != nil {
			return nil, err
		}
		store(w, f.Name, data, f.Flags&nameIsUTF8, f.Mode()&0o100 != 0)
	}
	return &plain, w.Close()
}

// store adds a file to an archive in memory, without a date and without compression.
func store(w *zip.Writer, name string, data []byte, flags uint16, isProgram bool) {
	size := uint64(len(data)) // uv needs it before the content
	header := &zip.FileHeader{
		Name: name, Flags: flags, CRC32: crc32.ChecksumIEEE(data), CompressedSize64: size, UncompressedSize64: size,
	}
	header.SetMode(0o644)
	if isProgram {
		header.SetMode(0o744)
	}
	entry, _ := w.CreateRaw(header) // a buffer has no errors
	_, _ = entry.Write(data)
}

const nameIsUTF8 = 0x800 // a flag of an entry in a zip file
