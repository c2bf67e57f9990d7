package staging

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/filestamp"
)

// awaited is large enough for its stamp to be verified at the first use.
var awaited = bytes.Repeat([]byte("x"), minAwaitedSize)

func copyAwaited(t *testing.T, c *Cache) error {
	t.Helper()
	dst := create(t, filepath.Join(t.TempDir(), "copy"))
	defer dst.Close()
	if _, err := c.CopyTo(t.Context(), dst, sha(awaited)); err != nil {
		return err
	}
	if got, _ := os.ReadFile(dst.Name()); !bytes.Equal(got, awaited) {
		t.Fatal("the job has got a damaged copy")
	}
	return nil
}

func TestDamageAfterVerification(t *testing.T) {
	mapFile := func(t *testing.T, f *os.File) []byte {
		page, err := unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		check(t, errors.Join(err, f.Close()))
		t.Cleanup(func() { check(t, unix.Munmap(page)) })
		return page
	}
	for name, damage := range map[string]func(*testing.T, *Cache, *os.File){
		"restored time": func(t *testing.T, _ *Cache, f *os.File) {
			info, err := f.Stat()
			check(t, err)
			_, err = f.WriteString("y")
			check(t, errors.Join(err, os.Chtimes(f.Name(), time.Time{}, info.ModTime())))
		},
		"new map": func(t *testing.T, _ *Cache, f *os.File) { mapFile(t, f)[0]++ },
		"page that was modified before": func(t *testing.T, c *Cache, f *os.File) {
			page := mapFile(t, f)
			page[0] = awaited[0]
			check(t, copyAwaited(t, c))
			page[0]++
		},
		"by the disk, long ago": func(t *testing.T, c *Cache, f *os.File) {
			_, err := f.WriteString("y")
			check(t, errors.Join(err, os.Chtimes(f.Name(), time.Time{}, time.Now().Add(-2*redateAfter))))
			stamp, err := filestamp.Of(f)
			check(t, err)
			c.stamps.see(sha(awaited), stamp)
			c.stamps.setVerified(sha(awaited), stamp)
			c.Find(sha(awaited))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCache(t, 0)
			check(t, c.Put(awaited))
			check(t, copyAwaited(t, c))
			check(t, copyAwaited(t, c))

			f, err := os.OpenFile(c.file(sha(awaited)), os.O_RDWR, 0)
			check(t, err)
			defer f.Close()
			damage(t, c, f)
			want(t, copyAwaited(t, c), ErrNotCached)
		})
	}
}

func TestOverlappingFoldersAreFetchedOnce(t *testing.T) {
	c := newCache(t, 0)
	var sums []string
	for i := range 40 {
		sums = append(sums, sha([]byte{byte(i)}))
	}

	var fetched atomic.Int64
	var rows sync.WaitGroup
	for row := range 21 {
		rows.Go(func() {
			err := c.FetchMissing(t.Context(), sums[row:row+20], func(missing []string) (err error) {
				for _, sum := range missing {
					fetched.Add(1)
					err = errors.Join(err, c.Put([]byte{byte(slices.Index(sums, sum))}))
				}
				return err
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	rows.Wait()
	if got := fetched.Load(); got != 40 {
		t.Errorf("%d contents were fetched, want each of the 40 once", got)
	}
}

func TestRecentUseProtectsFromEviction(t *testing.T) {
	c := newCache(t, 30)
	first, second := []byte("11111111111"), []byte("2222222222")
	check(t, c.Put(first))
	check(t, c.Put(second))
	c.Find(sha(first))
	check(t, c.Put([]byte("3333333333")))
	if !c.Has(sha(first)) || c.Has(sha(second)) {
		t.Error("want the second file evicted, because the first was used after it")
	}
}

func TestFolderDoesNotEvictItself(t *testing.T) {
	room := newCache(t, 100).RoomForFolder(0)
	room.Count(50)
	got := []bool{room.Take(60), room.Take(40), room.Take(20)}
	if want := []bool{false, true, false}; !slices.Equal(got, want) {
		t.Errorf("the files that fit are %v, want %v", got, want)
	}
}

func TestPurgedCache(t *testing.T) {
	c := newCache(t, 0)
	check(t, os.RemoveAll(c.cfg.Dir))
	if !c.RoomForFolder(0).Take(1) {
		t.Error("the cache takes no file after a purge")
	}
	check(t, os.RemoveAll(c.cfg.Dir))
	check(t, c.Get(t.Context(), sha([]byte("a")), 1, serve([]byte("a"), new(atomic.Int64))))
}
