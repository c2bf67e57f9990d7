package delivery

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// This file reads from the disk what Plan needs to know.

// allPaths returns the paths about which a delivery decides.
func (r *run) allPaths() []string {
	paths := slices.Clone(r.Removed)
	for p := range r.roles {
		if r.isOutput(p) {
			paths = append(paths, p)
		}
	}
	if r.policy == Own {
		paths = append(paths, r.strangers(".")...)
	}
	return paths
}

// strangers returns the topmost paths below a directory that the result does not have.
func (r *run) strangers(dir string) (paths []string) {
	entries, _ := os.ReadDir(r.local(dir)) // writing into such a directory fails later
	for _, e := range entries {
		p := path.Join(dir, e.Name())
		switch {
		case r.isOutputDir(p) && e.IsDir():
			paths = append(paths, r.strangers(p)...)
		case !r.isOutput(p) && !isOwn(e.Name()):
			paths = append(paths, p)
		}
	}
	return paths
}

// plan looks at some paths and at the rest of their units, and calls Plan.
func (r *run) plan(paths []string) []Action {
	local := r.survey(paths)
	received := map[string]Given{}
	result := make(map[string]Output, len(paths))
	for p := range local {
		received[p] = r.given(p)
		if r.stays(p) {
			result[p] = Output{Role: Stays}
		}
	}

	for _, p := range paths {
		if f := r.files[p]; f != nil {
			result[p] = Output{IsFile, f.SHA256, f.IsRepeat}
		} else if r.isOutput(p) {
			result[p] = Output{Role: r.roles[p]}
		}
	}
	return Plan(received, result, local, r.policy)
}

func (r *run) given(p string) Given {
	if r.Received == nil {
		return Given{}
	}
	return r.Received(p)
}

// stays reports whether a path, or a directory above it, has the role Stays.
func (r *run) stays(p string) bool {
	for r.roles[p] == 0 && p != "." {
		p = path.Dir(p)
	}
	return r.roles[p] == Stays
}

// survey returns what is at some paths, with all that is in their datasets and the journals of their databases.
func (r *run) survey(paths []string) map[string]Local {
	local := map[string]Local{}
	units := FindUnits(paths)
	isAsked := map[string]bool{}
	for _, p := range paths {
		if r.isOutputDir(p) {
			isAsked[p] = true
		}
		if r.roles[p] == IsFolder {
			units[p] = Folder
		}
	}

	surveyed := Units{}
	for _, dir := range slices.Sorted(maps.Keys(units)) {
		isWhole := units[dir].IsDir() && (isAsked[dir] || !r.isOutputDir(dir)) // not if only its metadata is asked for
		if isWhole && surveyed.Of(dir).Kind == Single {
			r.surveyDataset(dir, local)
			surveyed[dir] = units[dir]
		}
	}

	hasDir := map[string]bool{}
	for _, p := range paths {
		dir := path.Dir(p)
		if _, isKnown := hasDir[dir]; !isKnown {
			hasDir[dir] = isDir(r.local(dir))
		}
		if hasDir[dir] && surveyed.Of(p).Kind == Single {
			r.surveyFile(p, local)
		}
	}
	return local
}

// surveyDataset follows a link to the dataset, which people use to keep a large one on another disk.
func (r *run) surveyDataset(dir string, local map[string]Local) {
	root := r.look(dir)
	if root == nil {
		return
	}
	info := root.info
	if target, err := os.Stat(root.path); err == nil && r.policy != Own && !r.IsPlain {
		info = target
	}

	if !info.IsDir() {
		local[dir] = r.describe(dir, root)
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
	if _, isRoot := local[dir]; !isRoot && (len(entries) == 0 || r.isOutput(dir)) {
		local[dir] = Local{IsDir: true}
	}

	for _, e := range entries {
		p := dir + "/" + e.Name()
		if e.IsDir() {
			r.surveyTree(p, local)
		} else if old := r.look(p); old != nil {
			local[p] = r.describe(p, old)
		}
	}
}

// surveyFile adds a path, and the files that would form a database with it.
func (r *run) surveyFile(p string, local map[string]Local) {
	for _, other := range withJournals(cmp.Or(DatabaseOf(p), p)) {
		old := r.look(other)
		_, isKnown := local[other]
		if old != nil && !isKnown && (other == p || !old.info.IsDir() && !r.isOutputDir(p)) {
			local[other] = r.describe(other, old)
		}
	}
}

// describe reads a file only if its content can matter.
func (r *run) describe(p string, old *existing) Local {
	here := Local{
		IsDir:       old.info.IsDir(),
		IsProtected: !old.info.IsDir() && !old.info.Mode().IsRegular() || isReadOnly(old.info),
		IsNewer:     r.isNewer(old.info),
	}
	given := r.given(p)
	switch f := r.files[p]; {
	case f != nil && r.isIdentical(f, old):
		here.SHA256 = f.SHA256
	case given.SHA256 != "" || given.Earlier != nil:
		here.SHA256 = old.hash(r.ctx)
	}
	return here
}

func isReadOnly(info fs.FileInfo) bool { return info.Mode()&0o200 == 0 }

func (r *run) isNewer(info fs.FileInfo) bool {
	return !r.Started.IsZero() && info.ModTime().After(r.Started)
}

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
	if known := r.known[p]; known == nil || !isSameVersion(known.info, info) {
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

func isSameVersion(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
