package environment

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/agent/jobfile"
	"consort/shared/atomicfile"
	"consort/shared/packages"
)

const (
	parallelFetches = 8
	maxInstaller    = 200 << 20 // bytes of the program
)

// neededFiles returns the packages that an installation must fetch, by their paths in the folder tmp.
func (r *Request) neededFiles(in *Installation) map[string]packages.Package {
	files := map[string]packages.Package{}
	isBuilt := map[string]bool{}
	for _, l := range r.newWheels(in) {
		if l.Kind == packages.Archive {
			isBuilt[l.Name] = true
			files[filepath.Join("files", l.File)] = l.Package
		} else {
			files[filepath.Join("wheels", l.layer, l.File)] = l.Package
		}
	}

	needsKind := map[string]bool{
		packages.Image:      true,
		packages.Conda:      in.installsConda(),
		packages.BuildConda: len(isBuilt) > 0,
		packages.Installer:  in.installsConda() || len(isBuilt) > 0,
	}
	for _, p := range r.Environment.Packages {
		if needsKind[p.Kind] {
			files[filepath.Join("files", p.File)] = p
		} else if isBuilt[p.For] {
			files[filepath.Join("requirements", p.For, p.File)] = p
		}
	}
	return files
}

// placeFiles writes the packages, their list and their installer into the folder in which the installer works.
func (r *Request) placeFiles(ctx context.Context, in *Installation) error {
	dir := r.dir(in.workshop())
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if r.Environment.IsImage() {
		return r.placeImage(ctx, dir, r.Environment.Packages[0])
	}

	if err := r.fetchAll(ctx, dir, r.neededFiles(in)); err != nil {
		return err
	}
	if err := r.placeBuilds(dir, r.newWheels(in)); err != nil {
		return err
	}
	if !in.installsConda() {
		return nil
	}
	return r.writeCondaList(dir, "conda.txt", packages.Conda)
}

func (r *Request) fetchAll(ctx context.Context, dir string, files map[string]packages.Package) error {
	// The installer comes first, because unpacking it takes longest.
	names := slices.Sorted(maps.Keys(files))
	if i := slices.IndexFunc(names, func(name string) bool { return files[name].Kind == packages.Installer }); i > 0 {
		names[0], names[i] = names[i], names[0]
	}

	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelFetches)
	for _, name := range names {
		p := files[name]
		path := filepath.Join(dir, "tmp", name)
		g.Go(func() error {
			err := create(dir, path, 0o400, func(f *os.File) error { return r.Fetch(ctx, p, f) })
			if err == nil && p.Kind == packages.Installer {
				return unpackInstaller(dir, path, p)
			}
			return err
		})
	}
	return g.Wait()
}

// writeCondaList writes the packages of one kind as a list for micromamba.
func (r *Request) writeCondaList(dir, name, kind string) error {
	files := url.URL{Scheme: "file", Path: filepath.Join(dir, "tmp", "files")}
	list := "@EXPLICIT\n"
	for _, p := range r.Environment.Packages {
		if p.Kind == kind {
			list += files.String() + "/" + p.File + "#sha256:" + p.SHA256 + "\n"
		}
	}
	return jobfile.Write(dir, filepath.Join(dir, "tmp", name), []byte(list), 0o400)
}

func (r *Request) placeImage(ctx context.Context, dir string, p packages.Package) error {
	return create(dir, filepath.Join(Prefix(dir), p.File), 0o400, func(f *os.File) error {
		return errors.Join(r.Fetch(ctx, p, f), f.Sync(), atomicfile.SyncDir(Prefix(dir)), atomicfile.SyncDir(dir))
	})
}

func create(dir, path string, mode fs.FileMode, write func(*os.File) error) error {
	f, err := jobfile.Create(dir, path, mode)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// unpackInstaller takes micromamba out of its package, because a site need not have any program for that.
func unpackInstaller(dir, path string, p packages.Package) error {
	var result error = &Failure{Problem: p.File + " has no bin/micromamba"}
	err := packages.WalkConda(path, p, func(h *tar.Header, content io.Reader) error {
		if h.Size > maxInstaller {
			return fs.SkipAll
		} else if h.Name != "bin/micromamba" {
			return nil
		}
		result = create(dir, filepath.Join(dir, "tmp", "micromamba"), 0o500, func(f *os.File) error {
			_, err := io.Copy(f, content)
			return err
		})
		return fs.SkipAll
	})
	if err != nil {
		return &Failure{Problem: fmt.Sprintf("cannot unpack %s: %v", p.File, err)}
	}
	return result
}
