package replica

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"consort/shared/mapfault"
)

const (
	// snapshotsKept is how many snapshots stay on disk: if the newest is damaged, the one before it is used.
	snapshotsKept = 2
	// entriesCached is how many of the last entries stay in memory for followers.
	entriesCached = 1024
	// maxBatch is how many entries are sent, or applied, together.
	maxBatch = 256
	// defaultSegmentBytes is the size of the files of the log.
	defaultSegmentBytes = 16 << 20
	// restoreAdvice is what the operator should do when data was lost.
	restoreAdvice = "restore the whole data directory from one backup, or replace the node if the cluster has " +
		"other nodes"
)

// Open starts the node's part in the cluster. It first checks that log and snapshots in Dir match the state. If not, it
// changes nothing and returns ErrInconsistent, ErrForeign, ErrNewer, ErrLocked or ErrCorrupt. The entries before the
// newest snapshot are checked in the background, and the node fails if one is damaged.
func Open(cfg Config) (*Replica, error) {
	if err := cfg.setDefaults(); err != nil {
		return nil, err
	}
	r := &Replica{
		cfg:          cfg,
		appending:    make(chan struct{}, 1),
		inFlight:     make(chan struct{}, cfg.MaxInFlight),
		snapshotting: make(chan struct{}, 1),
		raftCalls:    make(chan struct{}, 16),
		hooksSet:     make(chan struct{}),
		failed:       make(chan struct{}),
	}
	r.logSize.due = make(chan struct{}, 1)
	r.stopRaft = sync.OnceValue(func() error {
		stopped := r.raft.Shutdown()
		r.transport.Close() // Raft waits for its calls, also for those to nodes that do not answer
		return stopped.Error()
	})
	r.commits.changed = make(chan struct{}, 1)
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if err := r.openParts(); err != nil {
		r.cancel()
		r.wg.Wait()
		return nil, errors.Join(err, r.closeOpened(context.Background()))
	}
	return r, nil
}

func (r *Replica) openParts() (err error) {
	if err := r.openStorage(); err != nil {
		return err
	}
	if r.metrics, err = newMetrics(r); err != nil {
		return err
	}
	r.transport = newTransport(r)
	return r.startRaft()
}

// openStorage locks the directory, opens log and snapshots, and connects the state.
func (r *Replica) openStorage() (err error) {
	if r.dirLock, err = LockDir(r.cfg.Dir, r.cfg.Identity); err != nil {
		return err
	}
	if err := r.openLog(); err != nil {
		return err
	}
	applied := lastInState(r.cfg.Machine)
	r.applied.advance(applied)
	r.fsm = &fsm{replica: r, machine: r.cfg.Machine, applied: applied}
	return nil
}

// openLog opens the Raft log and the snapshots.
func (r *Replica) openLog() (err error) {
	dir := filepath.Join(r.cfg.Dir, "log")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("make directory of the Raft log: %w", err)
	}
	if err := r.openWAL(dir); err != nil {
		return fmt.Errorf("open Raft log in %s: %w; if the log is damaged, %s", dir, err, restoreAdvice)
	}
	r.logStore = newLogStore(r.wal, r.cfg.WriteTimeout, r.logWritten, r.fail)
	r.snapshots, err = raft.NewFileSnapshotStoreWithLogger(r.cfg.Dir, snapshotsKept, newHCLog(r.cfg.Logger))
	if err != nil {
		return fmt.Errorf("open snapshots in %s: %w", r.cfg.Dir, err)
	}
	return nil
}

// openWAL returns an error where raft-wal would end the process: it maps the list of its files into memory, and reads
// it without checks.
func (r *Replica) openWAL(dir string) (err error) {
	defer mapfault.Suspend()()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			err = fmt.Errorf("%w: wal-meta.db or another file is truncated or damaged", ErrCorrupt)
		}
	}()
	r.wal, err = wal.Open(dir, wal.WithSegmentSize(r.cfg.SegmentBytes), wal.WithLogger(newHCLog(r.cfg.Logger)))
	return err
}

func (r *Replica) startRaft() error {
	h, err := r.checkedHistory()
	if err != nil {
		return err
	}
	if err := r.catchUpWithReference(h); err != nil {
		return err
	}
	if err := r.removeUnfinishedSnapshots(); err != nil {
		return err
	}

	cached, err := raft.NewLogCache(entriesCached, r.logStore)
	if err != nil {
		return fmt.Errorf("make log cache: %w", err)
	}
	notify := make(chan bool, 1)
	conf := r.raftConfig(notify)
	// The state is on disk too, so a snapshot is restored only if it is newer.
	conf.NoSnapshotRestoreOnStart = r.applied.load() >= h.snapshot.Index
	if err := r.bootstrapNew(conf, cached); err != nil {
		return err
	}

	r.snapshotting <- struct{}{} // sending a snapshot needs r.raft
	defer func() { <-r.snapshotting }()
	r.raft, err = raft.NewRaft(conf, r.fsm, cached, r.wal, snapshotStore{r.snapshots}, r.transport)
	if err != nil {
		return fmt.Errorf("start Raft: %w", err)
	}
	r.startedRaft.Store(r.raft)
	r.startLoops(notify)
	r.wg.Go(func() { r.checkOldEntries(h) })
	return nil
}

// removeUnfinishedSnapshots removes what a crash during a snapshot has left. Raft would only warn about it.
func (r *Replica) removeUnfinishedSnapshots() error {
	dir := filepath.Join(r.cfg.Dir, "snapshots")
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".tmp" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	if err != nil {
		return fmt.Errorf("remove unfinished snapshots: %w", err)
	}
	return nil
}

func (r *Replica) raftConfig(notify chan<- bool) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(r.cfg.Identity.Node)
	conf.Logger = newHCLog(r.cfg.Logger)
	conf.NotifyCh = notify
	conf.HeartbeatTimeout = r.cfg.ElectionTimeout
	conf.ElectionTimeout = r.cfg.ElectionTimeout
	conf.LeaderLeaseTimeout = r.cfg.ElectionTimeout / 2
	conf.MaxAppendEntries = maxBatch
	conf.BatchApplyCh = true
	conf.NoLegacyTelemetry = true
	conf.TrailingLogs = r.cfg.TrailingLogs
	conf.SnapshotThreshold = math.MaxUint64 // never: see snapshotLoop
	conf.SnapshotInterval = 24 * time.Hour
	return conf
}

// bootstrapNew stores the voters of a new cluster, if there is no log yet.
func (r *Replica) bootstrapNew(conf *raft.Config, logs raft.LogStore) error {
	exists, err := raft.HasExistingState(logs, r.wal, r.snapshots)
	if err != nil {
		return fmt.Errorf("look for an existing Raft log: %w", err)
	}
	if exists || len(r.cfg.Bootstrap) == 0 {
		return nil
	}
	var servers []raft.Server
	for _, s := range r.cfg.Bootstrap {
		servers = append(servers, raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.At())})
	}
	err = raft.BootstrapCluster(conf, logs, r.wal, r.snapshots, r.transport, raft.Configuration{Servers: servers})
	if err != nil {
		return fmt.Errorf("start a new cluster: %w", err)
	}
	return nil
}

// startLoops starts the goroutines that run until the node stops.
func (r *Replica) startLoops(notify <-chan bool) {
	r.groups.send = r.sendGroup
	r.sharedReads.run = r.findReadIndex
	r.cfg.Peer.Handle(callPropose, r.FromMembers(r.handlePropose))
	r.cfg.Peer.Handle(callReadIndex, r.FromMembers(r.handleReadIndex))
	r.cfg.Peer.Handle(callTerm, r.handleTerm)
	r.wg.Go(r.transport.passMessages)
	r.wg.Go(r.passCommitNews)
	r.wg.Go(func() { r.watchLeader() })
	r.wg.Go(func() { r.watchTerms(notify) })
	r.wg.Go(func() { r.snapshotLoop() })
	r.wg.Go(func() { r.leaveOnFailure() })
	r.wg.Go(func() { r.electLoneVoter() })
}

// leaveOnFailure stops Raft when the node has failed, so that another node can lead.
func (r *Replica) leaveOnFailure() {
	select {
	case <-r.failed:
		r.drain(r.ctx)
		if err := r.stopRaft(); err != nil {
			r.cfg.Logger.Error("stop Raft", "error", err)
		}
	case <-r.ctx.Done():
	}
}

// electLoneVoter elects the only voter of a cluster at once. It sends itself the message with which a leader makes its
// successor start an election. Otherwise it would wait for a leader that cannot exist.
func (r *Replica) electLoneVoter() {
	if self, _ := r.Member(r.cfg.Identity.Node); self.Voter && len(r.otherVoters()) == 0 {
		r.transport.deliver(&raft.TimeoutNowRequest{RPCHeader: headerFrom(self.At())})
	}
}
