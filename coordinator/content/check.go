package content

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/singleflight"

	"consort/shared/retry"
)

const (
	checkInterval = 7 * 24 * time.Hour // between two checks of all files
	restFactor    = 4                  // after reading for a time t, the check pauses for 4 t
)

// checks remembers which stored files are intact. Each file is read once before it is opened for the first time. In the
// background all files are read in the order of their SHA-256. So checkedUpTo is enough to remember most of them.
type checks struct {
	reads singleflight.Group // several requests for a file wait for the same check

	mu            sync.Mutex
	firstPassDone bool            // all files were read
	checkedUpTo   string          // the last file that the first pass has read
	intact        map[string]bool // files after checkedUpTo that were read or stored
	damaged       map[string]bool
}

func newChecks() *checks {
	return &checks{intact: map[string]bool{}, damaged: map[string]bool{}}
}

// state returns whether a file is damaged, and whether that is known.
func (c *checks) state(sum string) (damaged, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.damaged[sum] {
		return true, true
	}
	return false, c.firstPassDone || sum <= c.checkedUpTo || c.intact[sum]
}

// setDamaged remembers whether a file is damaged.
func (c *checks) setDamaged(sum string, damaged bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.damaged, sum)
	if damaged {
		c.damaged[sum] = true
		return
	}
	if !c.firstPassDone && sum > c.checkedUpTo {
		c.intact[sum] = true
	}
}

// forget removes the state of a removed file.
func (c *checks) forget(sum string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.intact, sum)
	delete(c.damaged, sum)
}

// setCheckedUpTo remembers that the first pass has read all files up to sum.
func (c *checks) setCheckedUpTo(sum string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.firstPassDone {
		c.checkedUpTo = sum
		delete(c.intact, sum)
	}
}

func (c *checks) endFirstPass() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.firstPassDone, c.intact = true, map[string]bool{}
}

// checkOnce fails with ErrCorrupt if a file is damaged. It reads the file if it was not checked before.
func (s *Store) checkOnce(sum string) error {
	damaged, known := s.checks.state(sum)
	if !known {
		// The check has no context of a client, because other clients may wait for it too.
		_, err, _ := s.checks.reads.Do(sum, func() (any, error) { return nil, s.Verify(context.Background(), sum) })
		return err
	}
	if damaged {
		return fmt.Errorf("%s: %w", sum, ErrCorrupt)
	}
	return nil
}

// Verify reads a stored file. It fails with ErrCorrupt if the content has changed, and remembers that.
func (s *Store) Verify(ctx context.Context, sum string) error {
	err := s.compare(ctx, sum)
	switch {
	case errors.Is(err, ErrCorrupt):
		s.markDamaged(sum)
	case err == nil:
		s.checks.setDamaged(sum, false)
	}
	return err
}

func (s *Store) markDamaged(sum string) {
	s.log.Error("a stored file is damaged; if there is no other copy, restore it from a backup, or upload it again",
		"file", s.pathOf(sum))
	s.checks.setDamaged(sum, true)
	if s.damaged != nil {
		s.damaged(sum)
	}
}

// RunChecks reads all stored files, once a week and slowly, until ctx ends. It logs damaged files. They cannot be
// opened until the same content is stored again.
func (s *Store) RunChecks(ctx context.Context) error {
	for {
		err := s.Walk(func(b File, _ time.Time) error {
			begun := time.Now()
			err := s.Verify(ctx, b.SHA256)
			if err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrNotFound) {
				return err
			}
			s.checks.setCheckedUpTo(b.SHA256)
			return retry.Sleep(ctx, restFactor*time.Since(begun))
		})
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			s.log.Error("check the stored files; will try again", "error", err)
			if retry.Sleep(ctx, time.Hour) != nil {
				return nil
			}
			continue
		}
		s.checks.endFirstPass()
		if retry.Sleep(ctx, checkInterval) != nil {
			return nil
		}
	}
}

// readError wraps an error of a read. An error of the disk counts as damage.
func readError(sum string, err error) error {
	if isDiskError(err) {
		return fmt.Errorf("read content %s: %w: %w", sum, ErrCorrupt, err)
	}
	return fmt.Errorf("read content %s: %w", sum, err)
}

func isDiskError(err error) bool { return errors.Is(err, syscall.EIO) }

// IsUnreadable reports whether an error means that a file is missing or damaged, so that trying again is useless.
func IsUnreadable(err error) bool { return errors.Is(err, ErrNotFound) || errors.Is(err, ErrCorrupt) }
