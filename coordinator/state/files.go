package state

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/state/badgerfiles"
	"consort/coordinator/state/scan"
	"consort/shared/filelock"
)

// currentFile is the file that names the directory of the current database, db-<n>. A restore builds a new directory
// and then replaces this file by a rename.
const currentFile = "CURRENT"

var databaseName = regexp.MustCompile(`^db-[1-9][0-9]{0,17}$`)

// database is an open Badger database and its readers.
type database struct {
	*badger.DB
	lock       *os.File
	name       string // of its directory: db-<n>
	readers    sync.WaitGroup
	sinceErase *sync.WaitGroup // the readers that began after the last Erase; guarded by Store.applying
	gaps       scan.Tracker
	check      *tableCheck
	sync       func() error        // nil: writes are not synced
	syncer     *badgerfiles.Syncer // likewise
}

// Update writes a transaction, and syncs it.
func (db *database) Update(write func(*badger.Txn) error) error {
	if err := db.DB.Update(write); err != nil {
		return err
	}
	return db.syncWrites()
}

// syncWrites must follow each transaction before the next one is written. Otherwise a power cut may lose a transaction
// but not the later ones.
func (db *database) syncWrites() error {
	if db.sync == nil {
		return nil
	}
	if err := db.sync(); err != nil {
		return fmt.Errorf("sync the state: %w", err)
	}
	return nil
}

// Close waits for the check of the files, and closes the database.
func (db *database) Close() error {
	<-db.check.done
	if db.syncer != nil {
		db.syncer.Close()
	}
	return errors.Join(db.DB.Close(), filelock.Close(db.lock))
}

// closeWhenUnused waits for the readers and closes the database. The caller prevents new readers.
func (db *database) closeWhenUnused() error {
	db.readers.Wait()
	return db.Close()
}

// number is the n of db-<n>.
func (db *database) number() uint64 {
	n, _ := strconv.ParseUint(strings.TrimPrefix(db.name, "db-"), 10, 64)
	return n
}

// openCurrent opens the database that CURRENT names, or creates the first one.
func openCurrent(cfg Config) (*database, error) {
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, err
	}
	name, err := readCurrent(cfg.Dir)
	if errors.Is(err, os.ErrNotExist) {
		return createFirst(cfg)
	}
	if err != nil {
		return nil, err
	}
	db, err := openDatabase(cfg, name, !cfg.unsafeNoSync)
	if err != nil {
		return nil, err
	}
	// Only the open, which takes a lock, excludes other processes.
	return db, errors.Join(removeUnusedDatabases(cfg.Dir, name))
}

// readCurrent returns the name of the current database.
func readCurrent(dir string) (string, error) {
	data, err := os.ReadFile(filepath.Join(dir, currentFile))
	if err != nil {
		return "", err
	}
	name := strings.TrimSuffix(string(data), "\n")
	if !databaseName.MatchString(name) {
		return "", fmt.Errorf("%w: file %s does not name a database", ErrCorrupt, currentFile)
	}
	if _, err := os.Stat(filepath.Join(dir, name, "MANIFEST")); err != nil {
		return "", fmt.Errorf("%w: file %s names a database without MANIFEST: %v", ErrCorrupt, currentFile, err)
	}
	return name, nil
}

// createFirst creates the first database in an empty directory. It also accepts what a crash in this function leaves:
// an empty database without the file CURRENT.
func createFirst(cfg Config) (*database, error) {
	const name = "db-1"
	entries, err := os.ReadDir(cfg.Dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.Name() != name && !strings.HasPrefix(e.Name(), currentFile) {
			return nil, fmt.Errorf("%w: it contains %q but no file %s", ErrForeign, e.Name(), currentFile)
		}
	}
	db, err := openDatabase(cfg, name, !cfg.unsafeNoSync)
	if err != nil {
		return nil, err
	}
	if err := writeFirstMeta(db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	if err := writeCurrent(cfg.Dir, name); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// writeFirstMeta writes the first meta record into an empty database.
func writeFirstMeta(db *database) error {
	return db.Update(func(txn *badger.Txn) error {
		meta := new(Meta)
		found, err := readRecord(txn, keyMeta(), meta)
		if err != nil {
			return err
		}
		if meta.AppliedIndex != 0 {
			return fmt.Errorf("%w: file %s is missing", ErrCorrupt, currentFile)
		}
		if found {
			return nil
		}

		it := txn.NewIterator(badger.IteratorOptions{})
		defer it.Close()
		if it.Rewind(); it.Valid() {
			return fmt.Errorf("%w: the database contains records that are not consort's", ErrForeign)
		}
		return txn.Set(keyMeta(), encodeRecord(&Meta{Format: Format}))
	})
}

func readMeta(txn getter) (*Meta, error) {
	meta := new(Meta)
	found, err := readRecord(txn, keyMeta(), meta)
	switch {
	case err != nil:
		return nil, err
	case !found:
		return nil, fmt.Errorf("%w: the database has no meta record", ErrForeign)
	case meta.Format == 0:
		return nil, fmt.Errorf("%w: the meta record has no format", ErrCorrupt)
	}
	if err := meta.Level.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNewer, err)
	}
	return meta, checkFormat(meta.Format)
}

// checkFormat refuses the format of a store or snapshot if it is not Format.
func checkFormat(format uint32) error {
	switch {
	case format > Format:
		return fmt.Errorf("%w: it has format %d; this version reads only %d", ErrNewer, format, Format)
	case format < Format:
		return fmt.Errorf("%w: it has format %d; this version reads only %d", ErrOlder, format, Format)
	}
	return nil
}

func openDatabase(cfg Config, name string, syncWrites bool) (*database, error) {
	path := filepath.Join(cfg.Dir, name)
	check, err := checkFiles(cfg, path)
	if err != nil {
		return nil, err
	}
	lock, err := lockDatabase(path)
	if err != nil {
		<-check.done
		return nil, err
	}

	settings := badgerOptions(path, badgerLogger{cfg.Logger, check}).WithBypassLockGuard(true)
	if cfg.NoMerges {
		settings.NumCompactors = 0
	}
	db, err := badger.Open(settings)
	if err == nil {
		opened := &database{DB: db, lock: lock, name: name, check: check, sinceErase: new(sync.WaitGroup)}
		if syncWrites {
			opened.syncer = badgerfiles.NewSyncer(path, db.Sync)
			opened.sync = opened.syncer.Sync
		}
		return opened, nil
	}

	<-check.done
	filelock.Close(lock)
	if pathError := (*os.PathError)(nil); errors.As(err, &pathError) {
		return nil, err
	}
	return nil, fmt.Errorf("%w: Badger cannot open %s: %w", ErrCorrupt, name, err)
}

// lockDatabase replaces Badger's own lock, which can outlive the database; see filelock.Close.
func lockDatabase(path string) (*os.File, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	return badgerfiles.Lock(path)
}

// badgerOptions limits memory. All values are smaller than the threshold of 1 MiB, so the value log stays empty.
func badgerOptions(dir string, logger badger.Logger) badger.Options {
	return badger.DefaultOptions(dir).
		WithSyncWrites(false).      // see database.syncWrites
		WithDetectConflicts(false). // one writer only
		WithMemTableSize(16 << 20).
		WithNumMemtables(3).
		WithBlockCacheSize(32 << 20).
		WithIndexCacheSize(16 << 20).
		WithNumCompactors(2).
		WithValueLogFileSize(64 << 20).
		WithChecksumVerificationMode(options.OnBlockRead).
		WithMetricsEnabled(false). // Badger's metrics are global variables
		WithLogger(logger)
}

// badgerLogger passes Badger's messages to slog. Those about normal work get the level debug.
// It also pauses merges; see holdMerge.
type badgerLogger struct {
	log   *slog.Logger
	check *tableCheck
}

func (l badgerLogger) format(format string, args []any) string {
	return strings.TrimSpace(fmt.Sprintf(format, args...))
}

func (l badgerLogger) Errorf(format string, args ...any)   { l.log.Error(l.format(format, args)) }
func (l badgerLogger) Warningf(format string, args ...any) { l.log.Warn(l.format(format, args)) }
func (l badgerLogger) Infof(format string, args ...any)    { l.log.Debug(l.format(format, args)) }

func (l badgerLogger) Debugf(format string, args ...any) {
	l.log.Debug(l.format(format, args))
	l.check.holdMerge(format)
}

// writeCurrent makes name the current database, atomically and durably.
func writeCurrent(dir, name string) error {
	tmp := filepath.Join(dir, currentFile+".new")
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(name + "\n")
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(tmp, filepath.Join(dir, currentFile)); err != nil {
		return err
	}
	return syncDir(dir)
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// removeUnusedDatabases removes all databases but one: those that a restore replaced, and those of unfinished restores.
func removeUnusedDatabases(dir, keep string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name() != keep && databaseName.MatchString(e.Name()) {
			if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// encodeRecord encodes a record to the same bytes on every node. It cannot fail: the strings of a record come from
// decoded messages, so they are valid UTF-8.
func encodeRecord(m proto.Message) []byte {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		panic(fmt.Sprintf("state: cannot encode a record: %v", err))
	}
	return data
}

// getter is a transaction.
type getter interface {
	Get(key []byte) (*badger.Item, error)
}

// readRecord decodes the record at k into m and reports whether it exists.
func readRecord(txn getter, k key, m proto.Message) (bool, error) {
	item, err := txn.Get(k)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read %q: %w", []byte(k), err)
	}
	if err := item.Value(func(data []byte) error { return proto.Unmarshal(data, m) }); err != nil {
		return false, fmt.Errorf("%w: record %q: %w", ErrCorrupt, []byte(k), err)
	}
	return true, nil
}
