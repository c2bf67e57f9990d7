package sftpserver_test

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pkg/sftp"

	"consort/shared/siteapi"
)

// worldWithRoom has a disk on which uploads have so many bytes above the soft limit.
func worldWithRoom(t *testing.T, spare int64) (w *world, stored func() int64) {
	w = newWorld(t)
	stored = func() (bytes int64) {
		_ = filepath.WalkDir(filepath.Join(w.dir, "incoming"), func(_ string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				if info, err := d.Info(); err == nil {
					bytes += info.Size()
				}
			}
			return nil
		})
		return bytes
	}
	w.limits.Statfs = func(string) (int64, int64, error) { return 5<<30 + spare - stored(), 100 << 30, nil }
	w.restart()
	return w, stored
}

func sendZeros(s *sftp.Client, job string, size int) error {
	f, err := s.Create(fmt.Sprintf("/%s/1/f", job))
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, size))
	return errors.Join(err, f.Close())
}

func wantNoRoom(t *testing.T, what string, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), siteapi.SFTPNoRoom) {
		t.Errorf("%s got %v, want a refusal for lack of room", what, err)
	}
}

func TestReservedRoom(t *testing.T) {
	w, _ := worldWithRoom(t, 8<<20)
	first, second, small := w.lease("here", 1), w.lease("here", 1), w.lease("here", 1)
	s := w.sftp("here", w.site("here"))
	check(t, s.Truncate("/"+first+"/1", 8<<20))
	check(t, sendZeros(s, first, 1<<20))

	wantNoRoom(t, "a second reservation", s.Truncate("/"+second+"/1", 3<<20))
	check(t, sendZeros(s, small, siteapi.SmallResult))

	check(t, w.uploads.Discard(t.Context(), first, 1))
	check(t, s.Truncate("/"+second+"/1", 3<<20))
	check(t, sendZeros(s, second, 3<<20))
}

// TestOutputsWithoutReservation is what an agent of an earlier release does.
func TestOutputsWithoutReservation(t *testing.T) {
	w, stored := worldWithRoom(t, 4<<20)
	job := w.lease("here", 1)
	s := w.sftp("here", w.site("here"))
	wantNoRoom(t, "the upload", sendZeros(s, job, 6<<20))
	if bytes := stored(); bytes != 0 {
		t.Errorf("%d bytes of the refused outputs are on the disk, want none", bytes)
	}

	wantNoRoom(t, "the first byte of the next try", sendZeros(s, job, 1))
	if waiting := w.uploads.Waiting(); len(waiting) != 1 || waiting[0].Job != job || waiting[0].Bytes <= 4<<20 {
		t.Errorf("the outputs that wait are %+v, want those of %s with more than 4 MiB", waiting, job)
	}
	check(t, w.uploads.Discard(t.Context(), job, 1))
	if waiting := w.uploads.Waiting(); len(waiting) > 0 {
		t.Errorf("after the end of the attempt, %+v still wait, want none", waiting)
	}
}

func TestIdleOutputsAreRemoved(t *testing.T) {
	w, stored := worldWithRoom(t, 4<<20)
	job := w.lease("here", 1)
	key := w.site("here")
	wantStored := func(when string, want int64) {
		t.Helper()
		check(t, w.uploads.EmptyIfIdle(job, 1))
		if got := stored(); got != want {
			t.Errorf("%s: %d bytes are on the disk, want %d", when, got, want)
		}
	}
	check(t, sendZeros(w.sftp("here", key), job, 2<<20))
	wantStored("while they arrive", 2<<20)
	w.restart()
	wantStored("when no more arrive", 0)
}
