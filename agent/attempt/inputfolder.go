package attempt

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"golang.org/x/sync/errgroup"

	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
)

const (
	parallelMembers = 8       // downloads for one folder
	minCachedMember = 1 << 20 // bytes; a smaller file is fetched again about as fast as it is copied
)

// placeFolder puts an input that is a folder or a collection at in.path.
func (a *Attempt) placeFolder(ctx context.Context, in *input) error {
	if err := fetchContent(ctx, a.rt.Client, a.rt.Cache, a.Ref(), in.SHA256, in.ListSize); err != nil {
		return fmt.Errorf("fetch input %s: %w", in.Name, err)
	}
	var text strings.Builder
	err := a.rt.Cache.Use(in.SHA256, func(src *os.File) error { return staging.CopyVerified(ctx, &text, src, in.SHA256) })
	if err != nil {
		return placeFailure(ctx, in, err)
	}
	list, err := filelist.Parse(text.String())
	if err != nil {
		return failf(definition.ClassTransfer, "input %s: %v", in.Name, err)
	}

	left := list.Root()
	if in.def.Multiplicity.Many() {
		left = list.Parent()
		for _, item := range list.Items() {
			in.items = append(in.items, strings.TrimSuffix(item[0].Path[len(left):], "/"))
		}
	}
	root, err := jobfile.CreateFolder(string(a.dir), in.path)
	if err != nil {
		return placeFailure(ctx, in, err)
	}
	defer root.Close()
	err = a.placeMembers(ctx, in, root, list, left)
	in.transfer.Files, in.transfer.End = int64(list.Files()), now()
	return err
}

// placeMembers writes the entries of a list into root, without a common part of their paths.
func (a *Attempt) placeMembers(ctx context.Context, in *input, root *os.Root, list filelist.List, left string) error {
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelMembers)
	made := "."
	for _, e := range list {
		name := e.Path[len(left):]
		if gctx.Err() != nil {
			break
		}
		if dir := path.Dir(name); dir != made {
			if err := root.MkdirAll(dir, 0o700); err != nil {
				g.Go(func() error { return placeFailure(ctx, in, err) })
				break
			}
			made = dir
		}
		if !filelist.IsFolder(e.Path) {
			g.Go(func() error { return a.placeMember(gctx, in, root, name, e.SHA256) })
		}
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

func (a *Attempt) placeMember(ctx context.Context, in *input, root *os.Root, name, sum string) error {
	dst, err := root.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, in.mode())
	if err != nil {
		return placeFailure(ctx, in, err)
	}
	defer dst.Close()

	inCache := false
	err = a.useFile(sum, func(src *os.File) error {
		inCache = true
		return staging.CopyVerified(ctx, dst, src, sum)
	})
	if !inCache && errors.Is(err, staging.ErrNotCached) {
		if err = a.fetchMember(ctx, dst, sum); err != nil {
			return fmt.Errorf("fetch %s of input %s: %w", name, in.Name, err)
		}
	}
	return placeFailure(ctx, in, errors.Join(err, dst.Close()))
}

// fetchMember downloads a file of a folder, and keeps a large one for other jobs.
func (a *Attempt) fetchMember(ctx context.Context, dst *os.File, sum string) error {
	hash, disk := sha256.New(), &diskWriter{dst}
	if err := a.rt.Client.Content(ctx, a.Ref(), sum, io.MultiWriter(disk, hash), 0); err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) != sum {
		return errors.New("the bytes that arrived have another SHA-256")
	}
	size, err := dst.Seek(0, io.SeekCurrent)
	if err == nil && size >= minCachedMember && size <= a.rt.Cache.RoomForResults() {
		if err := a.rt.Cache.Keep(ctx, sum, size, io.NewSectionReader(dst, 0, size)); err != nil {
			a.logger.Info("cannot keep an input in the cache", "error", err)
		}
	}
	return nil
}

// diskWriter turns errors of the site's disk into a Failure.
type diskWriter struct{ io.Writer }

func (w *diskWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil {
		err = preparationFailure(err)
	}
	return n, err
}

// makeWritable lets the code change all files in a folder.
func makeWritable(root *os.Root) error {
	return fs.WalkDir(jobfile.FS(root), ".", func(p string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			err = root.Chmod(p, 0o644)
		}
		return err
	})
}
