package delivery

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/filelist"
	"consort/shared/filestamp"
)

// This file reads from the disk what Plan needs to know.

// notInResult returns the topmost paths below a directory that the result does not have.
func (r *run) notInResult(dir string) (paths []string) {
	entries, _ := os.ReadDir(r.local(dir)) // writing into such a directory fails later
	for _, e := range entries {
		p := path.Join(dir, e.Name())
		switch {
		case r.result.isDir(p) && e.IsDir():
			paths = append(paths, r.notInResult(p)...)
		case !r.result.isOutput(p) && !isOwn(e.Name()):
			paths = append(paths, p)
		}
	}
	return paths
}

// plan looks at the disk, and calls Plan.
func (r *run) plan() []Action {
	local := r.survey()
	received := make(map[string]Given, len(local))
	for p := range local {
		received[p] = r.given(p)
	}
	return Plan(received, r.result, local, r.policy)
}

func (r *run) given(p string) Given {
	if r.Received == nil {
		return Given{}
	}
	return r.Received(p)
}

// survey returns what is at the paths of the result and at the removed ones, with the rest of their units.
func (r *run) survey() map[string]Local {
	paths := slices.Clone(r.Removed)
	for p := range r.result {
		if r.result.isOutput(p) {
			paths = append(paths, p)
		}
	}
	if r.policy == Own {
		paths = append(paths, r.notInResult(".")...)
	}

	local := map[string]Local{}
	units := r.result.units(r.Removed)
	hasDir := map[string]bool{}
	for _, p := range paths {
		unit := units.Of(p)
		dir := path.Dir(unit.Path)
		if _, isListed := hasDir[dir]; !isListed {
			hasDir[dir] = r.surveyJournals(dir, local)
		}
		switch _, isKnown := local[unit.Path]; {
		case !hasDir[dir]:
		case !unit.Kind.IsDir():
			r.surveyFile(p, local)
			r.surveyFile(cmp.Or(DatabaseOf(p), p), local)
		case !isKnown:
			r.surveyDataset(unit.Path, local)
		}
	}
	return local
}

// surveyJournals adds the journals in a directory whose database or other journal is an output, or was removed. It
// returns false if there is no such directory.
func (r *run) surveyJournals(dir string, local map[string]Local) bool {
	entries, err := os.ReadDir(r.local(dir))
	for _, e := range entries {
		database := DatabaseOf(path.Join(dir, e.Name()))
		if database != "" && (r.given(database).IsRemovable || slices.ContainsFunc(withJournals(database), r.result.isFile)) {
			r.surveyFile(path.Join(dir, e.Name()), local)
		}
	}
	return !errors.Is(err, fs.ErrNotExist)
}

// surveyDataset follows a link to the dataset, which people use to keep a large one on another disk.
func (r *run) surveyDataset(dir string, local map[string]Local) {
	info, err := os.Stat(r.local(dir))
	followsLinks := r.policy != Own && !r.IsPlain
	if err != nil || !info.IsDir() || !followsLinks && !isRealDir(r.local(dir)) {
		r.surveyFile(dir, local)
		return
	}
	local[dir] = Local{IsDir: true, IsProtected: isReadOnly(info)}
	r.surveyTree(dir, local)
}

// surveyTree leaves out the directories that only hold other paths.
func (r *run) surveyTree(dir string, local map[string]Local) {
	entries, err := os.ReadDir(r.local(dir))
	if err != nil {
		local[dir] = Local{IsProtected: true}
		return
	}
	if _, isRoot := local[dir]; !isRoot && (len(entries) == 0 || r.result.isOutput(dir) || r.result.stays(dir)) {
		local[dir] = Local{IsDir: true}
	}

	for _, e := range entries {
		if e.IsDir() {
			r.surveyTree(dir+"/"+e.Name(), local)
		} else {
			r.surveyFile(dir+"/"+e.Name(), local)
		}
	}
}

// surveyFile reads a file only if its content can matter.
func (r *run) surveyFile(p string, local map[string]Local) {
	if _, isKnown := local[p]; isKnown {
		return
	}
	old := r.look(p)
	if old == nil {
		return
	}

	here := Local{
		IsDir:       old.info.IsDir(),
		IsProtected: !old.info.IsDir() && !old.info.Mode().IsRegular() || isReadOnly(old.info),
		IsNewer:     !r.Started.IsZero() && old.info.ModTime().After(r.Started),
	}
	switch given := r.given(p); {
	case r.result.isFile(p) && r.isIdentical(r.result[p], old):
		here.SHA256 = r.result[p].SHA256
	case given.SHA256 != "" || given.Earlier != nil:
		here.SHA256 = old.hash(r.ctx)
	}
	local[p] = here
}

func isReadOnly(info fs.FileInfo) bool { return info.Mode()&0o200 == 0 }

func (r *run) isIdentical(f *File, old *existing) bool {
	if old == nil || r.IsPlain && !old.info.Mode().IsRegular() {
		return false
	}
	target, err := os.Stat(old.path)
	if err != nil || target.Size() != f.Size {
		return false
	}

	if f.SHA256 == "" && r.Hash != nil {
		f.SHA256 = r.Hash(f)
	}
	if f.SHA256 == "" {
		return false
	}
	isRemembered := old.sha256 == "" && r.Remembered != nil && f.SHA256 == r.Remembered(old.path)
	return isRemembered || f.SHA256 == old.hash(r.ctx)
}

// nameLeftovers reports the files next to the outputs that the job has neither received nor written, so that they do
// not pass for its results.
func (r *run) nameLeftovers() {
	isUsed := map[string]bool{}
	for _, p := range r.Others {
		for ; !isUsed[p]; p = path.Dir(p) {
			isUsed[p] = true
		}
	}

	for _, dir := range r.outputDirs() {
		if r.policy != Merge || r.Row != nil || r.IsInProject && dir == "." || r.units.Of(dir).Kind.IsDir() {
			continue
		}
		entries, _ := os.ReadDir(r.local(dir)) // most directories are new
		for _, e := range entries {
			p := path.Join(dir, e.Name())
			switch {
			case isUsed[p], r.result.isOutput(p), r.result.isFile(DatabaseOf(p)):
			case strings.HasPrefix(e.Name(), "."), e.Name() == "__pycache__", filelist.IsDesktopFile(e.Name()):
			case r.given(p).SHA256 != "", r.given(p).IsDir:
			case r.IsOfEarlierJob == nil || r.IsOfEarlierJob(r.local(p)):
				r.tell(Leftover, r.local(p))
			}
		}
	}
}

// existing is a file, a link or a directory that is there before the delivery.
type existing struct {
	path   string      // absolute
	info   fs.FileInfo // of a link itself
	sha256 string
}

// look returns what is at a path, or nil. It returns the same value for as long as the file has not changed.
func (r *run) look(p string) *existing {
	local := r.local(p)
	info, err := os.Lstat(local)
	if err != nil { // if there is a file after all, the attempt to create one fails
		return nil
	}
	if known := r.known[p]; known == nil || !filestamp.IsSameVersion(known.info, info) {
		r.known[p] = &existing{path: local, info: info}
	}
	return r.known[p]
}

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
