package selection

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"

	"golang.org/x/sync/errgroup"

	"consort/cmd/consort/cli/hashindex"
	"consort/shared/config"
	"consort/shared/filestamp"
)

// hashFiles reads the files that may have changed since an earlier command.
func (w *walk) hashFiles() error {
	if w.Hashes == nil {
		return nil
	}
	var size int64
	var unknown []string
	for p, f := range w.sent {
		if f.Info.IsDir() || f.SHA256 != "" {
			continue
		}
		if content, ok := w.Hashes.Lookup(w.Local(p), f.Info); ok {
			w.sent[p] = File{content, f.Info, f.Reason}
			continue
		}
		unknown = append(unknown, p)
		size += f.Info.Size()
	}
	if size > 1e9 {
		w.News.Progressf("Reading %s to find out which files need uploading. %s", config.Size(size).Text(), w.AdviceOnSize(unknown))
	}

	contents := make([]hashindex.Content, len(unknown))
	work, ctx := errgroup.WithContext(w.ctx)
	work.SetLimit(runtime.NumCPU())
	for i, p := range unknown {
		work.Go(func() (err error) {
			contents[i], err = w.hash(ctx, p)
			return err
		})
	}
	if err := work.Wait(); err != nil {
		return err
	}

	var vanished []string
	for i, p := range unknown {
		f := w.sent[p]
		f.Content = contents[i]
		w.sent[p] = f
		if f.SHA256 == "" {
			vanished = append(vanished, p)
		}
	}
	w.List = w.Drop(Vanished, vanished)
	return nil
}

// hash returns no content for a file that is no longer in the project.
func (w *walk) hash(ctx context.Context, p string) (hashindex.Content, error) {
	f := w.sent[p]
	content, err := w.Hashes.Hash(ctx, w.Local(p), f.Info)
	switch {
	case errors.Is(err, fs.ErrNotExist) && f.Reason.IsNamed():
		err = ErrRemoved(p)
	case errors.Is(err, fs.ErrNotExist):
		err = ctx.Err()
	case errors.Is(err, fs.ErrPermission) && !f.Reason.IsNamed():
		err = fmt.Errorf("%w; leave it out with --without", err)
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = ErrChanged(w.Local(p))
	}
	return content, err
}

// Editors and parallel steps of a pipeline remove and write files while a command reads or uploads them.

// ErrRemoved is the error for a file that the job needs.
func ErrRemoved(p string) error { return fmt.Errorf("%s was removed before it was uploaded", p) }

// ErrChanged is the error for a file whose hash is no longer right.
func ErrChanged(p string) error {
	return fmt.Errorf("%s changed while it was being read; try again", p)
}

// IsGone reports whether a path was removed after it was selected.
func (l *List) IsGone(p string, f File) bool {
	_, err := os.Stat(l.Local(p))
	return errors.Is(err, fs.ErrNotExist) && f.Reason != Created
}

// CheckUnchanged fails if a file was written after it was selected.
func (l *List) CheckUnchanged(p string) error {
	now, err := os.Stat(l.Local(p))
	if err == nil && !filestamp.IsSameVersion(l.sent[p].Info, now) {
		return ErrChanged(p)
	}
	return err
}
