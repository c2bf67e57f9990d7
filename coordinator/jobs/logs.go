package jobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"consort/coordinator/attempts"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/meter"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// MaxLogWindow is the most that one ReadLog returns, in bytes.
const MaxLogWindow = 1 << 20

// LogWindow is a piece of a log.
type LogWindow struct {
	Data     []byte
	From     int64 // offset of Data; greater than the requested one if older bytes of a running job are not kept
	First    int64 // the first offset that can be read
	Complete bool  // nothing follows after Data
	Epoch    uint64
}

// Next returns the offset of the next piece.
func (w *LogWindow) Next() int64 { return w.From + int64(len(w.Data)) }

// NewestAttempt is the epoch that selects a job's newest attempt.
const NewestAttempt = 0

// ReadLog returns a piece of stdout or stderr of the attempt with an epoch, from offset on. While the job runs, it
// waits for new bytes, at most for wait.
func (s *Service) ReadLog(
	ctx context.Context, p auth.Principal, list, id string, epoch uint64, name string, offset int64, wait time.Duration,
) (*LogWindow, error) {
	if err := attempts.CheckStream(name); err != nil {
		return nil, err
	}
	if offset < 0 {
		return nil, fmt.Errorf("%w: the offset must not be negative", command.ErrInvalid)
	}
	sub := s.cfg.Hub.Subscribe(watch.Job(id))
	defer sub.Close()
	if !s.waiters.enter(p.Owner()) {
		return nil, ErrBusy
	}
	defer s.waiters.leave(p.Owner())
	meter.From(ctx).ReleaseAll()
	timer := time.NewTimer(min(wait, MaxWait))
	defer timer.Stop()
	for timedOut := wait <= 0; ; {
		w, err := s.readLog(ctx, p, list, id, epoch, name, offset)
		if err != nil || len(w.Data) > 0 || w.Complete || timedOut || sub.Closed() {
			return w, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-timer.C:
			timedOut = true
		case <-sub.C():
		}
	}
}

func (s *Service) readLog(
	ctx context.Context, p auth.Principal, list, id string, epoch uint64, name string, offset int64,
) (*LogWindow, error) {
	j, attempt, err := s.findLog(ctx, p, list, id, epoch, name)
	if err != nil {
		return nil, err
	}
	ended := !j.AttemptOpen && uws.Phase(j.Phase).Final() // otherwise a retry may follow
	if epoch != NewestAttempt {
		ended = attempt.ClosedUs > 0
	}
	if attempt == nil {
		return &LogWindow{From: offset, Complete: ended}, nil
	}
	for _, l := range attempt.GetFacts().GetLogs() {
		if l.Name != name {
			continue
		}
		w, err := s.storedWindow(l, offset)
		if err != nil {
			return nil, err
		}
		w.Epoch, w.Complete = attempt.Epoch, w.Complete && ended
		return w, nil
	}
	tail, err := s.liveTail(ctx, j, attempt, name, offset)
	if err != nil {
		return nil, err
	}
	return &LogWindow{
		Data: tail.Data, From: tail.From, First: tail.First, Complete: ended && len(tail.Data) == 0, Epoch: attempt.Epoch,
	}, nil
}

// liveTail reads a log that is not stored yet. If the attempt is open, its site begins to send the log.
func (s *Service) liveTail(
	ctx context.Context, j *state.Job, a *state.Attempt, name string, offset int64,
) (attempts.Tail, error) {
	r := attempts.LiveRead{Attempt: siteapi.AttemptRef{Job: j.Id, Epoch: a.Epoch}, Name: name, Offset: offset}
	if j.AttemptOpen && a.Epoch == j.Epoch {
		r.Site = a.Site
	}
	return s.cfg.Live.Read(ctx, r)
}

// findLog returns a job with the attempt whose log p wants, and may read.
func (s *Service) findLog(
	ctx context.Context, p auth.Principal, list, id string, epoch uint64, name string,
) (*state.Job, *state.Attempt, error) {
	var j *state.Job
	var attempt *state.Attempt
	err := s.view(ctx, func(v *state.View) (err error) {
		if j, err = findJob(v, list, id); err != nil {
			return err
		}
		if err = s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j)); err != nil {
			return err
		}
		if !j.HasLogs() {
			return fmt.Errorf("%w: %w", command.ErrNotFound, errDestroyed)
		}
		if attempt, err = findAttempt(v, j, epoch); err != nil {
			return err
		}
		return s.checkLog(v, p, j, attempt, name)
	})
	return j, attempt, err
}

// findAttempt returns an attempt. The newest one is nil before the first lease; that of an imported job has nothing but
// logs.
func findAttempt(v *state.View, j *state.Job, epoch uint64) (*state.Attempt, error) {
	switch {
	case epoch != NewestAttempt:
		attempt, err := v.Attempt(j.Id, epoch)
		if errors.Is(err, state.ErrNotFound) {
			return nil, fmt.Errorf("%w: job %s has no attempt %d", command.ErrInvalid, j.Id, epoch)
		}
		return attempt, err
	case j.RanElsewhere():
		spec, err := v.Spec(j.Id)
		return &state.Attempt{Facts: &command.Facts{Logs: spec.GetFormerLogs()}}, err
	case j.Epoch == 0:
		return nil, nil
	}
	return v.Attempt(j.Id, j.Epoch)
}

func (s *Service) storedWindow(l *command.LogFile, offset int64) (*LogWindow, error) {
	if offset >= l.Size {
		return &LogWindow{From: offset, Complete: true}, nil
	}
	f, err := s.cfg.Files.Open(l.Sha256)
	if err != nil {
		return nil, fmt.Errorf("open stored log: %w", err)
	}
	defer f.Close()
	data := make([]byte, min(l.Size-offset, MaxLogWindow))
	n, err := f.ReadAt(data, offset)
	if err != nil && err != io.EOF {
		return nil, fmt.Errorf("read stored log: %w", err)
	}
	return &LogWindow{Data: data[:n], From: offset, Complete: offset+int64(n) >= l.Size}, nil
}

// Logs returns the stored logs of the job's newest attempt, or those with which it was imported.
func (j *Job) Logs() []*command.LogFile {
	if j.RanElsewhere() {
		return j.Spec.GetFormerLogs()
	}
	return j.Attempt.GetFacts().GetLogs()
}

// LogText is a log to read from its begin. While its attempt runs, only the end is kept.
type LogText struct {
	io.Reader
	file *content.Reader // nil while the attempt runs
	Size int64           // bytes of the text

	// Lines is the number of lines before the text. They are counted from offset Start of what the code wrote: the site
	// began to send there.
	Lines, Start int64
	// Left is the number of bytes that are missing in the middle of a stored log, because it was too long.
	Left int64
	Live bool // the code may write more
}

// Close closes the log.
func (t *LogText) Close() error {
	if t.file == nil {
		return nil
	}
	return t.file.Close()
}

// OpenLog opens stdout or stderr of the attempt with an epoch. It returns nil before the first attempt. The caller
// closes the log.
func (s *Service) OpenLog(ctx context.Context, p auth.Principal, id string, epoch uint64, name string) (*LogText, error) {
	if err := attempts.CheckStream(name); err != nil {
		return nil, err
	}
	j, attempt, err := s.findLog(ctx, p, "", id, epoch, name)
	if err != nil || attempt == nil {
		return nil, err
	}
	for _, l := range attempt.GetFacts().GetLogs() {
		if l.Name != name {
			continue
		}
		f, err := s.cfg.Files.Open(l.Sha256)
		if err != nil {
			return nil, fmt.Errorf("open stored log: %w", err)
		}
		return &LogText{Reader: f, file: f, Size: l.Size, Left: siteapi.MissingInLog(l.Size, l.FullSize)}, nil
	}

	tail, err := s.liveTail(ctx, j, attempt, name, 0)
	if err != nil {
		return nil, err
	}
	return &LogText{
		Reader: bytes.NewReader(tail.Data), Size: int64(len(tail.Data)), Lines: tail.Lines, Start: tail.Start,
		Live: j.AttemptOpen && attempt.Epoch == j.Epoch,
	}, nil
}

// StoredLog opens a complete log. While the job runs, it returns the bytes that are kept instead.
func (s *Service) StoredLog(
	ctx context.Context, p auth.Principal, list, id string, epoch uint64, name string,
) (*content.Reader, []byte, error) {
	if err := attempts.CheckStream(name); err != nil {
		return nil, nil, err
	}
	_, attempt, err := s.findLog(ctx, p, list, id, epoch, name)
	if err != nil {
		return nil, nil, err
	}
	for _, l := range attempt.GetFacts().GetLogs() {
		if l.Name == name {
			f, err := s.cfg.Files.Open(l.Sha256)
			return f, nil, err
		}
	}
	w, err := s.readLog(ctx, p, list, id, epoch, name, 0)
	if err != nil {
		return nil, nil, err
	}
	return nil, w.Data, nil
}
