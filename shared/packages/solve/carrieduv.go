package solve

import (
	"archive/tar"
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// uvFiles are the program and the libraries that it may load. None of them has the path of its environment in it.
var uvFiles = lazyregexp.New(`^(bin/uv|lib/lib(gcc_s|zstd|lzma|z)\.so[.\d]*)$`)

// installCarriedUV is install for uv, without the seconds that micromamba needs. It reports false if that has to do it.
func (p *Project) installCarriedUV(ctx context.Context, name string) bool {
	platform := micromambaFiles[runtime.GOOS+"/"+runtime.GOARCH].platform
	i := slices.IndexFunc(carriedSolutions(), func(s carriedSolution) bool {
		return s.Platform == platform && !includes(s.choices(), "python")
	})
	if i < 0 || !p.fetchCarried(ctx, carriedSolutions()[i]) {
		return false
	}

	err := p.installWith(name, func(dir string) error {
		for _, pkg := range carriedSolutions()[i].Packages {
			if err := p.unpackForUV(dir, pkg); err != nil {
				return err
			}
		}
		_, err := p.run(ctx, nil, filepath.Join(dir, "bin", "uv"), "--version")
		return err
	})
	return err == nil
}

func (p *Project) unpackForUV(dir string, pkg carriedPackage) error {
	if !p.has(pkg.SHA256) {
		return fs.ErrNotExist
	}
	file := packages.Package{File: pkg.File, SHA256: pkg.SHA256, Size: pkg.Contents.Size}
	return packages.WalkConda(p.Path(file), file, func(h *tar.Header, content io.Reader) error {
		if !uvFiles.MatchString(h.Name) {
			return nil
		}
		path := filepath.Join(dir, h.Name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if h.Typeflag == tar.TypeSymlink {
			return os.Symlink(h.Linkname, path)
		}
		return writeProgram(path, content)
	})
}
