package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"consort/coordinator/peer"
	"consort/shared/retry"
)

const (
	// leaderRetryPause is the pause before a node calls a leader again that did not accept the call as leader.
	leaderRetryPause = 10 * time.Millisecond
	// formerLeaderTime is how long calls still wait for their answers after another node has become the leader.
	formerLeaderTime = 250 * time.Millisecond
	// maxLeaderCall limits a function of AtLeader if its context has no deadline.
	maxLeaderCall = 10 * time.Minute
)

// AtLeader returns a function that runs f on the leader, for what is only in the leader's memory. All nodes must call it
// with the same name. Request and answer are sent as JSON. Of errors, only a peer.Error keeps its identity.
//
// f runs after the leader's work has begun. Its context ends with the term, and is bound to it: no other leader accepts
// its commands and reads. If the leader changes, f runs again on the new one. So it must be safe to repeat.
func AtLeader[Q, A any](r *Replica, name string, f func(context.Context, Q) (A, error)) func(context.Context, Q) (A, error) {
	c := leaderCall[Q, A]{r, name, f}
	r.cfg.Peer.Handle(name, r.FromMembers(peer.JSONHandler(func(ctx context.Context, _ string, q Q) (A, error) {
		return c.here(ctx, r.leadership.Load(), q)
	})))
	return func(ctx context.Context, q Q) (A, error) {
		return runAtLeader(ctx, r,
			func(l *leadership) (A, error) { return c.here(ctx, l, q) },
			func(ctx context.Context, addr string) (A, error) { return c.there(ctx, addr, q) })
	}
}

type leaderCall[Q, A any] struct {
	replica *Replica
	name    string
	run     func(context.Context, Q) (A, error)
}

func (c leaderCall[Q, A]) here(ctx context.Context, l *leadership, q Q) (a A, err error) {
	if l == nil || !l.working.Load() || c.replica.stopping.Load() {
		return a, ErrNotLeader
	}
	ctx, cancel := endWith(l.bind(ctx), l.ctx)
	defer cancel()
	if a, err = c.run(ctx, q); err != nil && !c.replica.stillLeads(l) {
		err = ErrNotLeader
	}
	return a, err
}

func (c leaderCall[Q, A]) there(ctx context.Context, addr string, q Q) (A, error) {
	ctx, cancel := context.WithTimeout(ctx, maxLeaderCall)
	defer cancel()
	a, err := peer.CallJSON[A](ctx, c.replica.cfg.Peer, addr, c.name, q)
	if _, answered := errors.AsType[*peer.Error](err); err != nil && !answered ||
		errors.Is(err, peer.ErrNoHandler) || errors.Is(err, ErrStopped) || errors.Is(err, ErrNotMember) {
		err = fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return a, err
}

// Moment is a time by the monotonic clock. Its JSON is its age, so it means the same on nodes with different clocks.
type Moment struct{ time.Time }

// MarshalJSON returns the age in nanoseconds.
func (m Moment) MarshalJSON() ([]byte, error) { return json.Marshal(time.Since(m.Time)) }

// UnmarshalJSON reads what MarshalJSON wrote.
func (m *Moment) UnmarshalJSON(data []byte) error {
	var age time.Duration
	err := json.Unmarshal(data, &age)
	m.Time = time.Now().Add(-age)
	return err
}

// WhileFollowing calls f again and again while another node leads, until ctx ends. After an error it pauses.
func (r *Replica) WhileFollowing(ctx context.Context, f func(context.Context) error) {
	for ctx.Err() == nil {
		changed := r.leaderChanged.wait()
		if id := r.Status().LeaderID; id == "" || id == r.cfg.Identity.Node {
			select {
			case <-changed:
			case <-ctx.Done():
			}
		} else if err := f(ctx); err != nil {
			r.cfg.Logger.Debug("a background task of this node, which is not the leader, has failed; will try again", "error", err)
			_ = retry.Sleep(ctx, formerLeaderTime)
		}
	}
}

// runAtLeader calls here if this node is the leader, and there with the leader's address otherwise. While they return
// ErrNotLeader, and while there is no leader, it tries again, at most for LeaderWait.
func runAtLeader[T any](ctx context.Context, r *Replica, here func(*leadership) (T, error),
	there func(ctx context.Context, addr string) (T, error)) (T, error) {
	var zero T
	var tooLate <-chan time.Time
	var term uint64 // in which the first try of this wait began
	for {
		if r.stopping.Load() {
			return zero, ErrStopped
		}

		changed := r.leaderChanged.wait() // before looking for the leader, so that no change is missed
		out, err := zero, error(ErrNotLeader)
		addr, leads := r.knownLeader.get(r)
		id, _ := peer.Split(addr)
		l, begun, tried := r.leadership.Load(), time.Now(), r.raft.CurrentTerm()
		switch bound := boundTerm(ctx); {
		case bound != nil && bound != l:
			return zero, ErrNotLeader
		case l != nil:
			out, err = here(l)
		case id != "" && id != r.cfg.Identity.Node:
			call, cancel := endWith(ctx, leads)
			out, err = there(call, addr)
			cancel()
		}
		if !errors.Is(err, ErrNotLeader) {
			return out, err
		}

		// A call that has waited at a new leader meanwhile gets the whole time again.
		if tooLate == nil || tried != term && time.Since(begun) > time.Second {
			tooLate, term = time.After(r.cfg.LeaderWait), tried
		}
		var again <-chan time.Time
		if addr != "" {
			again = time.After(leaderRetryPause) // the leader may not accept calls yet, or there is a newer one
		}
		select {
		case <-changed:
		case <-again:
		case <-tooLate:
			return zero, fmt.Errorf("wait for a leader: %w", ErrNotLeader)
		case <-ctx.Done():
			return zero, fmt.Errorf("%w: %w", ErrNotLeader, ctx.Err())
		case <-r.ctx.Done():
			return zero, ErrStopped
		}
	}
}

// knownLeader ends the calls to a former leader. If it is cut off or paused, they would wait for their time limits.
type knownLeader struct {
	mu    sync.Mutex
	addr  string
	leads context.Context
	end   context.CancelFunc
}

// get returns the address of the leader, empty if there is none, and a context that ends soon after that changes.
func (k *knownLeader) get(r *Replica) (addr string, leads context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if now, _ := r.raft.LeaderWithID(); string(now) != k.addr {
		if k.end != nil {
			time.AfterFunc(formerLeaderTime, k.end)
		}
		k.addr = string(now)
		k.leads, k.end = context.WithCancel(r.ctx)
	}
	return k.addr, k.leads
}

// endWith returns a context that also ends with another one.
func endWith(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(other, cancel)
	return ctx, func() { stop(); cancel() }
}
