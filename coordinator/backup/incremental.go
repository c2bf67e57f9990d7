package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/backupfile"
	"consort/shared/ids"
)

// This file has the steps of an incremental backup: the state with a list of its files, the files that the receiver
// lacks, and the receiver's confirmation that it has saved them.

// PrepareState is Prepare for a backup that only lists its files.
func (s *Service) PrepareState(ctx context.Context, p auth.Principal) (write func(io.Writer), err error) {
	header, err := s.begin(ctx, p)
	if err != nil {
		return nil, err
	}
	header.Format = backupfile.FormatListed
	return s.writer(func(_ context.Context, to io.Writer) error {
		w, err := s.writeState(to, header, func(w *backupfile.Writer, f content.File) error {
			return w.ListFile(backupfile.File(f))
		})
		if err != nil {
			return err
		}
		return w.Finish()
	}), nil
}

// Allow fails unless p may make backups.
func (s *Service) Allow(p auth.Principal) error {
	return s.cfg.Guard.Allow(p, auth.Backup, auth.Cluster)
}

// PrepareFiles is Prepare for some files, without the state. It leaves out those that the state has forgotten.
func (s *Service) PrepareFiles(ctx context.Context, p auth.Principal, sums []string) (write func(io.Writer), err error) {
	if err := s.Allow(p); err != nil {
		return nil, err
	}
	if len(sums) > backupfile.MaxAskedFiles {
		return nil, fmt.Errorf("%w: ask for at most %d files at once", command.ErrTooLarge, backupfile.MaxAskedFiles)
	}
	if err := s.cfg.Log.WaitRead(ctx); err != nil { // another node may have sent the list
		return nil, err
	}
	var files []content.File
	err = s.cfg.State.View(func(v *state.View) error {
		for _, sum := range sums {
			if !ids.ValidSHA256(sum) {
				return fmt.Errorf("%w: %.80q is not a SHA-256 in lower-case hexadecimal digits", command.ErrInvalid, sum)
			}
			if c, err := v.Content(sum); err == nil {
				files = append(files, content.File{SHA256: sum, Size: c.Size})
			} else if !errors.Is(err, state.ErrNotFound) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	header := backupfile.Header{Format: backupfile.FormatListed, Version: s.cfg.Version, Cluster: s.cfg.Cluster}
	return s.writer(func(ctx context.Context, to io.Writer) error {
		w, err := backupfile.NewWriter(to, header, strings.NewReader(""))
		if err != nil {
			return err
		}
		if _, err := s.writeFiles(ctx, w, files); err != nil {
			return err
		}
		return w.Finish()
	}), nil
}

// Record stores that the incremental backup of a time is complete.
func (s *Service) Record(ctx context.Context, p auth.Principal, of time.Time, missing int) error {
	if err := s.checkReport(p, of); err != nil {
		return err
	}
	return s.record(ctx, p, of, missing)
}

// Hold keeps the files of the backup of a time for another hour.
func (s *Service) Hold(ctx context.Context, p auth.Principal, of time.Time) error {
	if err := s.checkReport(p, of); err != nil {
		return err
	}
	_, err := command.Do(ctx, s.cfg.Log, p.Command(&command.RecordBackup{RunningUs: of.UnixMicro()}))
	return err
}

func (s *Service) checkReport(p auth.Principal, of time.Time) error {
	if err := s.Allow(p); err != nil {
		return err
	}
	if of.Unix() <= 0 {
		return fmt.Errorf("%w: the time of the backup is missing", command.ErrInvalid)
	}
	return nil
}
