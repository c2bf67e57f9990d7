// Package badgerfiles checks the files of a Badger database before Badger opens them, and refuses damage.
//
// Badger trusts its files. A damaged table makes it panic in a goroutine of its own, where the panic cannot be
// recovered. A damaged block ends an iteration as if no more keys followed. Damage in the middle of a write-ahead log
// loses the transactions after it. So Check compares checksums first. It accepts what a crash or a power cut leaves
// behind, and removes it where Badger would fail on it. Most blocks of the tables are left to CheckBlocks, which can
// run while the database is open. CheckOpen finds damage that occurs later.
//
// The package reads only files that Badger writes with consort's options: tables compressed with Snappy, no
// encryption, and no value large enough for the value log. It does not read records, and it does not repair damage.
package badgerfiles

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"golang.org/x/sys/unix"

	"consort/shared/filelock"
)

var (
	// ErrDamaged is returned for files that are damaged or missing.
	ErrDamaged = errors.New("damaged")
	// ErrLocked is returned when another process uses the database.
	ErrLocked = errors.New("in use by another process")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Check checks the files of the database in dir, which must be closed. A directory without a database is fine: Badger
// makes a new one. The error is ErrDamaged, ErrLocked, or of the file system.
//
// Of each table it reads the index, the last block, and the blocks with keys that begin with one of the tags. It
// returns the paths of the tables, for CheckBlocks.
func Check(dir string, tags []byte, log *slog.Logger) (tables []string, err error) {
	lock, err := Lock(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer filelock.Close(lock)

	manifest, err := readManifest(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, checkNoDatabase(dir)
	}
	if err != nil {
		return nil, err
	}

	for number := range manifest.tables {
		tables = append(tables, tablePath(dir, number))
	}
	// Badger numbers the transactions: the version of a key is the number of the transaction that wrote it.
	lastInTables, err := checkTables(tables, tags)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(checkKeyRegistry(dir), checkValueLog(dir)); err != nil {
		return nil, err
	}
	last, err := checkWALs(dir, lastInTables, log)
	if err != nil {
		return nil, err
	}
	if err := checkUnlistedTables(dir, manifest.tables, last); err != nil {
		return nil, err
	}
	return tables, manifest.cutTornEnd(dir)
}

// CheckBlocks checks all blocks of tables. Badger must not merge them meanwhile.
func CheckBlocks(tables []string) error {
	for _, path := range tables { // one at a time, to leave cores for requests
		if _, err := checkTable(path, allBlocks); err != nil {
			return err
		}
	}
	return nil
}

// CheckOpen checks the manifest and all tables of the database in dir, while Badger uses and merges them. It stops when
// ctx ends.
func CheckOpen(ctx context.Context, dir string) error {
	listed, err := readManifest(dir)
	if err != nil {
		return err
	}
	for number := range listed.tables {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := checkTableInUse(tablePath(dir, number)); err != nil {
			// A merge takes a table out of the manifest before it empties and removes the file.
			if now, again := readManifest(dir); again != nil || now.tables[number] {
				return err
			}
		}
	}
	return nil
}

func tablePath(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%06d.sst", number))
}

// Lock takes the lock that Badger would take, so that no other process changes the files. filelock.Close ends it.
func Lock(dir string) (*os.File, error) {
	f, err := filelock.Open(dir, os.O_RDONLY)
	if errors.Is(err, filelock.ErrLocked) {
		return nil, fmt.Errorf("%w: stop the other process first", ErrLocked)
	}
	return f, err
}

// checkNoDatabase refuses tables and logs without a manifest: Badger would start with an empty database.
func checkNoDatabase(dir string) error {
	for _, pattern := range []string{"*.sst", "*.mem"} {
		if files, err := filepath.Glob(filepath.Join(dir, pattern)); err != nil || len(files) > 0 {
			return errors.Join(err, damaged(filepath.Join(dir, badger.ManifestFilename), "the file is missing"))
		}
	}
	return nil
}

// checkKeyRegistry checks that there are no encryption keys: the file has 16 random bytes and a known text.
func checkKeyRegistry(dir string) error {
	path := filepath.Join(dir, badger.KeyRegistryFileName)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // Badger makes an empty one
	}
	if err == nil && (len(data) < 16 || string(data[16:]) != "Hello Badger") {
		return damaged(path, "it is not an empty key registry")
	}
	return err
}

// checkValueLog checks that the value log is empty.
func checkValueLog(dir string) error {
	paths, err := filepath.Glob(filepath.Join(dir, "*.vlog"))
	if err != nil {
		return err
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		if err == nil && info.Size() < logHeader { // a crash while the file was made: Badger would fail on it
			err = os.Remove(path)
		} else if err == nil {
			err = checkEmpty(path, logHeader)
		}
		if err != nil {
			return err
		}
	}

	err = checkEmpty(filepath.Join(dir, "DISCARD"), 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// checkEmpty checks that a file is not encrypted, which 8 zeros at its start mean, and has no entry after its header.
// Badger reads the file up to the first zeros.
func checkEmpty(path string, header int) error {
	const entry = 32 // bytes, more than Badger looks at
	return readMapped(path, func(data []byte) error {
		header := min(header, len(data))
		if !allZero(data[:min(header, 8)]) || !allZero(data[header:min(header+entry, len(data))]) {
			return damaged(path, "it is not empty")
		}
		return nil
	})
}

func damaged(path, format string, args ...any) error {
	return fmt.Errorf("%w: %s: %w", ErrDamaged, filepath.Base(path), fmt.Errorf(format, args...))
}

var zeroPage [64 << 10]byte

func allZero(data []byte) bool {
	for len(data) > 0 {
		n := min(len(data), len(zeroPage))
		if !bytes.Equal(data[:n], zeroPage[:n]) {
			return false
		}
		data = data[n:]
	}
	return true
}

// readMapped maps a file into memory and calls fn with its bytes, which are valid in the call only.
func readMapped(path string, fn func(data []byte) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return errors.Join(err, fn(nil))
	}
	data, err := unix.Mmap(int(f.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return fmt.Errorf("map %s: %w", path, err)
	}
	return errors.Join(fn(data), unix.Munmap(data))
}

// truncate shortens a file durably.
func truncate(path string, size int64) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Sync(), f.Close())
}

// Copy copies the files of the database in dir, which must be closed, to a new directory. It stops when ctx ends.
func Copy(ctx context.Context, dir, to string) error {
	lock, err := Lock(dir)
	if err != nil {
		return err
	}
	defer filelock.Close(lock)
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := errors.Join(ctx.Err(), copyFile(filepath.Join(dir, f.Name()), filepath.Join(to, f.Name()))); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
