package inplace

import (
	"context"
	"errors"
	"fmt"

	"consort/shared/definition"
	"consort/shared/delivery"
)

// This file keeps the --with of one submission from changing what another one reads.

// ErrConflict means that two submissions need different versions of one file.
var ErrConflict = errors.New("the job has not started")

// Edits are the files of --with.
type Edits struct {
	SHA256  map[string]string        // by absolute path
	Waiting func() map[string]string // the jobs in place that have not started, by their one-time numbers
	Put     func() error
}

// fileKey returns the use.Row for the version of a file that a number has put. The number "" stands for the last one.
func fileKey(number, path string) string { return shortHash(number + "\n" + path) }

// PutOnce calls Put unless an earlier row of the sweep has done so. Running rows and their owner may have changed the
// files since.
func (n *Numbers) PutOnce(ctx context.Context, place *definition.InPlace, e Edits) error {
	return n.locked(func() error {
		own := Start{Row: shortHash(place.Number), Round: place.FilesRound}
		done, isDone := n.used[own.Row]
		switch {
		case isDone && done.Round > own.Round:
			return nil
		case isDone && done.Round == own.Round:
			return n.checkReplaced(ctx, e)
		}

		if err := n.checkWaiting(ctx, place.Number, e); err != nil {
			return err
		}
		if err := e.Put(); err != nil {
			return err
		}

		var uses []use
		for path, sum := range e.SHA256 {
			for _, number := range []string{place.Number, ""} {
				uses = append(uses, use{Start: Start{Row: fileKey(number, path)}, Put: sum})
			}
		}
		return n.record(append(uses, use{Start: own})...)
	})
}

// conflictWith returns a file of which the directory has the other version that a number has put, or "".
func (n *Numbers) conflictWith(ctx context.Context, number string, e Edits) string {
	for path, sum := range e.SHA256 {
		other := n.used[fileKey(number, path)].Put
		if other != "" && other != sum && delivery.Hash(ctx, path) == other {
			return path
		}
	}
	return ""
}

func (n *Numbers) checkReplaced(ctx context.Context, e Edits) error {
	if path := n.conflictWith(ctx, "", e); path != "" {
		return fmt.Errorf("%w, because another job's --with has replaced %s. A retry does not restore that file; "+
			"repeat this sweep's command with --name and --only-failed", ErrConflict, path)
	}
	return context.Cause(ctx)
}

func (n *Numbers) checkWaiting(ctx context.Context, own string, e Edits) error {
	for number, job := range e.Waiting() {
		if path := n.conflictWith(ctx, number, e); path != "" && number != own {
			return fmt.Errorf("%w, because job %s is still waiting and needs its own version of %s. Rename your "+
				"file, wait for that job with --after, or abort it", ErrConflict, job, path)
		}
	}
	return context.Cause(ctx)
}
