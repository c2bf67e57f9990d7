// Package stay keeps results at the site instead of sending them, gives them to later jobs, and sends or deletes them
// when the coordinators say so.
//
// They are in the work folder, so that keeping a file is a hard link:
//
//	stay/<job>.<epoch>.<output>/<sha256>   each file of a result
//	stay/<job>.<epoch>.<output>/stay.json  its record, written last
package stay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

const (
	folderName = "stay"
	recordName = "stay.json"
	maxRecord  = 64 << 20 // bytes

	damagedEnding = ".damaged" // of a file whose content has changed
)

// record describes the files of a result.
type record struct {
	Until  time.Time        `json:"until"`
	Hashes []string         `json:"hashes"` // in the order in which the files were given
	Sizes  map[string]int64 `json:"sizes"`  // by SHA-256
}

// result is a result in the store.
type result struct {
	record
	bytes   int64
	damaged bool  // also while it is being stored
	cause   error // of the damage
	storing bool
}

// Store has the results that stay. It is safe for concurrent use.
type Store struct {
	work    string
	logger  *slog.Logger
	changed chan struct{} // a value after a result was added or damaged

	mu      sync.Mutex
	results map[siteapi.StayRef]*result
	byHash  map[string]siteapi.StayRef // of undamaged results; nil: it has to be made again
	byJob   map[string][]siteapi.StayRef
	news    map[string]bool // jobs whose results have changed since takeNews
}

// Open returns the store in a work folder.
func Open(work string, logger *slog.Logger) (*Store, error) {
	s := &Store{
		work: work, logger: logger, changed: make(chan struct{}, 1), results: map[siteapi.StayRef]*result{},
		byJob: map[string][]siteapi.StayRef{}, news: map[string]bool{},
	}
	folders, err := os.ReadDir(filepath.Join(work, folderName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the results kept at the site: %w", err)
	}
	for _, f := range folders {
		if ref, ok := parseName(f.Name()); ok && len(s.results) < siteapi.MaxStays {
			s.setLocked(ref, s.read(ref))
		}
	}
	return s, nil
}

func nameOf(ref siteapi.StayRef) string {
	return filepath.Join(folderName, fmt.Sprintf("%s.%d.%s", ref.Job, ref.Epoch, ref.Output))
}

func parseName(name string) (ref siteapi.StayRef, ok bool) {
	parts := strings.SplitN(name, ".", 3)
	if len(parts) < 3 {
		return ref, false
	}
	epoch, err := strconv.ParseUint(parts[1], 10, 64)
	ref = siteapi.StayRef{Job: parts[0], Epoch: epoch, Output: parts[2]}
	return ref, err == nil && ids.ValidJob(ref.Job) && filepath.Base(nameOf(ref)) == name
}

func (s *Store) folderOf(ref siteapi.StayRef) string { return filepath.Join(s.work, nameOf(ref)) }

// read reads the record of a result, and checks that its files can be opened and have their sizes.
func (s *Store) read(ref siteapi.StayRef) *result {
	r, dir := new(result), s.folderOf(ref)
	f, _, err := jobfile.Open(dir, filepath.Join(dir, recordName))
	if err == nil {
		defer f.Close()
		err = json.NewDecoder(io.LimitReader(f, maxRecord)).Decode(&r.record)
	}
	if err != nil {
		return &result{damaged: true, cause: fmt.Errorf("read its record: %w", err)}
	}
	for sum, size := range r.Sizes {
		if !ids.ValidSHA256(sum) {
			return &result{damaged: true, cause: errors.New("its record is malformed")}
		}
		err := checkFile(dir, sum, size)
		if err != nil {
			r.damaged, r.cause = true, err
		}
		if !errors.Is(err, fs.ErrNotExist) || exists(filepath.Join(dir, sum+damagedEnding)) {
			r.bytes += size
		}
	}
	return r
}

func checkFile(dir, sum string, size int64) error {
	f, info, err := jobfile.Open(dir, filepath.Join(dir, sum))
	if err != nil {
		return err
	}
	defer f.Close()
	if info.Size() != size {
		return fmt.Errorf("%s has %d bytes instead of %d", sum, info.Size(), size)
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// recheck looks at the files of a result again, so that a loss is noticed, and so are files that have come back.
func (s *Store) recheck(ref siteapi.StayRef) {
	s.mu.Lock()
	old := s.results[ref]
	s.mu.Unlock()
	if old == nil || old.storing {
		return
	}
	r := s.read(ref)
	if r.Sizes == nil { // the time and the room stay those of the last record that could be read
		r.record, r.bytes = old.record, old.bytes
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.results[ref] == old && (old.damaged != r.damaged || old.bytes != r.bytes) {
		s.setLocked(ref, r)
	}
}

// setLocked replaces a result, or removes it with nil. The caller holds mu.
func (s *Store) setLocked(ref siteapi.StayRef, r *result) {
	switch old := s.results[ref]; {
	case r == nil && old != nil && !old.storing:
		s.logger.Info("deleted a result kept at the site", "job", ref.Job, "epoch", ref.Epoch, "result", ref.Output,
			"bytes", old.bytes)
	case r != nil && r.damaged && (old == nil || !old.damaged):
		s.logger.Warn("a result kept at the site is lost", "job", ref.Job, "result", ref.Output, "reason", r.cause)
	}
	ofJob := slices.DeleteFunc(s.byJob[ref.Job], func(other siteapi.StayRef) bool { return other == ref })
	if s.results[ref] = r; r == nil {
		delete(s.results, ref)
	} else {
		ofJob = append(ofJob, ref)
	}
	if s.byJob[ref.Job] = ofJob; len(ofJob) == 0 {
		delete(s.byJob, ref.Job)
	}
	s.news[ref.Job] = true
	if r == nil || r.damaged {
		s.byHash = nil
	} else if s.byHash != nil {
		s.index(ref, r)
	}
	wake.Up(s.changed)
}

func (s *Store) index(ref siteapi.StayRef, r *result) {
	for sum := range r.Sizes {
		s.byHash[sum] = ref
	}
}

func (s *Store) find(sum string) (ref siteapi.StayRef, found bool) {
	if s == nil {
		return ref, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byHash == nil {
		s.byHash = map[string]siteapi.StayRef{}
		for ref, r := range s.results {
			if !r.damaged {
				s.index(ref, r)
			}
		}
	}
	ref, found = s.byHash[sum]
	return ref, found
}

// Has reports whether an undamaged result has a file. A nil Store has none.
func (s *Store) Has(sum string) bool {
	_, found := s.find(sum)
	return found
}

// Use is like staging.Cache.Use. If the file is missing or damaged, its result counts as lost.
func (s *Store) Use(sum string, read func(*os.File) error) error {
	ref, found := s.find(sum)
	if !found {
		return fmt.Errorf("%s: %w", sum, staging.ErrNotCached)
	}
	dir := s.folderOf(ref)
	f, _, err := jobfile.Open(dir, filepath.Join(dir, sum))
	if err == nil {
		defer f.Close()
		if err = read(f); !errors.Is(err, staging.ErrMismatch) {
			return err
		}
	} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, jobfile.ErrIrregular) {
		s.recheck(ref)
		return fmt.Errorf("open a result kept at the site: %w", err)
	}
	return errors.Join(fmt.Errorf("%s was damaged: %w", sum, staging.ErrNotCached), s.setAside(ref, sum))
}

// setAside renames a file whose content has changed, so that its result stays damaged after a restart.
func (s *Store) setAside(ref siteapi.StayRef, sum string) error {
	defer s.recheck(ref)
	return s.inWork(func(work *os.Root) error {
		name := filepath.Join(nameOf(ref), sum)
		if err := work.Rename(name, name+damagedEnding); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
}

func (s *Store) inWork(do func(*os.Root) error) error {
	work, err := os.OpenRoot(s.work)
	if err != nil {
		return err
	}
	defer work.Close()
	return do(work)
}

// remove deletes a result of the store.
func (s *Store) remove(ref siteapi.StayRef) error {
	if s.get(ref) == nil { // the name may be anything
		return nil
	}
	if err := s.inWork(func(work *os.Root) error { return work.RemoveAll(nameOf(ref)) }); err != nil {
		return fmt.Errorf("delete a result kept at the site: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setLocked(ref, nil)
	return nil
}

func (s *Store) get(ref siteapi.StayRef) *result {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.results[ref]
}

// list returns the state of all results, as far as the store knows it.
func (s *Store) list() []siteapi.StayInfo { return s.listOf(maps.Keys(s.byJob)) }

// listOf is list for some jobs. It reads them while it holds mu.
func (s *Store) listOf(jobs iter.Seq[string]) []siteapi.StayInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := []siteapi.StayInfo{}
	for job := range jobs {
		for _, ref := range s.byJob[job] {
			if r := s.results[ref]; !r.storing {
				all = append(all, siteapi.StayInfo{StayRef: ref, Due: r.Until.Before(time.Now()), Damaged: r.damaged})
			}
		}
	}
	return all
}

func (s *Store) isEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.results) == 0
}

// takeNews returns the jobs whose results have changed since the last call.
func (s *Store) takeNews() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.changed:
	default:
	}
	news := s.news
	s.news = map[string]bool{}
	return news
}

// Usage returns how many results the store has, how many of them are lost, and the room that all of them take.
func (s *Store) Usage() (results, lost int, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.results {
		if bytes += r.bytes; r.damaged && !r.storing {
			lost++
		}
	}
	return len(s.results), lost, bytes
}

// awaitChange returns when a result was added, damaged or removed, or when ctx ends.
func (s *Store) awaitChange(ctx context.Context) {
	select {
	case <-s.changed:
	case <-ctx.Done():
	}
}
