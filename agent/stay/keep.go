package stay

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"consort/agent/jobfile"
	"consort/shared/atomicfile"
	"consort/shared/config"
	"consort/shared/siteapi"
)

// Room is what the site's policy gives to results that stay.
type Room struct {
	Bytes   int64 `json:"bytes"`   // of all results together; 0: none stay
	Seconds int64 `json:"seconds"` // for how long each stays
}

// File is a file of an attempt.
type File struct {
	Folder string // of the attempt, which no link may leave
	Path   string // absolute
	Size   int64
}

// Keep stores the files of a result so that they survive a power cut, and returns their SHA-256. It can be repeated.
// After an error, the store does not have the result. The text of the error is for the job's user.
func (s *Store) Keep(ctx context.Context, ref siteapi.StayRef, files []File, room Room) (hashes []string, err error) {
	if r := s.get(ref); r != nil && !r.damaged && len(r.Hashes) == len(files) {
		return r.Hashes, nil
	}
	if err := s.reserve(ref, files, room); err != nil {
		return nil, err
	}

	r := &result{record: record{Sizes: map[string]int64{}}}
	err = s.inWork(func(work *os.Root) error {
		if err := errors.Join(work.RemoveAll(nameOf(ref)), work.MkdirAll(nameOf(ref), 0o700)); err != nil {
			return err
		}
		for _, f := range files {
			sum, err := s.keepFile(ctx, work, nameOf(ref), f)
			if err != nil {
				return err
			}
			if _, known := r.Sizes[sum]; !known {
				r.Sizes[sum], r.bytes = f.Size, r.bytes+f.Size
			}
			r.Hashes = append(r.Hashes, sum)
		}
		return nil
	})
	if r.Until = time.Now().Add(time.Duration(room.Seconds) * time.Second); err == nil {
		err = s.writeRecord(ref, &r.record)
	}
	if err != nil {
		if cause, ok := errors.AsType[syscall.Errno](err); ok { // users need not know the site's paths
			err = cause
		}
		return nil, errors.Join(fmt.Errorf("the site cannot keep it: %w", err), s.remove(ref))
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.setLocked(ref, r)
	return r.Hashes, nil
}

// Discard deletes what is kept for an attempt whose code has not run yet. After the coordinators were restored from a
// backup, they can give a job an epoch that it has had before, and Keep would take the old results for its own.
func (s *Store) Discard(attempt siteapi.AttemptRef) error {
	for _, info := range s.listOf(slices.Values([]string{attempt.Job})) {
		if info.Epoch != attempt.Epoch {
			continue
		}
		if err := s.remove(info.StayRef); err != nil {
			return err
		}
		if err := atomicfile.SyncDir(filepath.Join(s.work, folderName)); err != nil {
			return fmt.Errorf("delete a result kept at the site: %w", err)
		}
	}
	return nil
}

// reserve takes the room for a result.
func (s *Store) reserve(ref siteapi.StayRef, files []File, room Room) error {
	if room.Bytes == 0 {
		return errors.New("the site's policy does not allow keeping results")
	}
	r := &result{damaged: true, storing: true}
	for _, f := range files {
		r.bytes += f.Size
	}

	if s.takeRoom(ref, r, room) == nil {
		return nil
	}
	s.noticeDeleted() // only now, because it lists the folders of all results
	return s.takeRoom(ref, r, room)
}

func (s *Store) takeRoom(ref siteapi.StayRef, r *result, room Room) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, others := room.Bytes, 0
	for other, kept := range s.results {
		if other != ref {
			free, others = free-kept.bytes, others+1
		}
	}
	if others >= siteapi.MaxStays {
		return fmt.Errorf("the site already keeps %d results", others)
	}
	if r.bytes > free {
		return fmt.Errorf("the site has only %s of free space for results", config.Size(max(0, free)).Text())
	}
	s.results[ref] = r
	return nil
}

// noticeDeleted finds the results whose folders somebody else has deleted. They are damaged, and take no room.
func (s *Store) noticeDeleted() {
	s.mu.Lock()
	deleted := maps.Clone(s.results) // before the folder is read, so that a newer result is not among them
	s.mu.Unlock()
	folders, err := os.ReadDir(filepath.Join(s.work, folderName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return // they continue to count
	}
	for _, f := range folders {
		if ref, ok := parseName(f.Name()); ok {
			delete(deleted, ref)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for ref, old := range deleted {
		if s.results[ref] == old && !old.storing && old.bytes > 0 {
			s.setLocked(ref, &result{record: old.record, damaged: true, cause: errors.New("its directory was deleted")})
		}
	}
}

// keepFile puts a file into a folder of the work folder, under its SHA-256. It is copied if it cannot be linked.
func (s *Store) keepFile(ctx context.Context, work *os.Root, dir string, f File) (sum string, err error) {
	src, info, err := jobfile.Open(f.Folder, f.Path)
	if err != nil {
		return "", err
	}
	defer src.Close()

	hash, arriving := sha256.New(), filepath.Join(dir, "new")
	kept, dst := src, io.Writer(hash)
	if !link(work, strings.TrimPrefix(f.Path, s.work+"/"), arriving, info) {
		if kept, err = work.OpenFile(arriving, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o400); err != nil {
			return "", err
		}
		defer kept.Close()
		dst = io.MultiWriter(hash, kept)
	}

	stop := context.AfterFunc(ctx, func() { src.Close() })
	defer stop()
	size, err := io.CopyBuffer(dst, io.LimitReader(src, f.Size+1), make([]byte, min(f.Size+1, 1<<20)))
	if err == nil && size != f.Size {
		err = errors.New("a file changed after the code had ended")
	}
	if err != nil {
		return "", err
	}
	sum = hex.EncodeToString(hash.Sum(nil))

	err = kept.Sync()
	if err == nil {
		err = work.Rename(arriving, filepath.Join(dir, sum))
	}
	// If both names are links to one file, the rename leaves the old name.
	return sum, errors.Join(err, work.RemoveAll(arriving))
}

// link makes a hard link, and reports whether it leads to the file that was opened.
func link(work *os.Root, from, to string, opened os.FileInfo) bool {
	if work.Link(from, to) != nil {
		return false
	}
	if linked, err := work.Lstat(to); err == nil && os.SameFile(opened, linked) {
		return true
	}
	_ = work.Remove(to) // otherwise creating the copy fails
	return false
}

func (s *Store) writeRecord(ref siteapi.StayRef, r *record) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	dir := s.folderOf(ref)
	if err := atomicfile.SyncDir(dir); err != nil { // the record must not be on the disk before the files
		return err
	}
	return errors.Join(atomicfile.Write(filepath.Join(dir, recordName), data, 0o600),
		atomicfile.SyncDir(filepath.Dir(dir)), atomicfile.SyncDir(s.work))
}
