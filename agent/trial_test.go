package agent

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"consort/agent/batch"
)

// emptyQueue is a batch system that does not list ended jobs.
type emptyQueue struct{ batch.System }

func (emptyQueue) Queue(context.Context) ([]batch.Status, error) { return nil, nil }

func TestTrialLeavesQueueWithoutFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*lateFiles)
		defer cancel()
		begun := time.Now()
		_, err := awaitTrial(ctx, emptyQueue{}, t.TempDir(), batch.Ref{ID: "1"})
		if !errors.Is(err, ErrNotShared) || time.Since(begun) < lateFiles {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
	})
}
