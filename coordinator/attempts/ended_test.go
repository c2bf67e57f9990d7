package attempts

import (
	"context"
	"errors"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/state"
)

// endedUploads is a node with uploads of jobs that its state does not know.
type endedUploads struct {
	command.Log
	State
	Uploads

	left, reads int
	readErr     error
}

func (e *endedUploads) View(func(*state.View) error) error { return state.ErrNotFound }

func (e *endedUploads) WaitRead(context.Context) error {
	e.reads++
	return e.readErr
}

func (e *endedUploads) DiscardExcept(_ context.Context, keep func(string, uint64) bool) error {
	for range e.left {
		if !keep("job", 1) {
			e.left--
		}
	}
	return nil
}

func TestOneReadSettlesAllUploads(t *testing.T) {
	cases := []struct {
		name                         string
		uploads, wantLeft, wantReads int
		readErr                      error
	}{
		{name: "no uploads"},
		{name: "many uploads", uploads: 100, wantReads: 1},
		{name: "an old state", uploads: 100, wantLeft: 100, wantReads: 1, readErr: errors.New("no leader")},
	}
	for _, c := range cases {
		node := &endedUploads{left: c.uploads, readErr: c.readErr}
		s := &Service{cfg: Config{Log: node, State: node, Uploads: node}}
		err := s.discardEnded(t.Context())
		if err != nil || node.left != c.wantLeft || node.reads != c.wantReads {
			t.Errorf("%s: %d uploads are left after %d reads, with the error %v; want %d after %d",
				c.name, node.left, node.reads, err, c.wantLeft, c.wantReads)
		}
	}
}
