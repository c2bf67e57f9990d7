package badgerfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// Syncer writes the last transaction of an open database to disk. Badger's own Sync also syncs the value log, which
// doubles the requests to the disk although that log is empty.
type Syncer struct {
	dir     string
	syncAll func() error // Badger's Sync

	mu       sync.Mutex
	valueLog *os.File
	wal      *os.File // the newest write-ahead log at the last call; nil before the first one
	nextWAL  string
}

// NewSyncer is called after Badger has opened the directory, and so has begun a new value log.
func NewSyncer(dir string, syncAll func() error) *Syncer {
	s := &Syncer{dir: dir, syncAll: syncAll}
	if paths, _ := filepath.Glob(filepath.Join(dir, "*.vlog")); paths != nil { // without one, Sync calls syncAll
		s.valueLog, _ = os.Open(slices.Max(paths))
	}
	return s
}

// Sync leaves the work to Badger whenever the files are not as expected.
func (s *Syncer) Sync() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isValueLogEmpty() || s.openNewestWAL() != nil {
		return s.syncAll()
	}
	return s.wal.Sync() // also writes what Badger has stored through its memory map
}

func (s *Syncer) isValueLogEmpty() bool {
	var first [8]byte // an entry has the length of its key here
	_, err := s.valueLog.ReadAt(first[:], logHeader)
	return err == nil && first == [8]byte{}
}

// openNewestWAL lists the directory only after Badger has begun another log. Badger numbers its logs, and removes the
// oldest one first.
func (s *Syncer) openNewestWAL() error {
	if s.wal != nil {
		_, nextErr := os.Lstat(s.nextWAL)
		info, err := s.wal.Stat()
		if errors.Is(nextErr, fs.ErrNotExist) && err == nil && info.Sys().(*syscall.Stat_t).Nlink > 0 {
			return nil
		}
		_ = s.wal.Close() // it was opened only for reading
		s.wal = nil
	}

	paths, err := listWALs(s.dir)
	if err != nil || len(paths) == 0 {
		return errors.Join(err, fs.ErrNotExist)
	}
	newest := paths[len(paths)-1]
	number, _ := strconv.Atoi(strings.TrimSuffix(filepath.Base(newest), ".mem")) // listWALs has checked it
	s.nextWAL = filepath.Join(s.dir, fmt.Sprintf("%05d.mem", number+1))
	s.wal, err = os.Open(newest)
	return err
}

// Close closes the files, which were opened only for reading.
func (s *Syncer) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.valueLog.Close()
	_ = s.wal.Close()
}
