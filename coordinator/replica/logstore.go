package replica

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// logStore makes the node fail when a write of the Raft log fails or hangs, and refuses all further writes.
//
// Raft continues to send heartbeats while a write hangs, so a leader with a stalled disk would block the cluster. After
// a failed fsync it is unknown what is on disk.
type logStore struct {
	raft.LogStore
	timeout time.Duration
	written func(bytes int64, took time.Duration)
	fail    func(error)

	configuration atomic.Uint64 // index of the last configuration written since the start

	requests    chan storeRequest
	nextPadding atomic.Pointer[padding]
	writerEnded chan struct{}
	failure     atomic.Pointer[error]
}

type storeRequest struct {
	logs []*raft.Log
	done chan<- error
}

func newLogStore(s raft.LogStore, timeout time.Duration, stored func(int64, time.Duration),
	fail func(error)) *logStore {
	l := &logStore{LogStore: s, timeout: timeout, written: stored, fail: fail,
		requests: make(chan storeRequest, 1), writerEnded: make(chan struct{})}
	go l.writeLoop()
	return l
}

// IsMonotonic reports to Raft that the log has no gaps, so Raft removes all entries when it installs a snapshot.
func (l *logStore) IsMonotonic() bool { return true }

func (l *logStore) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs is called by one goroutine at a time.
func (l *logStore) StoreLogs(logs []*raft.Log) error {
	if err := l.failure.Load(); err != nil {
		return *err
	}
	start := time.Now()
	done := make(chan error, 1)
	l.requests <- storeRequest{logs, done} // never blocks: the request before is done
	if err := l.waitForDisk(done); err != nil {
		return l.failAllWrites(fmt.Errorf("write Raft log: %w", err))
	}

	var bytes int64
	for _, log := range logs {
		bytes += entryBytes(log)
		if log.Type == raft.LogConfiguration {
			l.configuration.Store(log.Index)
		}
	}
	l.written(bytes, time.Since(start))
	return nil
}

// waitForDisk returns the result of a write. It counts ticks instead of reading the clock: a process that was paused,
// for example with its virtual machine, gets one tick for the whole pause.
func (l *logStore) waitForDisk(done <-chan error) error {
	const ticks = 20
	ticker := time.NewTicker(l.timeout / ticks)
	defer ticker.Stop()

	for range ticks {
		select {
		case err := <-done:
			return err
		case <-ticker.C:
		}
	}
	return fmt.Errorf("the disk did not finish within %v", l.timeout)
}

// DeleteRange removes entries at one end of the log.
func (l *logStore) DeleteRange(first, last uint64) error {
	if err := l.failure.Load(); err != nil {
		return *err
	}
	return l.LogStore.DeleteRange(first, last)
}

func (l *logStore) failAllWrites(err error) error {
	l.failure.Store(&err)
	l.fail(err)
	return err
}

func (l *logStore) writeLoop() {
	defer close(l.writerEnded)
	for r := range l.requests {
		r.done <- l.storePadded(withChecksums(r.logs))
	}
}

// close ends the writer and waits for it, unless a write has failed or hangs.
func (l *logStore) close() {
	close(l.requests)
	if l.failure.Load() == nil {
		<-l.writerEnded
	}
}

// entryBytes estimates the size of an entry in the log.
func entryBytes(l *raft.Log) int64 { return int64(len(l.Data)+len(l.Extensions)) + 48 }
