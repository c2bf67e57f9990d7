package coordinator

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"consort/shared/retry"
	"consort/shared/room"
)

// ErrDiskFull is returned by Start when there is too little free space in the data folder.
var ErrDiskFull = errors.New("the disk is full")

// startSpace is the free disk space that a start needs. The log allocates 16 MiB at once. The state maps files into
// memory, and the kernel ends the process if there is no room when it writes to them.
const startSpace = 100 << 20

// checkSpace fails with ErrDiskFull if a part of the data folder is on a full disk. It changes nothing.
func checkSpace(dir string) error {
	for _, part := range []string{"", "state", "raft", "content", "pki"} {
		path, err := nearestExisting(filepath.Join(dir, part))
		if err != nil {
			return err
		}
		disk, err := room.Measure(path)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if disk.Free < startSpace {
			return fmt.Errorf("%w: %.1f MiB are free in %s, but starting needs %d MiB; free some space there; no "+
				"data were changed",
				ErrDiskFull, float64(disk.Free)/(1<<20), path, startSpace>>20)
		}
	}
	return nil
}

// watchSpace returns an error shortly before the disk is full. A single node stops writing long before. But the other
// nodes of a cluster continue, and this one would have to store their changes.
func (s *Server) watchSpace(ctx context.Context) error {
	for retry.Sleep(ctx, time.Second) == nil {
		disk, err := room.Measure(s.dir("state"))
		if err == nil && disk.Free < startSpace/2 && len(s.replica.Others()) > 0 {
			return fmt.Errorf("%w: %.1f MiB are free in %s; free some space there, and start this node again",
				ErrDiskFull, float64(disk.Free)/(1<<20), s.cfg.Dir)
		}
	}
	return nil
}

// nearestExisting returns the path, or the nearest folder above it that exists.
func nearestExisting(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	for {
		_, err := os.Stat(path)
		if !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
			return path, err
		}
		path = filepath.Dir(path)
	}
}

// explainFullDisk replaces an error that was caused by a full disk or quota. The original one may look like damaged
// data, and give wrong advice.
func explainFullDisk(dir string, err error) error {
	for _, full := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		if strings.Contains(err.Error(), full.Error()) { // Badger does not wrap errors of the system
			return fmt.Errorf("%w: no free blocks or inodes in %s (%w); free some space there; no data were changed",
				ErrDiskFull, dir, full)
		}
	}
	return err
}
