// Package hashindex remembers the hashes of a project's files, as git's index does. A missing or damaged index only
// costs time. The index stores no content, because any file can hold a secret.
package hashindex

import (
	"context"
	"io/fs"
	"os"
	"sync"
	"time"

	"consort/shared/filestamp"
)

// Index has the hashes of one project, by absolute paths. It is safe for concurrent use.
type Index struct {
	dir     string // empty if the index is not stored
	project string

	mu         sync.Mutex
	entries    map[string]*entry
	hasChanged bool
}

type entry struct {
	Content Content
	Stamp   filestamp.Stamp
	IsGuess bool // the stamp has only the size and the modification time, and proves nothing
	Git     GitVerdict

	isCurrent bool // this command has compared the entry with the file
}

// LargeSize is the size from which Guess trusts the modification time.
const LargeSize = 64 << 10

func (e *entry) resembles(info fs.FileInfo) bool {
	return e != nil && e.Stamp.Size == info.Size() && e.Stamp.Modified == info.ModTime().UnixNano()
}

func (e *entry) matches(info fs.FileInfo) bool {
	return e.resembles(info) && (e.IsGuess || e.Stamp == filestamp.OfInfo(info))
}

// Lookup returns the content of a file if info, the result of os.Stat, proves that the file is unchanged.
func (x *Index) Lookup(path string, info fs.FileInfo) (_ Content, ok bool) {
	e, ok := x.find(path, info)
	if !ok || e.IsGuess {
		return Content{}, false
	}
	return e.Content, true
}

// Guess is Lookup for reports. Where stamps prove nothing, it trusts the size and modification time of a large file.
func (x *Index) Guess(path string, info fs.FileInfo) (_ Content, ok bool) {
	e, ok := x.find(path, info)
	return e.Content, ok
}

func (x *Index) find(path string, info fs.FileInfo) (_ entry, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	e := x.entries[path]
	if !e.matches(info) {
		return entry{}, false
	}
	e.isCurrent = true
	return *e, true
}

// HasSeen reports whether the file was hashed when it had this size and modification time.
func (x *Index) HasSeen(path string, info fs.FileInfo) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.entries[path].resembles(info)
}

// Hash is Lookup, but reads the file if necessary. It hashes only info.Size() bytes, because the file may be a log that
// grows. If the file has become shorter, the error is io.ErrUnexpectedEOF.
func (x *Index) Hash(ctx context.Context, path string, info fs.FileInfo) (Content, error) {
	if content, ok := x.Lookup(path, info); ok {
		return content, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return Content{}, err
	}
	defer f.Close()

	stamp, isSettled := filestamp.Settled(f)
	isRecent := time.Since(info.ModTime()).Abs() < 2*time.Second // the next edit could get the same time
	content, err := readContent(ctx, f, info.Size())
	if err != nil {
		return Content{}, err
	}

	switch {
	case isSettled && stamp.Size == info.Size():
		x.put(path, entry{Content: content, Stamp: stamp})
	case info.Size() >= LargeSize && !isRecent:
		stamp = filestamp.Stamp{Size: info.Size(), Modified: info.ModTime().UnixNano()}
		x.put(path, entry{Content: content, Stamp: stamp, IsGuess: true})
	}
	return content, nil
}

func (x *Index) put(path string, e entry) {
	x.mu.Lock()
	defer x.mu.Unlock()
	e.isCurrent = true
	if old := x.entries[path]; old == nil || *old != e {
		x.entries[path] = &e
		x.hasChanged = true
	}
}

// Forget removes the entries with some hashes, so that their files are read again.
func (x *Index) Forget(hashes map[string]bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for path, e := range x.entries {
		if hashes[e.Content.SHA256] {
			delete(x.entries, path)
			x.hasChanged = true
		}
	}
}

// GitVerdict is the result of git's comparison of a file with its staged version.
type GitVerdict struct {
	Staged  string // identifies that version
	Differs bool
}

// GitVerdict returns what SetGitVerdict has stored, or the zero value if the file may have changed since.
func (x *Index) GitVerdict(path string, info fs.FileInfo) GitVerdict {
	e, _ := x.find(path, info)
	return e.Git
}

// SetGitVerdict stores a verdict that git has given after the file was hashed.
func (x *Index) SetGitVerdict(path string, info fs.FileInfo, verdict GitVerdict) {
	if e, ok := x.find(path, info); ok && !e.IsGuess {
		e.Git = verdict
		x.put(path, e)
	}
}
