// Package backup writes a backup while the cluster works: the state at one moment, the keys, and all files that this
// state refers to. Package backupfile has the format. Restore is in package coordinator, which knows the data folder.
package backup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/pki"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/backupfile"
	"consort/shared/retry"
)

const (
	keepAliveEvery = 10 * time.Second
	// awayTries is how often a file is requested whose nodes or object store do not answer.
	awayTries = 60
)

// Config is the configuration of a Service.
type Config struct {
	Cluster, Version string
	KeyDir           string // see package pki
	Log              command.Log
	State            *state.Store
	// Open opens a stored file, wherever it is.
	Open      func(sum string) (io.ReadCloser, error)
	Guard     *auth.Guard
	Hub       *watch.Hub
	WallClock func() time.Time
	Logger    *slog.Logger
}

// Service is safe for concurrent use.
type Service struct{ cfg Config }

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg} }

// Prepare checks the right to get a backup, and returns the function that writes it. That logs its errors: the receiver
// only sees that the end is missing.
func (s *Service) Prepare(ctx context.Context, p auth.Principal) (write func(io.Writer), err error) {
	header, err := s.begin(ctx, p)
	if err != nil {
		return nil, err
	}
	return s.writer(func(ctx context.Context, to io.Writer) error {
		defer backupfile.ReportRunning(ctx, func(ctx context.Context) error { return s.Hold(ctx, p, header.Time) })()
		var files []content.File
		w, err := s.writeState(to, header, func(_ *backupfile.Writer, f content.File) error {
			files = append(files, f) // copying them can take hours, which is too long for a snapshot
			return nil
		})
		if err != nil {
			return err
		}
		missing, err := s.writeFiles(ctx, w, files)
		if err != nil {
			return err
		}
		if err := s.record(ctx, p, header.Time, missing); err != nil {
			s.cfg.Logger.Warn("cannot record that a backup is complete", "error", err)
		}
		return w.Finish()
	}), nil
}

func (s *Service) begin(ctx context.Context, p auth.Principal) (h backupfile.Header, err error) {
	if err := s.cfg.Guard.Allow(p, auth.Backup, auth.Cluster); err != nil {
		return h, err
	}
	keys, err := pki.ReadLastingKeys(s.cfg.KeyDir)
	if err != nil {
		return h, err
	}
	if _, err := command.Do(ctx, s.cfg.Log, p.Command(&command.RecordBackup{})); err != nil {
		return h, err
	}
	s.cfg.Logger.Info("a backup begins", "user", p.Name)
	return backupfile.Header{Version: s.cfg.Version, Cluster: s.cfg.Cluster, Time: s.cfg.WallClock().UTC(), Keys: keys}, nil
}

// writer returns a function that writes until the node stops, and logs the error.
func (s *Service) writer(write func(context.Context, io.Writer) error) func(io.Writer) {
	return func(to io.Writer) {
		ctx, cancel := s.cfg.Hub.UntilClosed(context.Background())
		defer cancel()
		if err := write(ctx, to); err != nil {
			s.cfg.Logger.Error("a backup has failed", "error", err)
		}
	}
}

// record stores that a backup is complete.
func (s *Service) record(ctx context.Context, p auth.Principal, of time.Time, missing int) error {
	_, err := command.Do(ctx, s.cfg.Log, p.Command(&command.RecordBackup{CompletedUs: of.UnixMicro(), MissingFiles: int64(missing)}))
	return err
}

func (s *Service) writeFiles(ctx context.Context, w *backupfile.Writer, files []content.File) (missing int, err error) {
	tries := awayTries
	for _, file := range files {
		r, openErr, err := s.openKeepingAlive(ctx, w, file.SHA256, tries)
		switch {
		case openErr == nil:
			err = errors.Join(err, w.AddFile(file.SHA256, file.Size, r), r.Close())
		case err == nil && !s.isDeleted(file.SHA256): // the rest is still worth a backup
			s.cfg.Logger.Error("a file is missing in the backup", "sha256", file.SHA256, "error", openErr)
			w.CountMissing()
			missing++
			err = w.KeepAlive()
		}
		if err != nil {
			return missing, err
		}
		if errors.Is(openErr, content.ErrAway) {
			tries = 1 // the same node may have many more
		}
	}
	return missing, nil
}

// writeState begins the backup, and calls use for each of its files.
func (s *Service) writeState(
	to io.Writer, h backupfile.Header, use func(*backupfile.Writer, content.File) error,
) (*backupfile.Writer, error) {
	snapshot, err := s.cfg.State.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snapshot.Close()
	w, err := backupfile.NewWriter(to, h, snapshot)
	if err != nil {
		return nil, err
	}
	var useErr error
	err = snapshot.UsedFiles(func(sum string, size int64) {
		if useErr == nil {
			useErr = use(w, content.File{SHA256: sum, Size: size})
		}
	})
	return w, errors.Join(err, useErr)
}

// openKeepingAlive opens a file, which takes minutes if it is large and must be checked first. openErr is about
// this file; err ends the backup.
func (s *Service) openKeepingAlive(
	ctx context.Context, w *backupfile.Writer, sum string, tries int,
) (r io.ReadCloser, openErr, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan struct{})
	go func() {
		defer close(done)
		r, openErr = s.cfg.Open(sum)
		for ; errors.Is(openErr, content.ErrAway) && tries > 1 && retry.Sleep(ctx, time.Second) == nil; tries-- {
			r, openErr = s.cfg.Open(sum)
		}
	}()
	for {
		select {
		case <-done:
			return r, openErr, context.Cause(ctx)
		case <-time.After(keepAliveEvery):
			if err := w.KeepAlive(); err != nil {
				cancel(err)
			}
		}
	}
}

// isDeleted reports whether the last job that needed a file was deleted during the backup.
func (s *Service) isDeleted(sum string) (deleted bool) {
	_ = s.cfg.State.View(func(v *state.View) error { // after an error, the file counts as missing
		c, err := v.Content(sum)
		deleted = errors.Is(err, state.ErrNotFound) || err == nil && c.Refs == 0
		return nil
	})
	return deleted
}
