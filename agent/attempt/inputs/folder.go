package inputs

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
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/client"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/filestamp"
	"consort/shared/ids"
	"consort/shared/room"
	"consort/shared/siteapi"
)

// This file places an input that is a folder or a collection.

// fetchList returns the list of an input that is a folder or a collection.
func fetchList(ctx context.Context, j *job.Job, in *input) (filelist.List, error) {
	if err := j.Fetch(ctx, in.SHA256, in.ListSize); err != nil {
		return nil, fmt.Errorf("fetch input %s: %w", in.Name, err)
	}
	var text strings.Builder
	err := j.Cache.Use(in.SHA256, func(src *os.File) error { return staging.CopyVerified(ctx, &text, src, in.SHA256) })
	if err != nil {
		return nil, placeFailure(ctx, in, err)
	}
	list, err := filelist.Parse(text.String())
	if err != nil {
		return nil, job.FailInputf(definition.ClassTransfer, "input %s: %v", in.Name, err)
	}
	return list, nil
}

// placeFolder puts such an input at in.path.
func (s *Stager) placeFolder(ctx context.Context, in *input) error {
	list, err := fetchList(ctx, s.Job, in)
	if err != nil {
		return err
	}

	if err := s.growBy(int64(len(list)) * room.OnDisk(1)); err != nil { // the last block of each file
		return placeFailure(ctx, in, err)
	}

	left := list.Root()
	if in.def.Multiplicity.Many() {
		left = list.Parent()
		for _, item := range list.Items() {
			in.items = append(in.items, strings.TrimSuffix(item[0].Path[len(left):], "/"))
		}
	}
	root, err := jobfile.CreateFolder(string(s.Dir), in.path)
	if err != nil {
		return placeFailure(ctx, in, err)
	}
	defer root.Close()
	err = s.placeMembers(ctx, in, root, list, left)
	in.transfer.Files, in.transfer.End = int64(list.Files()), time.Now().UTC()
	return err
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

// member is a content in a folder, with the names that have it.
type member struct {
	sum      string
	names    []string
	size     int64 // 0: not known
	isCached bool
	isPlaced bool
}

// folderCopy is a job's copy of a folder while it is filled. Contents go through the cache as far as they fit.
type folderCopy struct {
	*Stager
	in      *input
	root    *os.Root
	members map[string]*member
	ordered []*member // by their first names
	room    *staging.Room
}

// placeMembers writes the entries of a list into root, without a common part of their paths.
func (s *Stager) placeMembers(ctx context.Context, in *input, root *os.Root, list filelist.List, left string) error {
	c := &folderCopy{Stager: s, in: in, root: root, members: map[string]*member{}, room: s.roomInCache(list)}
	if err := c.addEntries(ctx, list, left); err != nil {
		return placeFailure(ctx, in, err)
	}
	if err := c.fetchSmallMembers(ctx); err != nil {
		return placeFailure(ctx, in, err)
	}

	return c.placeRest(ctx)
}

// placeRest places files side by side, which hides the latency of a network. On a local disk, small cached files go one
// after the other, because they would only compete for the lock of their directory.
func (c *folderCopy) placeRest(ctx context.Context) error {
	isLocal := false
	if dir, err := c.root.Open("."); err == nil {
		isLocal = filestamp.KindOf(dir) == filestamp.Local
		dir.Close()
	}

	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(job.ParallelFetches)
	var small []*member
	for _, m := range c.ordered {
		switch {
		case m.isPlaced, gctx.Err() != nil:
		case isLocal && m.isCached && m.size <= siteapi.SmallContent:
			small = append(small, m)
		default:
			g.Go(func() error { return c.placeEach(gctx, m) })
		}
	}
	g.Go(func() error { return c.placeEach(gctx, small...) })

	if err := g.Wait(); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// addEntries creates the directories, and groups the files by content.
func (c *folderCopy) addEntries(ctx context.Context, list filelist.List, left string) error {
	made := "."
	for _, e := range list {
		name := e.Path[len(left):]
		if dir := path.Dir(name); dir != made {
			if err := errors.Join(c.root.MkdirAll(dir, 0o700), ctx.Err()); err != nil {
				return err
			}
			made = dir
		}
		if filelist.IsFolder(e.Path) {
			continue
		}

		m := c.members[e.SHA256]
		if m == nil {
			m = &member{sum: e.SHA256, size: e.Size}
			c.members[e.SHA256] = m
			c.ordered = append(c.ordered, m)
		}
		m.names = append(m.names, name)
	}
	return nil
}

// fetchSmallMembers asks for all missing members that may be small. It places the small ones, and notes the sizes of
// the others.
func (c *folderCopy) fetchSmallMembers(ctx context.Context) error {
	var missing []string
	for sum, m := range c.members {
		if sum == ids.EmptySHA256 || c.Stays.Has(sum) {
			continue
		}
		c.Cache.Claim(c.claim, sum)
		size, found := c.Cache.Find(sum)
		m.isCached = found && size == m.size
		if found {
			c.room.Count(size)
		} else if m.size <= siteapi.SmallContent {
			missing = append(missing, sum)
		}
	}

	return c.Cache.FetchMissing(ctx, missing, func(missing []string) error {
		return c.Client.Contents(ctx, c.Ref(), missing, func(f client.Content) error { return c.receive(ctx, f) })
	})
}

func (c *folderCopy) receive(ctx context.Context, f client.Content) error {
	m := c.members[f.SHA256]
	m.size = f.Size
	if f.Data == nil {
		return nil
	}

	for _, name := range m.names {
		dst, err := c.create(name)
		if err != nil {
			return err
		}
		_, err = io.MultiWriter(dst, transfer.MeterOf(ctx)).Write(f.Data)
		if err := errors.Join(err, dst.Close()); err != nil {
			return err
		}
	}
	m.isPlaced = true

	if c.room.Take(f.Size) {
		if err := c.Cache.Put(f.Data); err != nil {
			c.bypassCache(err)
		}
	}
	return nil
}

// bypassCache lets the job continue after the cache's disk has refused a file.
func (c *folderCopy) bypassCache(cause error) {
	c.room.Close()
	if job.IsShortage(cause) {
		return
	}
	c.Logger.Warn("cannot keep inputs in the cache; a later job that needs them must download them again", "error", cause)
	c.ClearCacheAfter(cause)
}

func (c *folderCopy) create(name string) (*os.File, error) {
	return c.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL|syscall.O_NONBLOCK, c.in.mode()) // saves four calls
}

func (c *folderCopy) placeEach(ctx context.Context, members ...*member) error {
	for _, m := range members {
		if err := c.placeMember(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

func (c *folderCopy) placeMember(ctx context.Context, m *member) error {
	for _, name := range m.names {
		dst, err := c.create(name)
		if err != nil {
			return placeFailure(ctx, c.in, err)
		}
		if err := c.fill(ctx, dst, m); err != nil {
			dst.Close()
			return err
		}
		if err := errors.Join(dst.Close(), ctx.Err()); err != nil {
			return placeFailure(ctx, c.in, err)
		}
	}
	return nil
}

// fill writes a member's content into a new file.
func (c *folderCopy) fill(ctx context.Context, dst *os.File, m *member) error {
	if m.sum == ids.EmptySHA256 {
		return nil
	}

	size, err := c.copyFile(ctx, dst, m.sum)
	if !errors.Is(err, staging.ErrNotCached) {
		transfer.MeterOf(ctx).Add(size)
		return placeFailure(ctx, c.in, err)
	}
	if err := staging.Rewind(dst); err != nil {
		return placeFailure(ctx, c.in, err)
	}
	if err := c.fetch(ctx, dst, m); err != nil {
		return fmt.Errorf("fetch %s of input %s: %w", m.names[0], c.in.Name, err)
	}
	return nil
}

// fetch is fill for a content that the cache lacks, or in which it has found damage.
func (c *folderCopy) fetch(ctx context.Context, dst *os.File, m *member) error {
	if m.size == 0 || !c.room.Take(m.size) {
		return FetchPastCache(ctx, c.Job, dst, m.sum, m.size)
	}

	err := c.Fetch(ctx, m.sum, m.size)
	if _, isOfDisk := errors.AsType[*fs.PathError](err); isOfDisk || job.IsDiskFull(err) {
		c.bypassCache(err)
		return FetchPastCache(ctx, c.Job, dst, m.sum, m.size)
	}
	if err != nil {
		return err
	}

	_, err = c.Cache.CopyTo(ctx, dst, m.sum)
	if errors.Is(err, staging.ErrNotCached) { // other jobs have needed the room
		return FetchPastCache(ctx, c.Job, dst, m.sum, m.size)
	}
	return placeFailure(ctx, c.in, err)
}

// FetchPastCache downloads a file for this job alone. Without its size, the file comes in one piece.
func FetchPastCache(ctx context.Context, j *job.Job, dst *os.File, sum string, size int64) error {
	if err := staging.Rewind(dst); err != nil {
		return job.PreparationFailure(err)
	}

	hash := sha256.New()
	meter := transfer.MeterOf(ctx)
	w := io.MultiWriter(&diskWriter{dst}, hash, meter)
	if err := j.Client.ContentInRanges(ctx, j.Ref(), sum, w, 0, size); err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) == sum {
		return nil
	}

	if size == 0 {
		return errors.New("the downloaded data has the wrong SHA-256")
	}
	meter.Add(-size)
	return FetchPastCache(ctx, j, dst, sum, 0)
}

// diskWriter turns errors of the site's disk into a Failure.
type diskWriter struct{ io.Writer }

func (w *diskWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	return n, job.PreparationFailure(err)
}
