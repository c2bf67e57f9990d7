package content

import (
	"fmt"
	"sync"
	"syscall"
	"time"
)

// SpaceLimit is a minimum of free disk space. A file system is below it when it has less than Fraction and less than
// Bytes free: a tenth of a large disk is enough, and so are five gigabytes of a small one.
type SpaceLimit struct {
	Fraction float64 // of the file system's size, 0 to 1
	Bytes    int64
}

// isMoreThan reports whether the limit demands more than is free.
func (l SpaceLimit) isMoreThan(bytes int64, fraction float64) bool {
	return bytes < l.Bytes && fraction < l.Fraction
}

var (
	defaultSoft = SpaceLimit{Fraction: 0.10, Bytes: 5 << 30}
	defaultHard = SpaceLimit{Fraction: 0.03, Bytes: 1 << 30}
)

// SpaceLimits are the two limits for free disk space. Below Soft the store accepts no new files, below Hard nothing is
// written at all.
type SpaceLimits struct {
	Soft SpaceLimit // default: 10 % or 5 GiB
	Hard SpaceLimit // default: 3 % or 1 GiB
	// Statfs returns the free and the total bytes of the file system at a path. Default: FreeSpace.
	Statfs func(path string) (free, total int64, err error)
}

// statfsEvery is how long the result of Statfs is used, because it is needed for every packet of an upload.
const statfsEvery = 250 * time.Millisecond

// space compares the free space of one file system with its limits.
type space struct {
	limits SpaceLimits
	path   string

	mu         sync.Mutex
	readAt     time.Time
	freeBytes  int64
	totalBytes int64
	err        error
}

func newSpace(limits SpaceLimits, path string) *space {
	if limits.Soft == (SpaceLimit{}) {
		limits.Soft = defaultSoft
	}
	if limits.Hard == (SpaceLimit{}) {
		limits.Hard = defaultHard
	}
	if limits.Statfs == nil {
		limits.Statfs = FreeSpace
	}
	return &space{limits: limits, path: path}
}

// FreeSpace returns the free and the total bytes of the file system at a path.
func FreeSpace(path string) (free, total int64, err error) {
	var st syscall.Statfs_t
	if err := syscall.Statfs(path, &st); err != nil {
		return 0, 0, fmt.Errorf("read the free disk space: %w", err)
	}
	return int64(st.Bavail) * int64(st.Bsize), int64(st.Blocks) * int64(st.Bsize), nil
}

// free returns the free bytes, and their fraction of the file system's size.
func (s *space) free() (bytes int64, fraction float64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readAt.IsZero() || time.Since(s.readAt) >= statfsEvery {
		s.freeBytes, s.totalBytes, s.err = s.limits.Statfs(s.path)
		s.readAt = time.Now()
	}
	if s.err != nil {
		return 0, 0, fmt.Errorf("%w: %w", ErrNotSafe, s.err) // another node may take the file
	}
	if s.totalBytes == 0 {
		return 0, 0, nil
	}
	return s.freeBytes, float64(s.freeBytes) / float64(s.totalBytes), nil
}

// low reports whether the free space is below the limits.
func (s *space) low() (soft, hard bool, err error) {
	bytes, fraction, err := s.free()
	if err != nil {
		return false, false, err
	}
	return s.limits.Soft.isMoreThan(bytes, fraction), s.limits.Hard.isMoreThan(bytes, fraction), nil
}

// checkRoom is checkSoft, and also fails if a file of this size would leave less than the hard limit.
func (s *space) checkRoom(size int64) error {
	if err := s.checkSoft(); err != nil {
		return err
	}
	bytes, fraction, err := s.free()
	if err != nil || bytes == 0 {
		return err
	}
	if left := bytes - size; s.limits.Hard.isMoreThan(left, fraction*float64(left)/float64(bytes)) {
		return s.diskLowError()
	}
	return nil
}

// checkSoft fails with ErrDiskLow if the free space is below a limit.
func (s *space) checkSoft() error {
	soft, hard, err := s.low()
	if err != nil || !soft && !hard {
		return err
	}
	return s.diskLowError()
}

// checkHard fails with ErrDiskLow if the free space is below the hard limit.
func (s *space) checkHard() error {
	_, hard, err := s.low()
	if err != nil || !hard {
		return err
	}
	return s.diskLowError()
}

func (s *space) diskLowError() error {
	bytes, fraction, err := s.free()
	if err != nil {
		return err
	}
	return fmt.Errorf("%d bytes (%.1f %%) are free; free some space and try again: %w", bytes, 100*fraction, ErrDiskLow)
}
