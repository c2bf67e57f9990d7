package delivery

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// fate is what is done with an output file.
type fate int

const (
	create fate = iota
	keepIdentical
	overwrite // without a backup
	replace   // after a backup
	besideEdited
	besideProtected
)

// fateOf is the one rule for an output file and whatever has its name now.
func (r *run) fateOf(f *File, old *existing) fate {
	switch {
	case r.isIdentical(f, old) && !r.renewed[f.Path]:
		return keepIdentical
	case r.isForOtherDatabase(f.Path):
		return besideEdited
	case r.isBesideLink(f):
		return besideProtected
	case old == nil:
		return create
	case r.ownsDir, r.precious[old.path]:
		return replace
	case r.isSuperseded(old):
		return overwrite
	case r.isInDataset(f.Path), r.isOfDatabase(f.Path): // another name would leave a mixture of two versions
		return replace
	case old.isProtected():
		return besideProtected
	case r.isEdited(old):
		return besideEdited
	}
	return replace
}

// isSuperseded reports whether the script would have overwritten this very content without Consort, too. Behind a
// link, that is not certain: the script may have replaced the link.
func (r *run) isSuperseded(old *existing) bool {
	if !r.RanToEnd || old.isProtected() {
		return false
	}
	return r.isReceived(old) && WithoutLinks(old.path) == old.path
}

func (r *run) isReceived(old *existing) bool {
	received := r.Received[old.path]
	return received != "" && received == old.hash(r.ctx)
}

func (r *run) isEdited(old *existing) bool {
	switch {
	case r.isSupplement(): // the job's file was there already
		return true
	case r.Received[old.path] != "":
		return !r.isReceived(old)
	}
	return r.isNewer(old)
}

func (r *run) isNewer(old *existing) bool {
	return r.isAfterStart(old.info)
}

func (r *run) isAfterStart(info fs.FileInfo) bool {
	return !r.Started.IsZero() && info.ModTime().After(r.Started)
}

func (r *run) isIdentical(f *File, old *existing) bool {
	if old == nil {
		return false
	}
	target, err := os.Stat(old.path)
	if err != nil || target.Size() != f.Size {
		return false
	}
	sum := f.SHA256()
	if sum != "" && r.Remembered != nil && sum == r.Remembered(old.path) {
		return true
	}
	return sum != "" && sum == old.hash(r.ctx)
}

// existing is a file, a link or a directory that is there before the delivery.
type existing struct {
	path   string
	info   fs.FileInfo // of a link itself
	sha256 string
}

// look returns what is at a path, or nil. It returns the same value for as long as the file has not changed.
func (r *run) look(path string) *existing {
	info, err := os.Lstat(path)
	if err != nil { // if there is a file after all, the attempt to create one fails
		return nil
	}
	if known := r.known[path]; known == nil || !isSameVersion(known.info, info) {
		r.known[path] = &existing{path: path, info: info}
	}
	return r.known[path]
}

func isSameVersion(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

func (e *existing) isProtected() bool { return !e.info.Mode().IsRegular() || e.info.Mode()&0o200 == 0 }

func (e *existing) hash(ctx context.Context) string {
	if e.sha256 == "" {
		e.sha256 = Hash(ctx, e.path)
	}
	return e.sha256
}

// Hash returns the SHA-256 of a regular file, or "" if there is none that can be read.
func Hash(ctx context.Context, path string) string {
	const piece = 64 << 20
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()

	sum := sha256.New()
	for err == nil && ctx.Err() == nil {
		_, err = io.CopyN(sum, f, piece)
	}
	if err != io.EOF {
		return ""
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// WithoutLinks resolves the symbolic links in as much of a path as exists.
func WithoutLinks(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if filepath.Dir(path) == path {
		return path
	}
	return filepath.Join(WithoutLinks(filepath.Dir(path)), filepath.Base(path))
}
