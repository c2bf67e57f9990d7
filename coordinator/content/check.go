package content

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"consort/shared/retry"
)

const (
	checkInterval = 7 * 24 * time.Hour // between two checks of all files
	restFactor    = 4                  // after reading for a time t, the check pauses for 4 t
)

// Verify reads a stored file. It fails with ErrCorrupt if the content has changed, and remembers that.
func (s *Store) Verify(ctx context.Context, sum string) error {
	_, err := s.verify(ctx, sum)
	return err
}

func (s *Store) verify(ctx context.Context, sum string) (Checksums, error) {
	f, err := s.open(sum)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	h, err := s.compare(ctx, sum, f)
	if err != nil {
		return nil, err
	}
	s.knownDamage.Delete(sum)
	s.removing.RLock()
	defer s.removing.RUnlock()
	s.saveChecksums(h)
	return h.Checksums(), nil
}

// Checksums returns those of a large stored file. If they are missing or damaged, it makes them by Verify.
func (s *Store) Checksums(file File) (Checksums, error) {
	if saved, _ := os.ReadFile(s.checksumsPath(file.SHA256)); Checksums(saved).BelongTo(file) {
		return saved, nil
	}
	// The check has no context of a client, because other clients may wait for it too.
	made, err, _ := s.verifying.Do(file.SHA256, func() (any, error) { return s.verify(context.Background(), file.SHA256) })
	if err == nil && !made.(Checksums).BelongTo(file) {
		err = fmt.Errorf("%w: the stored copy was just repaired; try again", ErrAway) // the size was that of the damaged copy
	}
	return made.(Checksums), err
}

// saveChecksums needs no sync and may fail, because checksums can be made again. The caller holds removing.
func (s *Store) saveChecksums(h *Hasher) {
	if h.size <= SmallFile {
		return
	}
	sum, checksums := h.File().SHA256, h.Checksums()
	saved, _ := os.ReadFile(s.checksumsPath(sum))
	if _, err := os.Stat(s.pathOf(sum)); err == nil && !bytes.Equal(saved, checksums) {
		err := errors.Join(os.MkdirAll(s.checksumsPath(""), 0o700), os.WriteFile(s.checksumsPath(sum), checksums, 0o600))
		if err != nil {
			s.log.Warn("cannot save the checksums of a file", "error", err)
		}
	}
}

// markDamaged remembers that an open file is damaged, unless it was replaced meanwhile.
func (s *Store) markDamaged(sum string, f *os.File) {
	s.removing.Lock()
	defer s.removing.Unlock()
	read, _ := f.Stat()
	if current, _ := os.Stat(s.pathOf(sum)); os.SameFile(read, current) {
		s.reportDamage(sum)
	}
}

// markUnopenable remembers that a file cannot be opened, unless it was replaced meanwhile.
func (s *Store) markUnopenable(sum string) {
	s.removing.Lock()
	defer s.removing.Unlock()
	f, err := os.Open(s.pathOf(sum))
	if err == nil {
		f.Close()
	} else if isDiskError(err) {
		s.reportDamage(sum, "error", err)
	}
}

// reportDamage is called while removing is locked. The details are for the log.
func (s *Store) reportDamage(sum string, details ...any) {
	s.log.Error("a stored file is damaged; if there is no other copy, restore it from a backup, or upload it again",
		append(details, "file", s.pathOf(sum))...)
	s.knownDamage.Store(sum, true)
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
			if err != nil && !IsUnreadable(err) && ctx.Err() == nil {
				s.log.Error("a stored file cannot be checked", "error", err)
			}
			return retry.Sleep(ctx, restFactor*time.Since(begun))
		})
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			s.log.Error("some stored files cannot be checked", "error", err)
		}
		if retry.Sleep(ctx, checkInterval) != nil {
			return nil
		}
	}
}

// readError wraps an error of a read. An error of the disk counts as damage.
func readError(sum string, err error) error {
	if isDiskError(err) {
		return fmt.Errorf("read the stored file %s: %w: %w", sum, ErrCorrupt, err)
	}
	return fmt.Errorf("read the stored file %s: %w", sum, err)
}

// isDiskError reports whether a local file cannot be read, and trying again would not help.
func isDiskError(err error) bool {
	_, isLocal := errors.AsType[*fs.PathError](err)
	number, _ := errors.AsType[syscall.Errno](err)
	return isLocal && !number.Temporary() && !slices.Contains([]syscall.Errno{0, syscall.ENOENT, syscall.ENOMEM}, number)
}

// IsUnreadable reports whether an error means that a file is missing or damaged, so that trying again is useless.
func IsUnreadable(err error) bool { return errors.Is(err, ErrNotFound) || errors.Is(err, ErrCorrupt) }
