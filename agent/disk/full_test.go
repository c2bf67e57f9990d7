package disk

import (
	"io/fs"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"consort/shared/room"
)

func TestPeriodsOfFullness(t *testing.T) {
	withSite(t, func(s *site) {
		var at []time.Time // between the measurements
		for _, free := range []int64{500, 500, 0, 0, 500, 500} {
			at = append(at, time.Now())
			pass()
			s.Observe(room.Disk{Free: free, Size: 1100})
			pass()
		}
		for i, want := range []error{nil, unix.ENOSPC, unix.ENOSPC, unix.ENOSPC, nil} {
			if got := s.WasFull(at[i], at[i+1]); got != want {
				t.Errorf("around measurement %d: got %v, want %v", i, got, want)
			}
		}
	})
}

func TestFilesAreCountedOnceWhenFull(t *testing.T) {
	withSite(t, func(s *site) {
		j := s.ask(0, 10)
		j.Keep(0, 10)
		j.write(1100)
		for range 3 {
			s.refresh()
			synctest.Wait()
		}
		counts := s.counts.Load()
		j.write(-1100)
		if peak := j.Peak(); peak != 1100 || counts != 1 {
			t.Errorf("got %d bytes after %d counts, want 1100 after one", peak, counts)
		}
	})
}

func TestDiskThatAlwaysShowsNoRoom(t *testing.T) {
	for _, shown := range []room.Disk{{}, {Size: 1 << 30}} {
		d := Unlimited()
		d.Watch(t.TempDir(), filepath.Join(t.TempDir(), "full"))
		d.full.measure = func() (room.Disk, error) { return shown, nil }
		begun := time.Now()
		d.Observe(shown)
		d.Look()
		if err := d.WasFull(begun, time.Now()); err != nil {
			t.Errorf("%+v: got %v, want room, because writes succeed", shown, err)
		}
	}
}

func TestFailedWriteOutlastsRestart(t *testing.T) {
	dir, marker := t.TempDir(), filepath.Join(t.TempDir(), "full")
	begun := time.Now().Add(-time.Minute)
	for _, c := range []struct {
		path string
		want error
	}{{dir + "-other/file", nil}, {dir + "/file", unix.ENOSPC}} {
		first, second := Unlimited(), Unlimited()
		first.Watch(dir, marker)
		first.Met(&fs.PathError{Op: "write", Path: c.path, Err: unix.ENOSPC})
		second.Watch(dir, marker)
		for i, d := range []*Disk{first, second} {
			if got := d.WasFull(begun, time.Now()); got != c.want {
				t.Errorf("%s, process %d: got %v, want %v", c.path, i+1, got, c.want)
			}
		}
	}
}
