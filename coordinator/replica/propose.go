package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"consort/coordinator/peer"
)

// Names of the calls between nodes.
const (
	callPropose   = "replica/propose"
	callReadIndex = "replica/read-index"
	callTerm      = "replica/term"
)

// MaxCommand is the greatest size in bytes of a command. Package command has a smaller limit, so larger ones are errors
// of the program.
const MaxCommand = 128 << 10

// outcome is the result of a command and its index in the log.
type outcome struct {
	result any
	index  uint64
}

// Propose sends a command to the leader, which replicates it. It returns the result of the state machine and the
// command's index in the log, when this node has applied it. With the errors ErrNotLeader, ErrOverloaded and ErrStopped
// nothing was proposed. With ErrUnknown the command may take effect.
func (r *Replica) Propose(ctx context.Context, data []byte) (result any, index uint64, err error) {
	if len(data) == 0 || len(data) > MaxCommand {
		return nil, 0, fmt.Errorf("a command has %d bytes, but must have 1 to %d", len(data), MaxCommand)
	}
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	out, err := runAtLeader(ctx, r,
		func(l *leadership) (outcome, error) { return r.proposeAsLeader(ctx, l, data) },
		func(ctx context.Context, addr string) (outcome, error) { return r.forwardCommand(ctx, addr, data) })
	if err == nil && r.applied.wait(ctx, out.index, r.ctx.Done()) != nil {
		err = fmt.Errorf("%w: this node is behind the others", ErrUnknown)
	}
	r.metrics.proposed(time.Since(start), err)
	return out.result, out.index, err
}

// proposeAsLeader appends a command to the log and waits for its result.
func (r *Replica) proposeAsLeader(ctx context.Context, l *leadership, data []byte) (outcome, error) {
	if !r.enterFlight(ctx) {
		if r.ctx.Err() != nil {
			return outcome{}, ErrStopped
		}
		return outcome{}, fmt.Errorf("%w: %w", ErrOverloaded, ctx.Err())
	}
	p := &proposal{data: data, leadership: l}
	r.groups.add(p)

	select {
	case <-p.done:
		return p.outcome, p.err
	case <-ctx.Done():
	case <-r.ctx.Done():
	}
	switch why := ctx.Err(); {
	case r.ctx.Err() != nil:
		return outcome{}, fmt.Errorf("%w: the node stopped", ErrUnknown)
	case p.take():
		return outcome{}, fmt.Errorf("%w: %w", ErrOverloaded, why)
	default:
		return outcome{}, fmt.Errorf("%w: %w", ErrUnknown, why)
	}
}

// enterFlight waits for a place among the commands in flight. It reports false if ctx or the node ends first.
func (r *Replica) enterFlight(ctx context.Context) bool {
	if ctx.Err() != nil || r.ctx.Err() != nil {
		return false
	}
	select {
	case r.inFlight <- struct{}{}:
		return true
	case <-ctx.Done():
	case <-r.ctx.Done():
	}
	return false
}

// proposal is a command on its way through the leader.
type proposal struct {
	data       []byte
	leadership *leadership
	taken      atomic.Bool
	future     raft.ApplyFuture // nil if the caller gave up first, or the term has ended

	done    chan struct{} // of its group; closed when outcome and err are set
	outcome outcome
	err     error
}

// take returns true only once: for the group that appends the command to the log, or for the caller who gives up.
func (p *proposal) take() bool { return !p.taken.Swap(true) }

// sendGroup appends commands to the log, and waits until Raft has finished them. That cannot be interrupted. It gives
// them their results, unless endAppliedGroups has done so.
func (r *Replica) sendGroup(group []*proposal) {
	r.appendToLog(group)
	for _, p := range group {
		if p.future != nil {
			_ = p.future.Error() // waits; outcomeOf reads it again
		}
	}
	if r.open.take(group[0].data, func([]*proposal) bool { return true }) != nil {
		r.endGroup(group, func(n int) (outcome, error) { return outcomeOf(group[n].future) })
	}
}

// appendToLog sets the times of commands and passes them to Raft. Only one group does so at a time, so that the times
// have the order of the log.
func (r *Replica) appendToLog(group []*proposal) {
	r.appending <- struct{}{}
	defer func() { <-r.appending }()
	r.lastGroup = group[0].done
	for _, p := range group { // all before the first is sent, so that Raft writes them together
		if r.cfg.Stamp != nil {
			p.data = r.cfg.Stamp(p.data, p.leadership.clock.now())
		} else {
			p.data = bytes.Clone(p.data)
		}
	}
	r.open.add(group)
	for _, p := range group {
		if r.stillLeads(p.leadership) && p.take() {
			p.future = r.raft.ApplyLog(raft.Log{Data: p.data}, 0) // callers have their own time limits
		}
	}
}

func outcomeOf(future raft.ApplyFuture) (outcome, error) {
	if future == nil {
		return outcome{}, ErrNotLeader
	}
	if err := classifyRaftError(future.Error()); err != nil {
		return outcome{}, err
	}
	if _, no := future.Response().(notApplied); no {
		return outcome{}, fmt.Errorf("%w: the state machine stopped", ErrUnknown)
	}
	return outcome{future.Response(), future.Index()}, nil
}

// classifyRaftError maps an error of Raft to one of this package.
func classifyRaftError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	default: // leadership lost, stopped, or log not written: other nodes may have the entry
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
}

// forwardCommand forwards a command to the leader at addr.
func (r *Replica) forwardCommand(ctx context.Context, addr string, data []byte) (outcome, error) {
	body, err := r.cfg.Peer.Call(ctx, addr, callPropose, data)
	if err != nil {
		return outcome{}, classifyPeerError(err)
	}
	index, body, err := r.commits.read(addr, body)
	if err != nil {
		return outcome{}, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	result, err := r.cfg.DecodeResult(body)
	if err != nil {
		return outcome{}, fmt.Errorf("%w: read leader's answer: %w", ErrUnknown, err)
	}
	return outcome{result, index}, nil
}

// classifyPeerError maps an error of a call to the leader to one of this package.
func classifyPeerError(err error) error {
	switch {
	case errors.Is(err, ErrNotLeader), errors.Is(err, ErrOverloaded), errors.Is(err, ErrUnknown):
		return err
	case errors.Is(err, peer.ErrUnreachable), errors.Is(err, peer.ErrNoHandler), errors.Is(err, ErrStopped),
		errors.Is(err, ErrNotMember):
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	case errors.Is(err, peer.ErrBusy):
		return fmt.Errorf("%w: %w", ErrOverloaded, err)
	case errors.Is(err, peer.ErrClosed):
		return fmt.Errorf("%w: %w", ErrStopped, err)
	default:
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	}
}

// handlePropose processes a command that another node forwarded. It does not forward it again.
func (r *Replica) handlePropose(ctx context.Context, _ string, data []byte) ([]byte, error) {
	if r.stopping.Load() {
		return nil, ErrStopped
	}
	l := r.leadership.Load()
	if l == nil {
		return nil, ErrNotLeader
	}
	if len(data) == 0 || len(data) > MaxCommand {
		return nil, fmt.Errorf("a command from another node has %d bytes, but must have 1 to %d", len(data), MaxCommand)
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	out, err := r.proposeAsLeader(ctx, l, data)
	if err != nil {
		return nil, err
	}
	body, err := r.cfg.EncodeResult(out.result)
	if err != nil {
		return nil, fmt.Errorf("%w: encode result: %w", ErrUnknown, err)
	}
	return append(encodeCommitted(l.term, out.index), body...), nil
}
