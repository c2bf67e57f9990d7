// Package readwatch is the watcher that records with inotify which of a job's files are opened on its compute node.
// Every program that contains this package can be the watcher. ../attempt/observe/DESIGN.md has the reasons.
//
// The package must import only small packages of the standard library; see init.
package readwatch

import (
	"encoding/binary"
	"path"
	"slices"
	"strings"
)

// Files in the directory meta/ of an attempt.
const (
	ListFile   = "watch-list"   // from the agent; see List.Encode
	FollowFile = "watch-follow" // from the agent, and may be missing; see EncodeFollowed
	ReportFile = "watched"      // from the watcher: a Use for each file of the list, and one for each directory
)

const (
	listHeader   = "consort-watch-list 1\n"
	reportHeader = "consort-watched 1\n"
)

// Use is what a job has done first to a file. No value is zero, which a power cut can leave in a report.
type Use byte

// The uses.
const (
	Unopened  Use = '-'
	Opened    Use = 'o' // with the right to write; or replaced, which hides reads through a hard link
	Read      Use = 'r' // opened without the right to write, or renamed
	Discarded Use = 'x' // truncated to zero, or deleted, before its first read
	Unknown   Use = '?'
)

// List has the files to watch. It holds hashes of their paths, so that the watcher needs nine bytes for a file.
type List struct {
	hashes []uint64 // sorted
	dirs   []string // likewise
}

// NewList takes clean paths below the directory of an attempt.
func NewList(paths []string) *List {
	l := &List{}
	for _, p := range paths {
		l.hashes = append(l.hashes, hashOf(p))
		l.dirs = append(l.dirs, path.Dir(p))
	}
	slices.Sort(l.hashes)
	slices.Sort(l.dirs)
	l.dirs = slices.Compact(l.dirs)
	return l
}

// Encode returns a header, the number of hashes, the hashes, and the directories, each with a NUL.
func (l *List) Encode() []byte {
	data := binary.LittleEndian.AppendUint64([]byte(listHeader), uint64(len(l.hashes)))
	for _, hash := range l.hashes {
		data = binary.LittleEndian.AppendUint64(data, hash)
	}
	return append(data, strings.Join(l.dirs, "\x00")+"\x00"...)
}

// ReportSize is the greatest length of a report.
func (l *List) ReportSize() int64 { return int64(len(l.hashes) + len(l.dirs) + 200) }

// Report is what the watcher has seen.
type Report struct {
	list        *List
	files, dirs string
}

// ParseReport returns the report in a ReportFile, or else why there is none.
func (l *List) ParseReport(data []byte) (_ *Report, problem string) {
	text, hasHeader := strings.CutPrefix(string(data), reportHeader)
	problem, uses, hasLine := strings.Cut(text, "\n")
	switch {
	case !hasHeader || !hasLine:
		return nil, "the watcher did not start, or was killed"
	case slices.Contains(problems, problem):
		return nil, problem
	case problem != "" || len(uses) != len(l.hashes)+len(l.dirs):
		return nil, "the watcher's report is damaged"
	}
	return &Report{list: l, files: uses[:len(l.hashes)], dirs: uses[len(l.hashes):]}, ""
}

// Use returns the use of a file of the list.
func (r *Report) Use(p string) Use {
	file, isListed := slices.BinarySearch(r.list.hashes, hashOf(p))
	dir, _ := slices.BinarySearch(r.list.dirs, path.Dir(p))
	if !isListed {
		return Unknown
	}

	isShared := file+1 < len(r.list.hashes) && r.list.hashes[file+1] == r.list.hashes[file]
	switch use := Use(r.files[file]); {
	case isShared, (use == Unopened || use == Discarded) && Use(r.dirs[dir]) != Unopened:
		return Unknown
	case use == Unopened, use == Opened, use == Read, use == Discarded:
		return use
	}
	return Unknown
}

func hashOf(p string) uint64 { return addToHash(hashOfDir(path.Dir(p)), path.Base(p)) }

// hashOfDir begins an FNV-1a, which the watcher continues with the name in an event.
func hashOfDir(dir string) uint64 { return addToHash(14695981039346656037, dir+"/") }

func addToHash[Text string | []byte](hash uint64, text Text) uint64 {
	for i := range len(text) {
		hash = (hash ^ uint64(text[i])) * 1099511628211
	}
	return hash
}
