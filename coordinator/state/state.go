// Package state is the replicated state machine: it applies committed commands to Badger and answers queries.
//
// The result of a command depends only on the command and on what is stored, so all nodes store the same. One
// transaction contains the changes of a batch of commands and the applied index, so a restart continues where the node
// stopped.
//
// The package has no network, no clock and no Raft. Of the files of jobs it stores names, sizes and SHA-256, not the
// content. DESIGN.md lists where to find what.
package state

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/state/badgerfiles"
	"consort/shared/uws"
)

var (
	// ErrNotFound is returned by queries for records that do not exist, and for deleted jobs.
	ErrNotFound = errors.New("not found")
	// ErrNewer is returned for a store or snapshot written by a newer version of this program.
	ErrNewer = errors.New("written by a newer version of consort: upgrade this node")
	// ErrOlder is returned for a store or snapshot written by a version before the first release.
	ErrOlder = errors.New("written by an older version of consort, which this one cannot read")
	// ErrForeign is returned for a directory that contains other files but no state of consort.
	ErrForeign = errors.New("not a consort state directory")
	// ErrCorrupt is returned for a store or snapshot that is damaged.
	ErrCorrupt = badgerfiles.ErrDamaged
	// ErrLocked is returned when another process uses the store.
	ErrLocked = badgerfiles.ErrLocked
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("state is closed")
	// ErrCursor is returned for a cursor that did not come from Cursor or from an earlier page.
	ErrCursor = errors.New("malformed list cursor")

	errKeyLength = errors.New("the key has a wrong length")
)

// Entry is a committed command of the log.
type Entry struct {
	Index uint64
	Term  uint64
	Data  []byte // an encoded command.Command
}

// EventKind is the kind of record that an Event is about.
type EventKind int

// The kinds of events.
const (
	JobEvent EventKind = iota
	SiteEvent
	DefinitionEvent
	AccountEvent // a user, group, token or access rule
	FileEvent    // a stored file has a new reference
	SweepEvent   // a sweep or one of its rows
	AttemptEvent // an attempt has ended
	StayEvent    // a result that has stayed at the site of the event
)

// Event reports that a record changed. It is published when the change can be read.
type Event struct {
	Kind       EventKind
	Job        string // JobEvent, StayEvent; SweepEvent: the id of the sweep
	Owner      string // JobEvent, SweepEvent, AttemptEvent
	Definition string // JobEvent, DefinitionEvent, AttemptEvent
	Site       string // SiteEvent; JobEvent: of the current attempt
	File       string // FileEvent: its SHA-256
	Phase      string // JobEvent
	Version    uint64 // JobEvent
	Chained    bool   // JobEvent: the job waits, or has waited, for other jobs
	Replaces   string // JobEvent: the job whose place it has taken
	Recalls    bool   // SweepEvent: more of its jobs are surplus now; see View.SurplusAtSites. AccountEvent: rights have changed

	Attempt *Attempt // AttemptEvent; must not be changed or kept
}

// IsNewDraft reports whether the event is the creation of a job that neither runs nor waits for other jobs.
func (e *Event) IsNewDraft() bool {
	return e.Kind == JobEvent && e.Version == 1 && e.Phase == string(uws.Pending) && !e.Chained
}

// Config configures a Store.
type Config struct {
	// Dir is the directory of the state. It is created when missing. Other files in it are an error.
	Dir string
	// Logger receives warnings and errors of the store. Required.
	Logger *slog.Logger
	// Publish receives the events of each committed batch, in order, from the goroutine that applies. It must not block
	// and must not call ApplyBatch. Nil: events are dropped.
	Publish func([]Event)
	// Marked receives the state as it is after a MarkState command, and must close it. It must not block. May be nil.
	Marked func(*Snapshot)
	// NoMerges is for tests in simulated time, which write too little for a merge of tables. Badger looks for one 40
	// times a second, which would take most of their time.
	NoMerges bool

	// damaged brings the damage of an open database to WatchDamage. Open sets it.
	damaged chan error
	// unsafeNoSync writes without syncs: faster tests, which do not cut the power.
	unsafeNoSync bool
	// delayCheck, in tests, lets the check in the background wait until it is closed.
	delayCheck chan struct{}
}

// Store is the state of one node. Its methods may be called from several goroutines.
type Store struct {
	cfg Config

	// applying is held by everything that changes the store.
	applying sync.Mutex
	halted   error // guarded by applying: why nothing more can be applied

	// mu guards the fields below. They are changed together after each commit, so that a query sees the database and
	// the job index at the same applied index. It is never held while something is written to disk.
	mu      sync.RWMutex
	current *database
	reader  *reader // of current
	cache
	closed bool

	replaced sync.WaitGroup // databases replaced by a restore that still have readers

	definitionsVersion atomic.Uint64 // see DefinitionsVersion
	sitesVersion       atomic.Uint64 // see SitesVersion
	accounts           *Accounts     // has its own lock
}

// cache has the parts of the current database that are also kept in memory.
type cache struct {
	meta   *Meta
	raft   *RaftConfiguration
	active *jobIndex
	loaded *Accounts // as they were when the database was opened; see Store.accounts
}

// Open opens the state in cfg.Dir, or creates an empty one. Errors are ErrNewer, ErrOlder, ErrForeign, ErrCorrupt,
// ErrLocked or those of the file system. Most files are checked afterwards: see WaitChecked.
func Open(cfg Config) (*Store, error) {
	if cfg.Publish == nil {
		cfg.Publish = func([]Event) {}
	}
	cfg.damaged = make(chan error, 1)
	s := &Store{cfg: cfg, accounts: NewAccounts()}
	db, err := openCurrent(cfg)
	if err != nil {
		return nil, withAdvice("open", cfg, err)
	}
	c, err := loadCache(db)
	if err != nil {
		return nil, errors.Join(withAdvice("open", cfg, err), db.Close())
	}
	s.switchTo(db, c)
	return s, nil
}

// withAdvice names the folder in an error, and says what to do about damage.
func withAdvice(doing string, cfg Config, err error) error {
	if errors.Is(err, ErrCorrupt) {
		return fmt.Errorf("%s state in %s: %w; restore the whole data folder from one backup", doing, cfg.Dir, err)
	}
	return fmt.Errorf("%s state in %s: %w", doing, cfg.Dir, err)
}

func loadCache(db *database) (cache, error) {
	txn := db.gaps.Begin(db.DB, nil)
	defer txn.Discard()
	meta, err := readMeta(txn)
	if err != nil {
		return cache{}, err
	}
	raft := new(RaftConfiguration)
	if _, err := readRecord(txn, keyRaft(), raft); err != nil {
		return cache{}, err
	}
	active, err := buildJobIndex(txn)
	if err != nil {
		return cache{}, err
	}
	accounts, err := loadAccounts(txn)
	if err != nil {
		return cache{}, err
	}
	return cache{meta, raft, active, accounts}, nil
}

// switchTo makes db the current database.
func (s *Store) switchTo(db *database, c cache) {
	s.showCommitted(db, nil, func() {
		s.current, s.cache = db, c
		s.accounts.replace(c.loaded)
		s.definitionsVersion.Add(1)
		s.sitesVersion.Add(1)
	})
}

// DefinitionsVersion returns a number that changes whenever definitions may have changed. A caller that reads the
// number first and definitions after it may cache the definitions until the number changes.
func (s *Store) DefinitionsVersion() uint64 { return s.definitionsVersion.Load() }

// SitesVersion is DefinitionsVersion for the records of sites.
func (s *Store) SitesVersion() uint64 { return s.sitesVersion.Load() }

// Close waits for running queries and snapshots, and closes the store. On a full disk, its files stay open until the
// process ends: Badger would write its memory table, which the next start can do as well.
func (s *Store) Close() error {
	s.applying.Lock()
	defer s.applying.Unlock()
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	s.mu.Unlock()

	s.halted = ErrClosed
	s.reader.release()
	s.replaced.Wait()
	if s.checkSpace() != nil {
		return nil
	}
	if err := s.current.closeWhenUnused(); err != nil {
		return fmt.Errorf("close state: %w", err)
	}
	return nil
}

// Applied returns index and term of the last entry applied.
func (s *Store) Applied() (index, term uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.meta.AppliedIndex, s.meta.AppliedTerm
}

// Time converts a time of a record, in microseconds, to UTC. 0 is the zero time.
func Time(us int64) time.Time {
	if us == 0 {
		return time.Time{}
	}
	return time.UnixMicro(us).UTC()
}

// LastTime returns the time of the last command; the zero time when there is none.
func (s *Store) LastTime() time.Time {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return Time(s.meta.LastTimeUs)
}

// LastClockJump returns the time of the last command that came more than MinClockJump after the one before it; the zero
// time when there was none. Either the cluster was off before it, or the clock of a leader jumped.
func (s *Store) LastClockJump() time.Time {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return Time(s.meta.ClockJumpUs)
}

// StoreConfiguration stores the Raft configuration of the log entry at index, unless a newer one is stored.
func (s *Store) StoreConfiguration(index uint64, configuration []byte) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	if err := s.checkWritable(); err != nil {
		return err
	}
	if index <= s.raft.Index {
		return nil
	}
	record := &RaftConfiguration{Index: index, Configuration: configuration}
	if err := s.current.Update(func(txn *badger.Txn) error { return txn.Set(keyRaft(), encodeRecord(record)) }); err != nil {
		return fmt.Errorf("store raft configuration: %w", err)
	}
	s.showCommitted(s.current, []string{string(keyRaft())}, func() { s.raft = proto.CloneOf(record) })
	return nil
}

// Configuration returns the stored Raft configuration and the index of its log entry, 0 if there is none.
func (s *Store) Configuration() (index uint64, configuration []byte) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.raft.Index, append([]byte(nil), s.raft.Configuration...)
}
