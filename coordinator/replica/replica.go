// Package replica keeps the state machines of a cluster's nodes equal, with Raft. It sends commands to the leader,
// makes reads linearizable, starts and stops the work of the leader, and takes snapshots. Only this package imports
// hashicorp/raft.
//
// What commands mean and how the state is stored is the task of the StateMachine. Package cluster decides which nodes are
// members. DESIGN.md lists where to find what.
package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/prometheus/client_golang/prometheus"

	"consort/coordinator/peer"
)

var (
	// ErrNotLeader means that no leader could be reached. Nothing was proposed: try again, here or at another node.
	ErrNotLeader = peer.NewError("not-leader", "no leader can be reached")
	// ErrUnknown means that the command may or may not take effect: after it was proposed, the leader changed or the
	// time ran out. Repeat it only with the same idempotency key.
	ErrUnknown = peer.NewError("unknown-outcome", "it is not known whether the cluster has made the change")
	// ErrOverloaded means that too many commands are in flight. Nothing was proposed: try again later.
	ErrOverloaded = peer.NewError("overloaded", "too many changes are waiting for the cluster to agree on them")
	// ErrStopped means that this node is stopping or has failed. Nothing was proposed.
	ErrStopped = peer.NewError("stopped", "node is stopping")
	// ErrInconsistent means that log, snapshots and state do not match: one of them was lost or replaced. The node does
	// not start.
	ErrInconsistent = errors.New("log, snapshots and state do not match")
)

// Entry is a committed command.
type Entry struct {
	Index, Term uint64
	Data        []byte
}

// StateMachine is the replicated state. ApplyBatch, StoreConfiguration, Snapshot and Restore are called from one
// goroutine. A Snapshot is written while later entries are applied.
type StateMachine interface {
	// ApplyBatch applies the entries in order and durably, and returns a result for each. After an error the node must
	// stop: a command is unknown, or the disk fails.
	ApplyBatch(entries []Entry) ([]any, error)
	// StoreConfiguration stores Raft's configuration, as encoded by Raft, with the index of its entry.
	StoreConfiguration(index uint64, configuration []byte) error
	// Configuration returns what StoreConfiguration has stored last, 0 and nil if nothing.
	Configuration() (index uint64, configuration []byte)
	// Applied returns index and term of the last command in the state, zeros if it is empty.
	Applied() (index, term uint64)
	// Snapshot returns the current state, for a follower that is far behind. It must be cheap.
	Snapshot() (Snapshot, error)
	// Restore replaces the state by a snapshot. After an error the old state must be unchanged.
	Restore(io.Reader) error
}

// Snapshot is the state at one point in time.
type Snapshot interface {
	WriteTo(w io.Writer) (int64, error)
	Close()
}

// Config configures a Replica. Fields without a default are required.
type Config struct {
	// Dir is the directory of log and snapshots. It is created if missing.
	Dir string
	// Identity is written into a new Dir, and must match that of an existing one.
	Identity Identity
	// Machine is the state machine, opened by the caller and closed by it after Shutdown.
	Machine StateMachine
	// Peer is the port to the other nodes, opened by the caller and closed by it after Shutdown. Each replica needs a
	// new port.
	Peer *peer.Port
	// Bootstrap lists the voters of a new cluster, in the same order on every node. It is used only when Dir is new.
	// Empty: wait for a leader to add this node.
	Bootstrap []Member
	// LeaderStarted returns the first command of a term; now is the cluster's time.
	LeaderStarted func(term uint64, now time.Time) []byte
	// LastTime returns the latest time in the state, zero if there is none.
	LastTime func() time.Time
	// Stamp returns a copy of the command with its time set. The leader calls it for each command, in the order of the
	// log, with strictly increasing times. Nil: commands have no time.
	Stamp func(data []byte, now time.Time) []byte
	// EncodeResult and DecodeResult convert results of ApplyBatch that the leader returns to another node.
	EncodeResult func(any) ([]byte, error)
	DecodeResult func([]byte) (any, error)
	// Restored is called after a snapshot has replaced the state, so that readers can read it again. May be nil.
	Restored func()
	// WallClock is this node's wall clock. Nil: time.Now.
	WallClock func() time.Time
	Logger    *slog.Logger
	// Registerer receives the metrics. Nil: they are not published.
	Registerer prometheus.Registerer

	// MaxInFlight is the greatest number of commands that this node, as the leader, processes at a time. 0 means 4,096.
	MaxInFlight int
	// Timeout limits Propose and reads, in addition to their contexts. 0 means 10 s.
	Timeout time.Duration
	// LeaderWait is how long a request waits for a leader. 0 means 5 s.
	LeaderWait time.Duration
	// WriteTimeout is how long one write of the log may take. After it the node fails, so that another one can lead. 0
	// means 10 s.
	WriteTimeout time.Duration
	// ElectionTimeout is how long a leader may be silent before the others elect a new one. 0 means 1 s.
	ElectionTimeout time.Duration
	// SnapshotBytes is how much the log grows before a snapshot is taken. A start reads that much. 0 means 4 MiB.
	SnapshotBytes int64
	// TrailingLogs is how many entries before a snapshot stay in the log, for slow followers. 0 means 200,000.
	TrailingLogs uint64

	// SegmentBytes is the size of the log's files, which are allocated in advance. 0 means 16 MiB, which is small
	// enough for small clusters. Tests use less, because only whole files are removed. Erase needs the size
	// with which the last file was created.
	SegmentBytes int
}

func (c *Config) setDefaults() error {
	if c.Dir == "" || c.Machine == nil || c.Peer == nil || c.LeaderStarted == nil || c.LastTime == nil ||
		c.EncodeResult == nil || c.DecodeResult == nil || c.Logger == nil {
		return errors.New("replica: " +
			"Dir, Machine, Peer, LeaderStarted, LastTime, EncodeResult, DecodeResult and Logger are required")
	}
	if c.WallClock == nil {
		c.WallClock = time.Now
	}
	setDefault(&c.MaxInFlight, 4096)
	setDefault(&c.Timeout, 10*time.Second)
	setDefault(&c.LeaderWait, 5*time.Second)
	setDefault(&c.WriteTimeout, 10*time.Second)
	setDefault(&c.ElectionTimeout, time.Second)
	setDefault(&c.SnapshotBytes, 4<<20)
	setDefault(&c.TrailingLogs, 200_000)
	setDefault(&c.SegmentBytes, defaultSegmentBytes)
	return nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Replica is one node's part in the cluster.
type Replica struct {
	cfg Config

	// Opened by Open, closed by closeOpened.
	dirLock     *DirLock
	wal         *wal.WAL
	logStore    *logStore // writes to wal
	snapshots   *raft.FileSnapshotStore
	transport   *transport
	raft        *raft.Raft
	startedRaft atomic.Pointer[raft.Raft] // the same; nil until Raft runs
	metrics     *metrics

	fsm           *fsm
	applied       reachedIndex  // of the last command or configuration in the state
	logSize       logGrowth     // since the last snapshot
	snapshotting  chan struct{} // a lock: held while a snapshot is taken
	sending       sending
	leadership    atomic.Pointer[leadership] // nil unless this node leads and its LeaderStarted was applied
	leaderChanged broadcast                  // another leader, or another value of leadership

	appending   chan struct{} // a lock: commands enter the log in the order of their times
	lastGroup   chan struct{} // guarded by appending: closed when the commands in the log have their results
	inFlight    chan struct{} // semaphore: commands that were proposed and have no result yet
	groups      groupCommit
	open        openGroups
	raftCalls   chan struct{}            // semaphore: other calls of Raft, which may continue when their callers have given up
	sharedReads sharedCall               // of ReadIndex on this node
	quickVoters atomic.Pointer[[]string] // ids of those that confirmed the term last time
	commits     commitNews
	knownLeader knownLeader
	mustNotLead atomic.Bool

	// See OnLeadership.
	setHooksOnce sync.Once
	hooksSet     chan struct{} // closed when establish and revoke are set
	establish    func(context.Context, uint64) error
	revoke       func()

	ctx       context.Context // ends when the node stops
	cancel    context.CancelFunc
	wg        sync.WaitGroup
	spawnLock sync.Mutex  // prevents new goroutines once ctx has ended
	stopping  atomic.Bool // new requests are refused
	stopOnce  sync.Once
	stopErr   error
	stopRaft  func() error // runs once
	drainOnce sync.Once
	failOnce  sync.Once
	failed    chan struct{}
	failure   error // set before failed is closed
}

// Failed returns a channel that is closed when the node cannot continue: the state machine could not apply an entry, or
// the disk fails. The caller should then call Shutdown and end the process. Err returns the reason.
func (r *Replica) Failed() <-chan struct{} { return r.failed }

// Err returns why the node failed, nil if it did not.
func (r *Replica) Err() error {
	select {
	case <-r.failed:
		return r.failure
	default:
		return nil
	}
}

// fail ends the node's part in the cluster. If it continued, its state could differ from the others, or it could
// confirm commands that are not on disk.
func (r *Replica) fail(err error) {
	r.failOnce.Do(func() {
		r.failure = err
		r.stopping.Store(true)
		r.cfg.Logger.Error("this node stops taking part in the cluster", "error", err)
		close(r.failed)
	})
}

// Status describes a node, and the leader that it knows.
type Status struct {
	Term      uint64
	LeaderID  string // empty if unknown
	Applied   uint64 // index of the last command or configuration in the state
	LastIndex uint64 // of the log
}

// Status returns the current status.
func (r *Replica) Status() Status {
	_, id := r.raft.LeaderWithID()
	return Status{Term: r.raft.CurrentTerm(), LeaderID: string(id), Applied: r.applied.load(), LastIndex: r.raft.LastIndex()}
}

// Leading reports whether this node is the leader and accepts commands and reads.
func (r *Replica) Leading() bool { return r.leadership.Load() != nil }

// Ready returns nil if this node can process requests and knows a leader, and otherwise the reason.
func (r *Replica) Ready() error {
	if err := r.Err(); err != nil {
		return err
	}
	if r.stopping.Load() {
		return ErrStopped
	}
	if addr, _ := r.raft.LeaderWithID(); addr == "" || r.raft.State() == raft.Leader && !r.Leading() {
		return ErrNotLeader
	}
	return nil
}

// Shutdown ends the node's part in the cluster. It refuses new commands, waits for those in flight, transfers the
// leadership to another node if there is one, and closes the log. ctx limits how long it waits. It may be called again.
func (r *Replica) Shutdown(ctx context.Context) error {
	r.stopOnce.Do(func() { r.stopErr = r.shutdown(ctx) })
	return r.stopErr
}

func (r *Replica) shutdown(ctx context.Context) error {
	r.stopping.Store(true)
	r.cfg.Peer.Handle(callPropose, nil)
	r.cfg.Peer.Handle(callReadIndex, nil)
	r.drain(ctx)

	if r.Err() == nil && r.raft.State() == raft.Leader && len(r.otherVoters()) > 0 {
		if err := r.transferToAny(ctx); err != nil {
			r.cfg.Logger.Warn("cannot hand the leadership to another node before stopping", "error", err)
		}
	}

	r.spawnLock.Lock()
	r.cancel()
	r.spawnLock.Unlock()
	waited := await(ctx, func() error { r.wg.Wait(); return nil })
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	takeAll(short, r.raftCalls) // before Raft stops: it does not answer calls after that
	return errors.Join(waited, r.closeOpened(ctx))
}

// spawn runs f in a goroutine for which Shutdown waits. It returns false if the node has stopped.
func (r *Replica) spawn(f func()) bool {
	r.spawnLock.Lock()
	defer r.spawnLock.Unlock()
	if r.ctx.Err() != nil {
		return false
	}
	r.wg.Go(f)
	return true
}

// drain waits until no command is in flight, at most two seconds. It keeps the semaphore, so no new command can begin.
func (r *Replica) drain(ctx context.Context) {
	r.drainOnce.Do(func() {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		takeAll(ctx, r.inFlight)
	})
}

// takeAll takes all places of a semaphore. So it waits until all others have been released.
func takeAll(ctx context.Context, semaphore chan struct{}) {
	for range cap(semaphore) {
		select {
		case semaphore <- struct{}{}:
		case <-ctx.Done():
			return
		}
	}
}

// closeOpened closes everything that Open has opened, also if Open failed halfway.
func (r *Replica) closeOpened(ctx context.Context) error {
	var errs []error
	if r.raft != nil {
		if err := await(ctx, r.stopRaft); err != nil {
			errs = append(errs, fmt.Errorf("stop Raft: %w", err))
		}
	}
	if r.transport != nil {
		r.transport.Close() // Raft closed it if it stopped
	}
	if r.logStore != nil {
		r.logStore.close()
	}
	if r.wal != nil {
		if err := await(ctx, r.wal.Close); err != nil {
			errs = append(errs, fmt.Errorf("close Raft log: %w", err))
		}
	}
	if r.dirLock != nil {
		errs = append(errs, r.dirLock.Release())
	}
	if r.metrics != nil {
		r.metrics.unregister()
	}
	return errors.Join(errs...)
}

// callRaft runs f, a call of Raft that cannot be interrupted, and waits for it until ctx ends.
func (r *Replica) callRaft(ctx context.Context, f func() error) error {
	select {
	case r.raftCalls <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	return await(ctx, func() error {
		defer func() { <-r.raftCalls }()
		return f()
	})
}

// await runs f, which cannot be interrupted, and waits for it until ctx ends. f continues after that.
func await(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
