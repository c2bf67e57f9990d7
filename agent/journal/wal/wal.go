// Package wal is an append-only log of text lines in one file. Each line has a checksum. Several writers share one
// fsync, and a log that has become too long is replaced atomically by a shorter one.
//
// Open reads all lines into memory, so the log is for lines of up to a few megabytes. Only one process may use it:
// its owner must lock the folder.
//
// An administrator can read the file:
//
//	consort-log 1
//	<crc32c> <length> <synced> <text>
//
// The checksum covers the rest of the line. "synced" is how many bytes of the file were on disk for certain when the
// line was written. It distinguishes damage from an interrupted write. A power cut can destroy any bytes after the
// last fsync; Open removes these. If a byte before it is wrong, Open fails.
package wal

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"sync"

	"consort/shared/atomicfile"
)

// ErrCorrupt means that a part of the log is damaged that had been synced. The file is not changed. An administrator
// must repair it or restore a backup.
var ErrCorrupt = errors.New("the log is damaged")

// ErrNotALog means that the file is not a log of this format.
var ErrNotALog = errors.New("not a log of this format")

// ErrBroken means that an earlier write or fsync failed. It is not known what is on disk, so the log accepts no more
// lines until it is opened again.
var ErrBroken = errors.New("the log cannot be written after an earlier write error")

// ErrLine means that a line cannot be stored: it is empty, longer than MaxLine, or has a line feed.
var ErrLine = errors.New("not a valid line for the log")

const tempSuffix = ".new-"

// MaxLine is the greatest length of a line in bytes.
const MaxLine = 16 << 20

// Log is an open log. Its methods can be called concurrently.
type Log struct {
	path string

	mu      sync.Mutex // guards the end of the file
	file    *os.File
	written int64 // bytes in the file
	broken  error

	syncMu sync.Mutex // held during an fsync; locked before mu
	synced int64      // bytes known to be on disk; guarded by mu
}

// Open opens the log at path, or creates it, and calls replay with each line in the order written. A line is valid
// only during the call. An incomplete end is removed; dropped is its length.
func Open(path string, replay func(line []byte) error) (l *Log, dropped int64, err error) {
	if err := removeLeftovers(path); err != nil {
		return nil, 0, fmt.Errorf("remove unfinished logs: %w", err)
	}

	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		l, err = create(path, nil)
		return l, 0, err
	}
	if err != nil {
		return nil, 0, fmt.Errorf("read the log: %w", err)
	}

	good, err := scan(data, replay)
	if err != nil {
		return nil, 0, fmt.Errorf("read the log %s: %w", path, err)
	}

	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, 0, fmt.Errorf("open the log: %w", err)
	}
	l = &Log{path: path, file: file, written: good, synced: good}
	if err := l.cutTail(); err != nil {
		file.Close()
		return nil, 0, fmt.Errorf("remove the incomplete end of the log: %w", err)
	}
	return l, int64(len(data)) - good, nil
}

// removeLeftovers deletes the new files of interrupted compactions.
func removeLeftovers(path string) error {
	names, err := filepath.Glob(filepath.Join(filepath.Dir(path), filepath.Base(path)+tempSuffix+"*"))
	for _, n := range names {
		err = errors.Join(err, os.Remove(n))
	}
	return err
}

// cutTail removes everything after the valid part and syncs that part, because a killed process may not have synced
// it.
func (l *Log) cutTail() error {
	if err := l.rewind(); err != nil {
		return err
	}
	return l.file.Sync()
}

// create writes a new log file next to path, with the given lines, and renames it to path.
func create(path string, lines iter.Seq[[]byte]) (*Log, error) {
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+tempSuffix+"*")
	if err != nil {
		return nil, fmt.Errorf("create the log: %w", err)
	}
	l := &Log{path: path, file: file}
	if err := l.fill(lines); err != nil {
		file.Close()
		os.Remove(file.Name())
		return nil, fmt.Errorf("write the log: %w", err)
	}
	return l, nil
}

func (l *Log) fill(lines iter.Seq[[]byte]) error {
	var buf bytes.Buffer
	buf.WriteString(header)
	if lines != nil {
		for r := range lines {
			if err := checkLine(r); err != nil {
				return err
			}
			buf.Write(encode(r, int64(len(header))))
			if buf.Len() >= 1<<20 {
				if err := l.flush(&buf); err != nil {
					return err
				}
			}
		}
	}
	if err := l.flush(&buf); err != nil {
		return err
	}

	if err := l.file.Sync(); err != nil {
		return err
	}
	if err := os.Rename(l.file.Name(), l.path); err != nil {
		return err
	}

	l.synced = l.written
	return atomicfile.SyncDir(filepath.Dir(l.path))
}

func (l *Log) flush(buf *bytes.Buffer) error {
	n, err := buf.WriteTo(l.file)
	l.written += n
	return err
}

// Append writes lines at the end, either all or none. They survive the end of the process. After the next Sync they
// survive a power cut, too.
func (l *Log) Append(lines ...[]byte) error {
	for _, r := range lines {
		if err := checkLine(r); err != nil {
			return err
		}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broken != nil {
		return l.broken
	}

	var buf []byte
	for _, r := range lines {
		buf = append(buf, encode(r, l.synced)...)
	}

	n, err := l.file.Write(buf)
	if err == nil {
		l.written += int64(n)
		return nil
	}

	if cut := l.rewind(); cut != nil {
		l.setBroken(errors.Join(err, cut))
	}
	return fmt.Errorf("write to the log: %w", err)
}

// rewind removes an incomplete write, for example after a full disk, so that the log stays usable.
func (l *Log) rewind() error {
	if err := l.file.Truncate(l.written); err != nil {
		return err
	}
	_, err := l.file.Seek(l.written, 0)
	return err
}

// Sync returns when every line that was appended before the call is on disk. Calls during an fsync share the next
// one.
func (l *Log) Sync() error {
	l.mu.Lock()
	want := l.written
	l.mu.Unlock()

	l.syncMu.Lock()
	defer l.syncMu.Unlock()

	l.mu.Lock()
	file, upto, synced, broken := l.file, l.written, l.synced, l.broken
	l.mu.Unlock()
	if broken != nil {
		return broken
	}
	if synced >= want {
		return nil
	}
	err := datasync(file)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		// The kernel may have dropped the data. Then a second fsync would succeed without writing it.
		l.setBroken(err)
		return l.broken
	}
	l.synced = upto
	return nil
}

// Compact replaces the log by one with the given lines only. They must be everything that is still needed. The caller
// must prevent other calls of Append meanwhile. If Compact fails, the old log stays in use.
func (l *Log) Compact(lines iter.Seq[[]byte]) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.broken != nil {
		return l.broken
	}
	fresh, err := create(l.path, lines)
	if err != nil {
		return fmt.Errorf("compact: %w", err)
	}
	old := l.file
	l.file, l.written, l.synced = fresh.file, fresh.written, fresh.synced
	return old.Close()
}

// Size returns the length of the file in bytes.
func (l *Log) Size() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.written
}

// Close syncs and closes the log.
func (l *Log) Close() error {
	syncErr := l.Sync()
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if errors.Is(syncErr, os.ErrClosed) {
		return nil
	}
	l.broken = fmt.Errorf("%w: %w", ErrBroken, os.ErrClosed)
	return errors.Join(syncErr, l.file.Close())
}

func (l *Log) setBroken(err error) { l.broken = fmt.Errorf("%w: %w", ErrBroken, err) }
