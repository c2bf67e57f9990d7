package cluster

import (
	"context"
	"encoding/hex"
	"errors"
	"sync/atomic"

	"consort/coordinator/state"
)

// Hashes computes the hash of this node's state at the newest MarkState. Its zero value is ready for use.
type Hashes struct{ newest atomic.Pointer[hashing] }

type hashing struct {
	index  uint64
	cancel context.CancelFunc
	done   chan struct{} // closed when sum and err are set
	sum    []byte
	err    error
}

// Begin hashes a state in the background and closes it. It ends the work on the one before.
func (h *Hashes) Begin(marked *state.Snapshot) {
	h.Stop()
	ctx, cancel := context.WithCancel(context.Background())
	work := &hashing{index: marked.Index(), cancel: cancel, done: make(chan struct{})}
	h.newest.Store(work)
	go func() {
		defer close(work.done)
		defer marked.Close()
		work.sum, work.err = marked.Hash(ctx)
	}()
}

// Stop ends the work, so that the state can be closed.
func (h *Hashes) Stop() {
	if work := h.newest.Load(); work != nil {
		work.cancel()
	}
}

func (h *Hashes) wait(ctx context.Context, index uint64) (string, error) {
	work := h.newest.Load()
	if work == nil || work.index != index {
		return "", errors.New("the node was restarted, or received a copy of the cluster's data, during the " +
			"comparison; try again")
	}
	select {
	case <-work.done:
		return hex.EncodeToString(work.sum), work.err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
