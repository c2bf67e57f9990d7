package agent

import (
	"context"
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"consort/agent/attempt/trial"
	"consort/agent/batch"
	"consort/shared/siteapi"
)

// idleSystem is a batch system that accepts one job, and never runs its wrapper.
type idleSystem struct {
	twoPartitions
	state     batch.State // of the job in the queue; empty: it is not listed
	spec      atomic.Pointer[batch.Spec]
	cancelled atomic.Bool
}

func (s *idleSystem) Submit(_ context.Context, spec batch.Spec) batch.Result {
	s.spec.Store(&spec)
	return batch.Result{ID: "1"}
}

func (s *idleSystem) Queue(context.Context) ([]batch.Status, error) {
	spec := s.spec.Load()
	if spec == nil || s.state == "" || s.cancelled.Load() {
		return nil, nil
	}
	return []batch.Status{{Ref: batch.Ref{ID: "1", Name: spec.Name}, State: s.state}}, nil
}

func (s *idleSystem) History(context.Context, []batch.Ref) (map[batch.Ref]batch.Record, error) {
	return nil, nil
}

func (s *idleSystem) Cancel(context.Context, []batch.Ref) error {
	s.cancelled.Store(true)
	return nil
}

func TestTrialThatNeverStarts(t *testing.T) {
	for state, want := range map[batch.State]error{"": trial.ErrNotShared, batch.Queued: trial.ErrWaiting} {
		system, dir := &idleSystem{state: state}, t.TempDir()
		batchSystems["idle"] = batchSystem{open: func(*Agent, string, *closers) (batch.System, error) { return system, nil }}
		t.Cleanup(func() { delete(batchSystems, "idle") })
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			check := NewBatchCheck(Config{State: dir, Work: dir, Batch: Batch{System: "idle"}})
			_, err := check.Run(ctx, Trial{Command: []string{"true"}, Resources: siteapi.Resources{Nodes: 2, GPUs: 1}})
			if !errors.Is(err, want) {
				t.Fatalf("a job that is %q: got %v, want %v", state, err, want)
			}
		})

		if r := system.spec.Load().Resources; r.Nodes != 2 || r.GPUs != 1 || r.MemoryBytes != trialMemory {
			t.Errorf("the trial job asks for %+v, want 2 nodes, a GPU and memory", r)
		}
		if left, _ := filepath.Glob(dir + "/*"); len(left) > 0 || state != "" && !system.cancelled.Load() {
			t.Errorf("files %v, cancelled %v; want no files and no job", left, system.cancelled.Load())
		}
	}
}
