package imports

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/ids"
)

const (
	smallFile = 256 << 10 // bytes of a file that waits in memory until it is stored
	writers   = 32        // small files that are stored at the same time; the file system syncs them together
	// longUpload is after how long the first files of a request need a new time. Unused files stay only for an hour.
	longUpload = 10 * time.Minute
)

// MissingFiles returns those of some SHA-256 whose files must be sent before a job can have them.
func (s *Service) MissingFiles(ctx context.Context, p auth.Principal, sums []string) ([]string, error) {
	if err := cmp.Or(s.Allow(ctx, p), checkCount(len(sums))); err != nil {
		return nil, err
	}
	missing := []string{}
	err := s.cfg.State.View(func(v *state.View) error {
		for _, sum := range sums {
			if !ids.ValidSHA256(sum) {
				return fmt.Errorf("%w: %.80q is not a SHA-256 in lower-case hexadecimal digits", command.ErrInvalid, sum)
			}
			record, err := v.Content(sum)
			if err != nil && !errors.Is(err, state.ErrNotFound) {
				return err
			}
			if record.GetRefs() == 0 || record.GetAtSite() {
				missing = append(missing, sum)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	// An import that was interrupted may have left a file, perhaps without syncing its name.
	var left []string
	missing = slices.DeleteFunc(missing, func(sum string) bool {
		if s.cfg.Disk.Renew(ctx, sum) != nil {
			return false
		}
		left = append(left, sum)
		return true
	})
	return missing, s.cfg.Disk.SyncFolders(left)
}

// StoreFiles stores the files of a tar archive by their content, and returns when they are safe. Their names do not count.
func (s *Service) StoreFiles(ctx context.Context, p auth.Principal, archive io.Reader) error {
	if err := s.Allow(ctx, p); err != nil {
		return err
	}
	began, stored := time.Now(), &heldFiles{disk: s.cfg.Disk}
	defer stored.release()
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(writers)
	err := readArchive(groupCtx, tar.NewReader(archive), group, stored)
	err = cmp.Or(group.Wait(), err)
	sums := make([]string, len(stored.files))
	for i, f := range stored.files {
		sums[i] = f.SHA256
	}
	syncErr := s.cfg.Disk.SyncFolders(sums) // also after an error: the files that have arrived are not sent again
	if err = cmp.Or(err, syncErr); err != nil {
		return err
	}

	if err := s.cfg.Files.MakeSafe(ctx, stored.files); err != nil || time.Since(began) < longUpload {
		return err
	}
	for _, f := range stored.files {
		if err := s.cfg.Disk.Touch(f.SHA256); err != nil {
			return fmt.Errorf("keep an imported file: %w", err)
		}
	}
	return nil
}

// readArchive stores large files while they arrive, and passes small ones to a group.
func readArchive(ctx context.Context, archive *tar.Reader, group *errgroup.Group, stored *heldFiles) error {
	for ctx.Err() == nil {
		header, err := archive.Next()
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return malformed(err)
		case header.Typeflag != tar.TypeReg:
		case header.Size > smallFile:
			if err := stored.put(ctx, archive, header.Size); err != nil {
				return malformed(err)
			}
		default:
			data := make([]byte, header.Size)
			if _, err := io.ReadFull(archive, data); err != nil {
				return malformed(err)
			}
			group.Go(func() error { return stored.put(ctx, bytes.NewReader(data), header.Size) })
		}
	}
	return ctx.Err()
}

// malformed marks the errors of package tar as those of the caller.
func malformed(err error) error {
	if errors.Is(err, tar.ErrHeader) || errors.Is(err, tar.ErrFieldTooLong) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the body is not a complete tar archive", command.ErrInvalid)
	}
	return err
}

// heldFiles are the files of one request. They are not removed while it lasts.
type heldFiles struct {
	disk *content.Store

	mu       sync.Mutex
	files    []content.File
	releases []func()
}

func (h *heldFiles) put(ctx context.Context, r io.Reader, size int64) error {
	f, err := h.disk.PutOneOfMany(ctx, r, size)
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.files, h.releases = append(h.files, f), append(h.releases, h.disk.Hold(f.SHA256))
	return nil
}

func (h *heldFiles) release() {
	for _, release := range h.releases {
		release()
	}
}
