package sftpserver_test

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/shared/testenv"
	"consort/shared/testenv/relay"
)

func (w *world) farUploader(roundTrip time.Duration) (*staging.Uploader, *relay.Line) {
	line := relay.New(roundTrip, 100<<20)
	w.t.Cleanup(line.Close)
	addr, err := line.To(w.addr)
	check(w.t, err)
	return w.uploader("here", w.site("here"), func(c *staging.Config) { c.Addr = addr }), line
}

// TestFarUpload cuts the line while a file is spread over several connections, of which the server refuses some.
func TestFarUpload(t *testing.T) {
	t.Parallel()
	w, dir := newWorld(t), t.TempDir()
	u, line := w.farUploader(50 * time.Millisecond)
	job, files := w.lease("here", 1), []staging.File{output(t, dir, "cube", 64<<20, 1)}
	for i := range 100 {
		files = append(files, output(t, dir, fmt.Sprintf("a/%d/f", i), 10, byte(i)))
	}

	var arrived, resumed, beforeCut atomic.Int64
	m, err := u.Push(t.Context(), staging.Upload{
		Job: job, Epoch: 1, Files: files,
		Progress: func(n int64) {
			if arrived.Add(n) > 32<<20 && beforeCut.CompareAndSwap(0, line.Connections()) {
				line.Cut()
				line.Restore()
			}
		},
		Offsets: func(ctx context.Context, path string) (int64, string, error) {
			n, sum, err := w.uploads.Offset(ctx, job, 1, path)
			resumed.Store(n)
			return n, sum, err
		},
	})
	check(t, err)
	check(t, w.seal(job, 1, m))
	if beforeCut.Load() < 3 || resumed.Load() < 31<<20 || arrived.Load() != 64<<20+1000 {
		t.Errorf("%d connections, resumed at %d, progress of %d bytes; want several, after 31 MiB, and each byte once",
			beforeCut.Load(), resumed.Load(), arrived.Load())
	}
}

func TestConnectionIsKept(t *testing.T) {
	w := newWorld(t)
	u, line := w.farUploader(0)
	files := []staging.File{output(t, t.TempDir(), "plot", 300_000, 1)}
	for range 5 {
		_, err := u.Push(t.Context(), staging.Upload{Job: w.lease("here", 1), Epoch: 1, Files: files})
		check(t, err)
	}
	if n := line.Connections(); n != 1 {
		t.Errorf("five jobs in a row needed %d connections, want 1", n)
	}
}

// TestSmallBesideLarge: with the site's limit, the large results would need ten minutes.
func TestSmallBesideLarge(t *testing.T) {
	t.Parallel()
	w, dir := newWorld(t), t.TempDir()
	u := w.uploader("here", w.site("here"), func(c *staging.Config) { c.Limit = transfer.NewLimit(4 << 20) })
	cube := output(t, dir, "cube", 0, 1)
	cube.Size = 500 << 20
	check(t, os.Truncate(cube.Local, cube.Size))

	ctx, abort := context.WithCancel(t.Context())
	var large sync.WaitGroup
	defer large.Wait()
	defer abort()
	var begun atomic.Int64
	for range 5 {
		up := staging.Upload{Job: w.lease("here", 1), Epoch: 1, Files: []staging.File{cube}}
		up.Accepted = sync.OnceFunc(func() { begun.Add(1) })
		large.Go(func() {
			if _, err := u.Push(ctx, up); ctx.Err() == nil {
				t.Errorf("a large result has ended before the small ones, with %v", err)
			}
		})
	}
	testenv.WaitFor(t, "all large results are on their way", func() bool { return begun.Load() == 5 })
	for _, size := range []int64{300_000, 1_100_000} {
		job := w.lease("here", 1)
		m, err := u.Push(ctx, staging.Upload{Job: job, Epoch: 1, Files: []staging.File{output(t, dir, "plot", size, 2)}})
		check(t, err)
		check(t, w.seal(job, 1, m))
	}
}
