package environment

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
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

// placeFiles writes the packages, their list and their installer into the folder of an installation.
func (r *Request) placeFiles(ctx context.Context, dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if r.Environment.IsImage() {
		return r.placeImage(ctx, dir, r.Environment.Packages[0])
	}

	isPlaced := map[string]bool{}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelFetches)
	// The installer comes first, because unpacking it takes longest.
	all := r.Environment.Packages
	i := slices.IndexFunc(all, func(p packages.Package) bool { return p.Kind == packages.Installer })
	if i > 0 {
		all = slices.Concat(all[i:i+1], all[:i], all[i+1:])
	}
	for _, p := range all {
		path := filepath.Join(dir, "tmp", "files", p.File)
		if p.Kind == packages.BuildWheel {
			path = filepath.Join(dir, "tmp", "requirements", p.For, p.File)
		}
		if isPlaced[path] {
			continue
		}
		isPlaced[path] = true
		g.Go(func() error {
			err := create(dir, path, 0o400, func(f *os.File) error { return r.Fetch(ctx, p, f) })
			if err == nil && p.Kind == packages.Installer {
				return unpackInstaller(dir, path, p)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if err := r.placeBuilds(dir); err != nil {
		return err
	}
	return r.writeCondaList(dir, "conda.txt", packages.Conda)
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
