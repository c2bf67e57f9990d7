package history

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/delivery"
	"consort/shared/filelist"
)

// Disk looks at the files as they are now. Like git and make, it takes a large file for unchanged while its size and
// its modification time are.
type Disk struct {
	file   string
	hashes map[string]Content // of large files, also from earlier commands
	small  map[string]Content
	isNew  bool // hashes must be saved
}

// largeSize is the size from which a file is not read each time.
const largeSize = 64 << 10

// OpenDisk reads the hashes that earlier commands have computed for a project. Their loss only costs time.
func OpenDisk(stateDir, project string) *Disk {
	d := &Disk{hashes: map[string]Content{}, small: map[string]Content{}}
	if stateDir == "" {
		return d
	}
	d.file = filepath.Join(stateDir, "hashes", filelist.Hash([]byte(project))[:32]+".json")
	text, _ := os.ReadFile(d.file)
	if json.Unmarshal(text, &d.hashes) != nil || d.hashes == nil {
		d.hashes = map[string]Content{}
	}
	return d
}

// Close saves the hashes.
func (d *Disk) Close() {
	if !d.isNew || d.file == "" {
		return
	}
	for path, c := range d.hashes {
		isRecent := time.Since(time.Unix(0, c.Modified)).Abs() < 2*time.Second // the next edit could get the same time
		if _, err := os.Stat(path); err != nil || isRecent {
			delete(d.hashes, path)
		}
	}

	text, _ := json.Marshal(d.hashes) // it has only texts and numbers
	if os.MkdirAll(filepath.Dir(d.file), 0o700) == nil {
		_ = atomicfile.Write(d.file, text, 0o600)
	}
}

// Content describes a file. The SHA-256 is empty if the file cannot be read.
func (d *Disk) Content(ctx context.Context, path string) Content {
	info, err := os.Stat(path)
	if err != nil {
		return Content{}
	}
	known := d.small
	if info.Size() >= largeSize {
		known = d.hashes
	}
	if c := known[path]; c.SHA256 != "" && c == ContentOf(info, c.SHA256) {
		return c
	}

	known[path] = ContentOf(info, delivery.Hash(ctx, path))
	d.isNew = d.isNew || info.Size() >= largeSize
	return known[path]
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
	case was.Size >= largeSize && was == ContentOf(info, was.SHA256), d.Content(ctx, path).SHA256 == was.SHA256:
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
