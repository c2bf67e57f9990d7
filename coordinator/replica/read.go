package replica

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
)

// ReadIndex returns the index of an entry. A state that contains this entry also contains every command whose result
// anybody received before the call. Errors are ErrNotLeader and ErrStopped. Concurrent calls share one question to the
// leader.
func (r *Replica) ReadIndex(ctx context.Context) (uint64, error) {
	return r.sharedReads.result(ctx, r)
}

// WaitRead waits until this node's state contains everything that was committed before the call. Then reading it is
// linearizable.
func (r *Replica) WaitRead(ctx context.Context) error {
	if r.leadsAlone() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	index, err := r.ReadIndex(ctx)
	if err != nil {
		return err
	}
	if l := boundTerm(ctx); l != nil && !r.stillLeads(l) {
		return ErrNotLeader
	}
	return r.WaitIndex(ctx, index)
}

// leadsAlone reports whether this node leads and is the only server of the cluster. Then its state contains every
// command whose result anybody received, so a read does not wait for entries that are not applied yet.
//
// This is also correct while servers are added or removed, one at a time, each after the change before it is committed:
//
//   - No other node leads in a later term. Its log would have the last committed configuration. That is this server
//     alone, or with one other server, so the new leader would need the vote of this node. The vote would have changed
//     the term here.
//   - No other server has, or had, a newer state that somebody could have read there. A server receives entries only
//     while it is in the latest configuration. When the entry that removed it is applied here, so are all entries that
//     it has received.
func (r *Replica) leadsAlone() bool {
	l := r.leadership.Load()
	if l == nil || r.stopping.Load() {
		return false
	}
	servers := r.raft.GetConfiguration().Configuration().Servers // the latest, which may not be committed
	return len(servers) == 1 && string(servers[0].ID) == r.cfg.Identity.Node &&
		r.applied.load() >= r.logStore.configuration.Load() && r.raft.CurrentTerm() == l.term
}

// WaitIndex waits until this node's state contains the entry with the index. So a client can read what it wrote.
func (r *Replica) WaitIndex(ctx context.Context, index uint64) error {
	err := r.applied.wait(ctx, index, r.ctx.Done())
	if err != nil {
		return fmt.Errorf("wait for entry %d; the state has entry %d: %w", index, r.applied.load(), err)
	}
	return nil
}

// findReadIndex gets the read index from the leader, this node or another one.
func (r *Replica) findReadIndex() (uint64, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Timeout)
	defer cancel()
	return runAtLeader(ctx, r,
		func(l *leadership) (uint64, error) { return r.readIndexAsLeader(ctx, l, "") }, r.readIndexFromLeader)
}

// readIndexAsLeader implements the read index of Raft's thesis, section 6.4. The leader has committed an entry of its
// own term, its LeaderStarted, because l is set only after that. The index is never that of Raft's no-op, which no
// state machine receives: the no-op of a term comes before its LeaderStarted.
func (r *Replica) readIndexAsLeader(ctx context.Context, l *leadership, witness string) (uint64, error) {
	index := r.raft.CommitIndex()
	return index, r.confirmTerm(ctx, l, witness)
}

// readIndexFromLeader sends this node's term with the question. Of three voters, the leader then needs no other one.
func (r *Replica) readIndexFromLeader(ctx context.Context, addr string) (index uint64, err error) {
	body, err := r.cfg.Peer.Call(ctx, addr, callReadIndex, r.encodedTerm())
	if err == nil {
		index, _, err = r.commits.read(addr, body)
	}
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrNotLeader, err) // a read can always be repeated
	}
	return index, nil
}

func (r *Replica) handleReadIndex(ctx context.Context, caller string, term []byte) ([]byte, error) {
	l := r.leadership.Load()
	if l == nil || !isAtMost(term, l.term) {
		return nil, ErrNotLeader
	}
	index, err := r.readIndexAsLeader(ctx, l, caller)
	return encodeCommitted(l.term, index), err
}

// sharedCall lets concurrent callers share one run of a function. A caller shares only a run that begins after its
// call: the result of an earlier one may be too old.
type sharedCall struct {
	run func() (uint64, error)

	mu      sync.Mutex
	next    *callResult // of the next run; nil when no caller waits for it
	running bool
}

type callResult struct {
	done  chan struct{} // closed when index and err are set
	index uint64
	err   error
}

func (c *sharedCall) result(ctx context.Context, r *Replica) (uint64, error) {
	c.mu.Lock()
	if c.next == nil {
		c.next = &callResult{done: make(chan struct{})}
	}
	result := c.next
	if !c.running {
		if r.stopping.Load() || !r.spawn(c.loop) {
			c.next = nil
			c.mu.Unlock()
			return 0, ErrStopped
		}
		c.running = true
	}
	c.mu.Unlock()

	select {
	case <-result.done:
		return result.index, result.err
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: %w", ErrNotLeader, ctx.Err())
	}
}

// loop calls run until no caller waits.
func (c *sharedCall) loop() {
	for {
		c.mu.Lock()
		result := c.next
		c.next = nil
		c.running = result != nil
		c.mu.Unlock()
		if result == nil {
			return
		}
		result.index, result.err = c.run()
		close(result.done)
	}
}

// reachedIndex is a log index that only grows. Callers can wait until it has reached a value.
type reachedIndex struct {
	index    atomic.Uint64
	advanced broadcast
}

func (p *reachedIndex) load() uint64 { return p.index.Load() }

// advance is called by one goroutine at a time.
func (p *reachedIndex) advance(index uint64) {
	if index > p.index.Load() {
		p.index.Store(index)
		p.advanced.send()
	}
}

func (p *reachedIndex) wait(ctx context.Context, index uint64, stopped <-chan struct{}) error {
	for p.load() < index {
		reached := p.advanced.wait()
		if p.load() >= index {
			return nil
		}
		select {
		case <-reached:
		case <-ctx.Done():
			return ctx.Err()
		case <-stopped:
			return ErrStopped
		}
	}
	return nil
}

// broadcast wakes all waiting goroutines. Its zero value is ready for use.
type broadcast struct {
	mu sync.Mutex
	ch chan struct{} // nil if no goroutine waits
}

// wait returns a channel that the next send closes.
func (b *broadcast) wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

func (b *broadcast) send() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}
