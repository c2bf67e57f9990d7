// Package journal stores an agent's attempts on disk, one entry for each, with its stage. Package attempt writes a
// stage to the journal before the work of that stage begins. So after a kill or a power cut, the agent can check what
// has happened, and does nothing twice.
//
// Package attempt also decides which stage follows, and what is in the Data of an entry.
//
// The journal's folder has the files FORMAT (version, cluster and site), LOCK (locked while an agent runs) and log (a
// line of JSON for each change, see package wal).
package journal

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"consort/agent/journal/wal"
	"consort/shared/filelock"
	"consort/shared/ids"
)

// ErrLocked means that another agent uses the folder.
var ErrLocked = errors.New("another agent is using this state directory")

// ErrForeign means that the folder belongs to another cluster or site, or has no journal.
var ErrForeign = errors.New("the journal does not belong to this agent")

// ErrOlder means that a program before the first release wrote the journal.
var ErrOlder = errors.New("the journal has an older format, which this program cannot read")

// ErrNewer means that a newer program wrote the journal.
var ErrNewer = errors.New("the journal has a newer format, which this program cannot read")

// ErrEntry means that an entry cannot be stored: its job, epoch or stage is missing or not valid, or it is too long.
var ErrEntry = errors.New("not a valid journal entry")

// Stage is how far an attempt is.
type Stage string

// The stages of an attempt. Each is written to the journal before its work begins.
const (
	Leased     Stage = "leased"     // the coordinators sent the lease
	Adopting   Stage = "adopting"   // the coordinators sent the lease again, because the journal was lost
	Submitting Stage = "submitting" // the batch system may have the job
	Submitted  Stage = "submitted"  // the batch system has the job
	Running    Stage = "running"    // the job runs
	Ended      Stage = "ended"      // the job has ended
	Uploading  Stage = "uploading"  // the outputs are being sent
	Sealed     Stage = "sealed"     // the coordinators have verified every output
	Committing Stage = "committing" // the coordinators may have accepted the commit
	Committed  Stage = "committed"  // the coordinators have accepted the commit; the files can be removed
	Failed     Stage = "failed"     // the attempt failed; the coordinators may not have the report yet
	Cancelling Stage = "cancelling" // the job is being cancelled; the coordinators may not have the report yet
	Closed     Stage = "closed"     // the coordinators have the report of the end; the files can be removed
)

// maxEntry is the greatest length in bytes of one entry as JSON.
const maxEntry = 4 << 20

// compactFloor is the length in bytes below which a log is never compacted.
const compactFloor = 4 << 20

// Entry is one attempt in the journal.
type Entry struct {
	Job     string          `json:"job"`
	Epoch   uint64          `json:"epoch"`
	Stage   Stage           `json:"stage"`
	Lease   json.RawMessage `json:"lease,omitempty"`   // as the coordinators sent it
	BatchID string          `json:"batchID,omitempty"` // the batch system's id of the job
	Updated time.Time       `json:"updated"`           // time of the change by the site's clock; set by the caller
	Data    json.RawMessage `json:"data,omitempty"`    // of package attempt
}

// clone copies the entry, so that the caller can change its buffers.
func (e Entry) clone() Entry {
	e.Lease = slices.Clone(e.Lease)
	e.Data = slices.Clone(e.Data)
	return e
}

type key struct {
	job   string
	epoch uint64
}

// change is one line of the log: the new content of an entry, or a deletion.
type change struct {
	Entry
	Gone bool `json:"gone,omitempty"`
}

// Config configures a Journal.
type Config struct {
	Dir     string       // created with mode 0700 if missing
	Cluster string       // id of the coordinators' cluster
	Site    string       // name of the site
	Logger  *slog.Logger // nil: nothing is logged
}

// Journal is an open journal. Its methods can be called concurrently. After an error that wraps wal.ErrBroken the
// agent must stop, because it is not known what is on disk.
type Journal struct {
	lock   *os.File
	log    *wal.Log
	logger *slog.Logger

	mu        sync.Mutex
	entries   map[key]Entry
	sizes     map[key]int64
	liveBytes int64 // sum of sizes, about the length of the log after a compaction
	compactAt int64 // length of the log at which it is compacted
}

// Open opens the journal, or creates it, and locks its folder until Close.
func Open(cfg Config) (*Journal, error) {
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the journal's folder: %w", err)
	}

	lock, err := lockDir(cfg.Dir)
	if err != nil {
		return nil, err
	}

	j := &Journal{
		lock: lock, logger: cfg.Logger, entries: map[key]Entry{}, sizes: map[key]int64{}, compactAt: compactFloor,
	}
	j.logger = cmp.Or(j.logger, slog.New(slog.DiscardHandler))

	if err := j.load(cfg); err != nil {
		filelock.Close(lock)
		return nil, fmt.Errorf("open the journal %s: %w", cfg.Dir, err)
	}
	return j, nil
}

func (j *Journal) load(cfg Config) error {
	if err := checkFormat(cfg); err != nil {
		return err
	}
	log, dropped, err := wal.Open(filepath.Join(cfg.Dir, "log"), j.replay)
	if err != nil {
		return err
	}
	if dropped > 0 {
		j.logger.Warn("removed an incomplete line at the end of the journal", "dir", cfg.Dir, "bytes", dropped)
	}
	j.log = log
	return nil
}

// replay applies one line of the log.
func (j *Journal) replay(line []byte) error {
	var c change
	if err := json.Unmarshal(line, &c); err != nil {
		return fmt.Errorf("%w: %w", ErrEntry, err)
	}
	if err := c.check(); err != nil {
		return err
	}
	j.apply(c, len(line))
	return nil
}

// check accepts any stage, because an older program must be able to open the journal of a newer one. Package attempt
// refuses unknown stages.
func (c change) check() error {
	switch {
	case !ids.ValidJob(c.Job):
		return fmt.Errorf("%w: job %q", ErrEntry, c.Job)
	case c.Epoch == 0:
		return fmt.Errorf("%w: job %s has epoch 0", ErrEntry, c.Job)
	case c.Stage == "" && !c.Gone:
		return fmt.Errorf("%w: job %s epoch %d has no stage", ErrEntry, c.Job, c.Epoch)
	}
	return nil
}

func (j *Journal) apply(c change, size int) {
	k := key{c.Job, c.Epoch}
	j.liveBytes -= j.sizes[k]
	if c.Gone {
		delete(j.entries, k)
		delete(j.sizes, k)
		return
	}
	j.entries[k] = c.Entry
	j.sizes[k] = int64(size)
	j.liveBytes += int64(size)
}

// Put stores an entry in place of that with the same job and epoch. When it returns nil, the entry is on disk.
// Concurrent calls share one fsync.
func (j *Journal) Put(e Entry) error {
	if err := j.write(change{Entry: e.clone()}); err != nil {
		return err
	}
	return j.sync()
}

// PutUnsynced stores an entry without an fsync. The entry survives the end of the process. After a power cut, the one
// before may be there instead. So it is for data that can be found out again.
func (j *Journal) PutUnsynced(e Entry) error { return j.write(change{Entry: e.clone()}) }

// Delete removes the entry of an attempt. A power cut can restore the entry, so the caller must be ready to delete it
// again. A missing entry is no error.
func (j *Journal) Delete(job string, epoch uint64) error {
	if _, ok := j.Get(job, epoch); !ok {
		return nil
	}
	return j.write(change{Entry: Entry{Job: job, Epoch: epoch}, Gone: true})
}

func (j *Journal) write(c change) error {
	if err := c.check(); err != nil {
		return err
	}

	line, err := j.encode(c)
	if err != nil {
		return fmt.Errorf("%w: job %s epoch %d: %w", ErrEntry, c.Job, c.Epoch, err)
	}
	if len(line) > maxEntry {
		return fmt.Errorf("%w: job %s epoch %d has %d bytes; the limit is %d", ErrEntry, c.Job, c.Epoch, len(line), maxEntry)
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	if err := j.log.Append(line); err != nil {
		return fmt.Errorf("write the journal: %w", err)
	}
	j.apply(c, len(line))
	j.compactIfLong()
	return nil
}

// encode returns the line of a change. The lease is its largest part, so it is checked only when it is new.
func (j *Journal) encode(c change) ([]byte, error) {
	j.mu.Lock()
	lease := j.entries[key{c.Job, c.Epoch}].Lease
	j.mu.Unlock()
	if len(lease) == 0 || !bytes.Equal(lease, c.Lease) || bytes.ContainsRune(lease, '\n') {
		return json.Marshal(c)
	}
	c.Lease = nil
	line, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	return slices.Concat(line[:len(line)-1], []byte(`,"lease":`), lease, []byte("}")), nil
}

// compactIfLong compacts the log when it is much longer than its current entries. If that fails, for example on a
// full disk, the old log stays in use. The caller holds mu.
func (j *Journal) compactIfLong() {
	size := j.log.Size()
	if size < j.compactAt {
		return
	}
	if size < 4*j.liveBytes {
		j.compactAt = 4 * j.liveBytes
		return
	}
	if err := j.log.Compact(j.lines()); err != nil {
		j.compactAt = 2 * size
		j.logger.Warn("cannot compact the journal", "error", err)
		return
	}
	j.compactAt = max(compactFloor, 4*j.liveBytes)
}

func (j *Journal) lines() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, e := range sorted(j.entries) {
			line, err := json.Marshal(change{Entry: e})
			if err != nil || !yield(line) { // err is always nil: it was encoded before
				return
			}
		}
	}
}

func (j *Journal) sync() error {
	if err := j.log.Sync(); err != nil {
		return fmt.Errorf("sync the journal: %w", err)
	}
	return nil
}

// Get returns the entry of one attempt.
func (j *Journal) Get(job string, epoch uint64) (Entry, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	e, ok := j.entries[key{job, epoch}]
	return e.clone(), ok
}

// All returns every entry, sorted by job and epoch.
func (j *Journal) All() []Entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	all := sorted(j.entries)
	for i := range all {
		all[i] = all[i].clone()
	}
	return all
}

func sorted(entries map[key]Entry) []Entry {
	return slices.SortedFunc(maps.Values(entries), func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Epoch, b.Epoch))
	})
}

// Close writes everything to disk and unlocks the folder.
func (j *Journal) Close() error {
	return errors.Join(j.log.Close(), filelock.Close(j.lock))
}
