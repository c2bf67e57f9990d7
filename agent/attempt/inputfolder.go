package attempt

import (
	"cmp"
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

	"consort/agent/client"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

const (
	parallelMembers = 8       // downloads for one folder
	minCachedMember = 1 << 20 // bytes; a smaller file is fetched again about as fast as it is copied
)

// fetchList returns the list of an input that is a folder or a collection.
func (a *Attempt) fetchList(ctx context.Context, in *input) (filelist.List, error) {
	if err := fetchContent(ctx, a.rt.Client, a.rt.Cache, a.Ref(), in.SHA256, in.ListSize); err != nil {
		return nil, fmt.Errorf("fetch input %s: %w", in.Name, err)
	}
	var text strings.Builder
	err := a.rt.Cache.Use(in.SHA256, func(src *os.File) error { return staging.CopyVerified(ctx, &text, src, in.SHA256) })
	if err != nil {
		return nil, placeFailure(ctx, in, err)
	}
	list, err := filelist.Parse(text.String())
	if err != nil {
		return nil, failInputf(definition.ClassTransfer, "input %s: %v", in.Name, err)
	}
	return list, nil
}

// placeFolder puts such an input at in.path.
func (a *Attempt) placeFolder(ctx context.Context, in *input) error {
	list, err := a.fetchList(ctx, in)
	if err != nil {
		return err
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

// member is a content in a folder, with the names that have it.
type member struct {
	names    []string
	size     int64 // 0: not known
	isPlaced bool
}

// placeMembers writes the entries of a list into root, without a common part of their paths.
func (a *Attempt) placeMembers(ctx context.Context, in *input, root *os.Root, list filelist.List, left string) error {
	members, made := map[string]*member{}, "."
	for _, e := range list {
		name := e.Path[len(left):]
		if dir := path.Dir(name); dir != made {
			if err := cmp.Or(root.MkdirAll(dir, 0o700), ctx.Err()); err != nil {
				return placeFailure(ctx, in, err)
			}
			made = dir
		}
		if !filelist.IsFolder(e.Path) {
			m := cmp.Or(members[e.SHA256], new(member))
			members[e.SHA256], m.names = m, append(m.names, name)
		}
	}
	if err := a.placeSmallMembers(ctx, in, root, members); err != nil {
		return placeFailure(ctx, in, err)
	}

	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelMembers)
	for sum, m := range members {
		for _, name := range m.names {
			if !m.isPlaced && gctx.Err() == nil {
				g.Go(func() error {
					return a.placeMember(gctx, in, root, siteapi.File{Path: name, SHA256: sum, Size: m.size})
				})
			}
		}
	}
	return cmp.Or(g.Wait(), context.Cause(ctx))
}

// placeSmallMembers asks for all members that the site does not have. It places the small ones, and notes the sizes of
// the others.
func (a *Attempt) placeSmallMembers(ctx context.Context, in *input, root *os.Root, members map[string]*member) error {
	var missing []string
	for sum := range members {
		if sum != ids.EmptySHA256 && !a.rt.Stays.Has(sum) && !a.rt.Cache.Has(sum) {
			missing = append(missing, sum)
		}
	}
	return a.rt.Client.Contents(ctx, a.Ref(), missing, func(f client.Content) error {
		m := members[f.SHA256]
		if m.size, m.isPlaced = f.Size, f.Data != nil; !m.isPlaced {
			return nil
		}
		for _, name := range m.names {
			dst, err := createMember(in, root, name)
			if err != nil {
				return err
			}
			_, err = io.MultiWriter(dst, transfer.MeterOf(ctx)).Write(f.Data)
			if err := errors.Join(err, dst.Close()); err != nil {
				return err
			}
		}
		return nil
	})
}

func createMember(in *input, root *os.Root, name string) (*os.File, error) {
	return root.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, in.mode())
}

func (a *Attempt) placeMember(ctx context.Context, in *input, root *os.Root, f siteapi.File) error {
	name, sum := f.Path, f.SHA256
	dst, err := createMember(in, root, name)
	if err != nil {
		return placeFailure(ctx, in, err)
	}
	defer dst.Close()
	if sum == ids.EmptySHA256 {
		return nil
	}

	inCache := false
	err = a.useFile(sum, func(src *os.File) error {
		inCache = true
		if info, err := src.Stat(); err == nil {
			defer transfer.MeterOf(ctx).Add(info.Size())
		}
		return staging.CopyVerified(ctx, dst, src, sum)
	})
	if !inCache && errors.Is(err, staging.ErrNotCached) {
		if err = a.fetchMember(ctx, dst, sum, f.Size); err != nil {
			return fmt.Errorf("fetch %s of input %s: %w", name, in.Name, err)
		}
	}
	return placeFailure(ctx, in, errors.Join(err, dst.Close()))
}

// fetchMember downloads a file of a folder, and keeps a large one for other jobs.
// Without its size, the file comes in one piece.
func (a *Attempt) fetchMember(ctx context.Context, dst *os.File, sum string, size int64) error {
	hash, meter := sha256.New(), transfer.MeterOf(ctx)
	w := io.MultiWriter(&diskWriter{dst}, hash, meter)
	if err := a.rt.Client.ContentInRanges(ctx, a.Ref(), sum, w, 0, size); err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) != sum {
		if _, err := dst.Seek(0, io.SeekStart); size == 0 || err != nil || dst.Truncate(0) != nil {
			return errors.New("the bytes that arrived have another SHA-256")
		}
		meter.Add(-size)
		return a.fetchMember(ctx, dst, sum, 0)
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
