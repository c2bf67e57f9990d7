package history

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"consort/cmd/consort/cli/hashindex"
)

// Disk looks at the files as they are now. Where the index has no proof, it takes a large file for unchanged while its
// size and its modification time are, as make does.
type Disk struct {
	index *hashindex.Index
	read  map[string]Content // by this command
}

// NewDisk returns a Disk that adds new hashes to an index.
func NewDisk(index *hashindex.Index) *Disk { return &Disk{index, map[string]Content{}} }

// Content describes a file. The SHA-256 is empty if the file cannot be read.
func (d *Disk) Content(ctx context.Context, path string) Content {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return Content{}
	}
	if known, ok := d.index.Guess(path, info); ok {
		return ContentOf(info, known.SHA256)
	}
	if c := d.read[path]; c.SHA256 != "" && c == ContentOf(info, c.SHA256) {
		return c
	}

	hashed, _ := d.index.Hash(ctx, path, info)
	d.read[path] = ContentOf(info, hashed.SHA256)
	return d.read[path]
}

// Change says how a file differs from a Content.
type Change int

// The changes.
const (
	Same Change = iota
	Edited
	Missing
)

// Compare reads a file only if its size and time leave a doubt.
func (d *Disk) Compare(ctx context.Context, path string, was Content) Change {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return Missing
	case info.Size() != was.Size:
		return Edited
	case was.Size >= hashindex.LargeSize && was == ContentOf(info, was.SHA256) && !d.index.HasSeen(path, info):
		return Same
	case d.Content(ctx, path).SHA256 == was.SHA256:
		return Same
	}
	return Edited
}

// Families lists the visible files of a directory: their sorted names, by Family.
func Families(dir string) map[string][]string {
	families := map[string][]string{}
	entries, _ := os.ReadDir(dir) // a missing directory has no files
	for _, e := range entries {
		if !e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			family := Family(filepath.Join(dir, e.Name()))
			families[family] = append(families[family], e.Name())
		}
	}
	return families
}
