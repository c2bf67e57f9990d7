package uploads

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/retry"
)

const tidyEvery = 10 * time.Minute

// finishing is the work that makes a complete file safe. It outlasts requests, because a copy can take hours.
type finishing struct {
	done    chan struct{}
	failure error                  // after done: why the upload was given up
	problem atomic.Pointer[string] // of the last try
}

// wait returns when the work has ended, or after some time.
func (f *finishing) wait(ctx context.Context, limit time.Duration) (problem string, err error) {
	select {
	case <-f.done:
		return "", f.failure
	case <-ctx.Done():
		return "", ctx.Err()
	case <-time.After(limit):
		return *f.problem.Load(), nil
	}
}

// finish returns the work on a complete file, and begins it if necessary.
func (r *receiver) finish(t *transfer, record *state.Upload) *finishing {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.finishing != nil {
		return t.finishing
	}
	f := &finishing{done: make(chan struct{})}
	f.problem.Store(new(""))
	t.finishing = f

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.life.Err() != nil {
		return f // the next start does it
	}
	r.finishers.Go(func() {
		end := t.room.KeepAlive()
		f.failure = r.makeSafe(r.life, record, f)
		end()
		if r.life.Err() == nil {
			_ = r.discard(r.life, partialName(record.Id, record.CreatedUs)) // or tidy does it
		}
		close(f.done)
	})
	return f
}

// makeSafe tries until the upload is finished or removed.
func (r *receiver) makeSafe(ctx context.Context, record *state.Upload, f *finishing) error {
	partial := r.partial(record)
	file, err := partial.Received()
	if err != nil || file.Size != record.Size { // an earlier finishing has removed it, or it is lost
		return nil
	}
	defer r.cfg.Disk.Hold(file.SHA256)()

	var failure error
	if described, _ := ParseMetadata(record.Metadata); described.SHA256 != "" && described.SHA256 != file.SHA256 {
		failure = fmt.Errorf("%w: the file arrived with the SHA-256 %s, not %s, and was removed; did it change "+
			"during the upload?",
			ErrChecksum, file.SHA256, described.SHA256)
	}
	for pause := (retry.Backoff{First: time.Second, Max: time.Minute}); ; {
		if failure != nil {
			err = command.DoIfCurrent(ctx, r.cfg.Log, &command.RemoveUpload{Id: record.Id, CreatedUs: record.CreatedUs})
		} else if err = partial.MoveIn(ctx); err == nil {
			err = command.DoIfCurrent(ctx, r.cfg.Log, &command.FinishUpload{ // the log makes the file safe first
				Id: record.Id, CreatedUs: record.CreatedUs, File: &command.File{Sha256: file.SHA256, Size: file.Size},
			})
		}
		if err == nil || errors.Is(err, content.ErrNotFound) {
			return failure
		}

		r.cfg.Logger.Warn("cannot store an uploaded file safely yet; will try again", "upload", record.Id, "error", err)
		f.problem.Store(new("the coordinator cannot store the file at the moment; its log has the reason"))
		if errors.Is(err, content.ErrNotSafe) || errors.Is(err, content.ErrDiskLow) {
			f.problem.Store(new(err.Error()))
		}
		if err := pause.Wait(ctx, 0); err != nil {
			return err
		}
	}
}

func (r *receiver) run(ctx context.Context) {
	for pause := time.Duration(0); retry.Sleep(ctx, pause) == nil; {
		pause = tidyEvery
		if err := r.tidy(ctx); err != nil && ctx.Err() == nil {
			r.cfg.Logger.Warn("cannot check and clean up unfinished uploads; will try again", "error", err)
			pause = 10 * time.Second
		}
	}
	r.mu.Lock()
	r.endLife()
	r.mu.Unlock()
	r.finishers.Wait()
}

// tidy removes the bytes of uploads that have ended, and continues the work that a restart has interrupted.
func (r *receiver) tidy(ctx context.Context) error {
	names, err := r.cfg.Disk.Partials()
	r.mu.Lock()
	names = slices.AppendSeq(names, maps.Keys(r.transfers))
	r.mu.Unlock()

	errs := []error{err}
	for _, name := range names {
		id, created, _ := strings.Cut(name, "-")
		createdUs, _ := strconv.ParseInt(created, 10, 64)
		record, received, err := r.read(ctx, order{ID: id, CreatedUs: createdUs})
		switch {
		case errors.Is(err, ErrNotFound) || err == nil && record.IsFinished():
			err = r.discard(ctx, name)
		case err == nil && received.Size == record.Size:
			r.finish(r.transfer(name), record)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
