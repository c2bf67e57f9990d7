package sftpserver

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/content"
	"consort/shared/atomicfile"
	"consort/shared/failpoint"
	"consort/shared/ids"
)

// sealWorkers is how many files are synced at the same time. The file system writes their metadata together, which is
// much faster than one after the other.
const sealWorkers = 64

// ManifestFile is a file in the agent's list of what it uploaded.
type ManifestFile struct {
	Path   string `json:"path"` // below the attempt's directory, as CheckPath allows
	Size   int64  `json:"size"` // bytes
	SHA256 string `json:"sha256"`
}

// Problem is a difference between an uploaded file and the manifest.
type Problem struct {
	Path string // as in the manifest
	Kind ProblemKind
	Want string // size or SHA-256 in the manifest
	Have string // that of the uploaded file; empty if it is missing
}

// ProblemKind is the kind of a difference.
type ProblemKind string

// The kinds of differences.
const (
	Missing   ProblemKind = "missing"
	WrongSize ProblemKind = "size"
	WrongHash ProblemKind = "hash"
)

// SealError lists the files that differ from the manifest. Nothing was sealed. The agent uploads these files again and
// repeats the seal.
type SealError struct{ Problems []Problem }

func (e *SealError) Error() string {
	const show = 3
	var b strings.Builder
	fmt.Fprintf(&b, "%d uploaded files differ from the agent's list of output files:", len(e.Problems))
	for i, p := range e.Problems {
		if i == show {
			b.WriteString(" …")
			break
		}
		fmt.Fprintf(&b, " %q: %s, want %s, have %q;", p.Path, p.Kind, p.Want, p.Have)
	}
	return strings.TrimSuffix(b.String(), ";")
}

// ErrManifest is returned for a manifest that is invalid in itself: with a bad path, a duplicate path, a negative size
// or a malformed SHA-256.
var ErrManifest = errors.New("the agent's list of output files is malformed")

// Seal makes an attempt's files durable. When it returns nil, the files of the manifest are in the content store and
// would survive a power cut, and the attempt accepts no more uploads. The steps are:
//
//  1. Compare every file with the manifest, and sync it to the disk.
//  2. Sync the directories, and write the seal: the manifest as a file. From now on, a restart continues with step 3.
//  3. Move the files into the store, and sync its folders.
//
// It can be repeated after any error or crash, with the same result. It fails with ErrManifest, with ErrSealed if
// another manifest was sealed before, with a *SealError if files must be uploaded again, or with an error of the disk
// or ctx.
//
// Only files that this attempt uploaded count, even if the store has the same content. Otherwise a site could get the
// result of another user by its SHA-256. Discard removes files that are not in the manifest.
func (us *Uploads) Seal(ctx context.Context, job string, epoch uint64, manifest []ManifestFile) error {
	return us.seal(ctx, attemptID{job, epoch}, manifest, (*attemptFolder).saveSeal)
}

// SealInMemory is Seal without step 2. The files are as durable, but after a restart the attempt is not sealed.
func (us *Uploads) SealInMemory(ctx context.Context, job string, epoch uint64, manifest []ManifestFile) error {
	return us.seal(ctx, attemptID{job, epoch}, manifest, func(*attemptFolder, []ManifestFile) error { return nil })
}

func (us *Uploads) seal(
	ctx context.Context, id attemptID, manifest []ManifestFile, save func(*attemptFolder, []ManifestFile) error,
) error {
	failpoint.Here("content-after-rename-before-seal")
	want, err := checkManifest(manifest)
	if err != nil {
		return err
	}
	a, err := us.folder(id)
	if err != nil {
		return err
	}

	a.sealing.Lock()
	defer a.sealing.Unlock()
	if a.is(discarded) {
		return ErrNoLease
	}
	if a.is(sealed) {
		if !maps.Equal(want, a.manifest) {
			return fmt.Errorf("the agent sent a different list of output files than before: %w", ErrSealed)
		}
		return us.moveToStore(a, manifest)
	}

	a.setState(sealing)
	if err := a.verifyFiles(ctx, manifest); err != nil {
		a.setState(receiving)
		return err
	}
	if err := save(a, manifest); err != nil {
		a.setState(receiving)
		return err
	}
	a.mu.Lock()
	a.manifest = want
	a.mu.Unlock()
	a.setState(sealed)

	failpoint.Here("content-after-seal-before-move")
	return us.moveToStore(a, manifest)
}

func checkManifest(files []ManifestFile) (map[string]ManifestFile, error) {
	want := make(map[string]ManifestFile, len(files))
	for _, f := range files {
		if err := CheckPath(f.Path); err != nil {
			return nil, fmt.Errorf("%w: %q: %w", ErrManifest, f.Path, err)
		}
		if f.Size < 0 || !ids.ValidSHA256(f.SHA256) {
			return nil, fmt.Errorf("%w: %q: size %d, SHA-256 %q", ErrManifest, f.Path, f.Size, f.SHA256)
		}
		if _, twice := want[f.Path]; twice {
			return nil, fmt.Errorf("%w: %q is listed twice", ErrManifest, f.Path)
		}
		want[f.Path] = f
	}
	return want, nil
}

// directories returns all directories above the files, in any order.
func directories(files []ManifestFile) []string {
	dirs := map[string]bool{".": true}
	for _, f := range files {
		for d := path.Dir(f.Path); !dirs[d]; d = path.Dir(d) {
			dirs[d] = true
		}
	}
	return slices.Collect(maps.Keys(dirs))
}

// setState changes the state while it holds mu, so that no operation on names is in progress.
func (a *attemptFolder) setState(s state) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.state.Store(int32(s))
}

// verifyFiles compares every file with the manifest, and syncs it.
func (a *attemptFolder) verifyFiles(ctx context.Context, manifest []ManifestFile) error {
	var mu sync.Mutex
	var problems []Problem
	err := parallel(manifest, func(m ManifestFile) error {
		p, err := a.verifyFile(ctx, m)
		if p != nil {
			mu.Lock()
			defer mu.Unlock()
			problems = append(problems, *p)
		}
		return err
	})
	if err != nil {
		return err
	}
	if len(problems) > 0 {
		return &SealError{Problems: problems}
	}
	return nil
}

// saveSeal makes the seal of verified files survive a restart.
func (a *attemptFolder) saveSeal(manifest []ManifestFile) error {
	err := parallel(directories(manifest), func(d string) error { return atomicfile.SyncDir(filepath.Join(a.dir, d)) })
	if err != nil {
		return err
	}
	return writeSeal(a.sealFile(), manifest)
}

// verifyFile compares one file with the manifest and syncs it. It waits for a write in progress.
func (a *attemptFolder) verifyFile(ctx context.Context, m ManifestFile) (*Problem, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	u := a.file(m.Path)
	if u == nil {
		return &Problem{Path: m.Path, Kind: Missing, Want: m.SHA256}, nil
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	f, err := a.openEntry(m.Path)
	if err != nil {
		return nil, fmt.Errorf("open an uploaded file: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("read the size of an uploaded file: %w", err)
	}
	if info.Size() != m.Size {
		return &Problem{m.Path, WrongSize, fmt.Sprint(m.Size), fmt.Sprint(info.Size())}, nil
	}
	if err := u.hashContiguous(ctx, f, true); err != nil {
		return nil, err
	}
	if got := u.prefix.hex(); got != m.SHA256 {
		return &Problem{m.Path, WrongHash, m.SHA256, got}, nil
	}
	if err := f.Sync(); err != nil {
		return nil, content.DiskError("sync an uploaded file", err)
	}
	return nil, nil
}

// moveToStore moves the verified files into the store. An earlier call may have moved some of them: the seal proves
// that they were uploaded by this attempt. If the store has lost one since, the seal is removed and the file is
// reported as missing, so that the agent uploads it again.
func (us *Uploads) moveToStore(a *attemptFolder, manifest []ManifestFile) error {
	var mu sync.Mutex
	var problems []Problem
	var sums []string
	err := parallel(manifest, func(m ManifestFile) error {
		stored, err := us.moveFile(a, m)
		if err != nil {
			return err
		}
		failpoint.Here("content-mid-move")
		mu.Lock()
		defer mu.Unlock()
		if stored {
			sums = append(sums, m.SHA256)
		} else {
			problems = append(problems, Problem{Path: m.Path, Kind: Missing, Want: m.SHA256})
		}
		return nil
	})
	if err != nil {
		return err
	}

	if err := us.store.SyncFolders(sums); err != nil {
		return err
	}
	if len(problems) > 0 {
		return errors.Join(a.unseal(), &SealError{Problems: problems})
	}

	a.inStore = true
	return nil
}

// moveFile moves one file and reports whether it is in the store now.
func (us *Uploads) moveFile(a *attemptFolder, m ManifestFile) (bool, error) {
	err := us.store.MoveIn(filepath.Join(a.dir, m.Path), m.SHA256, a.hasher(m))
	if errors.Is(err, fs.ErrNotExist) {
		b, err := us.store.Stat(m.SHA256)
		if errors.Is(err, content.ErrNotFound) || errors.Is(err, content.ErrCorrupt) {
			return false, nil
		}
		return b.Size == m.Size, err
	}
	if err != nil {
		return false, err
	}
	a.forgetMoved(m.Path)
	return true, nil
}

// hasher returns what has hashed a sealed file, or nil after a restart.
func (a *attemptFolder) hasher(m ManifestFile) *content.Hasher {
	u := a.file(m.Path)
	if u == nil {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.prefix.hex() != m.SHA256 {
		return nil
	}
	return u.prefix.sum
}

// parallel calls fn for all items, several at the same time, until one call fails.
func parallel[T any](items []T, fn func(T) error) error {
	var g errgroup.Group
	var failed atomic.Bool
	g.SetLimit(sealWorkers)
	for _, item := range items {
		if failed.Load() {
			break
		}
		g.Go(func() error {
			err := fn(item)
			if err != nil {
				failed.Store(true)
			}
			return err
		})
	}
	return g.Wait()
}

// forgetMoved removes a file from the list after it was moved to the store.
func (a *attemptFolder) forgetMoved(rel string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if u := a.files[rel]; u != nil {
		a.forgetFile(u)
	}
}

// unseal removes the seal, so that files can be uploaded again.
func (a *attemptFolder) unseal() error {
	if err := os.Remove(a.sealFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove a list of verified uploads: %w", err)
	}
	a.inStore = false
	a.mu.Lock()
	defer a.mu.Unlock()
	a.manifest = nil
	a.state.Store(int32(receiving))
	return atomicfile.SyncDir(filepath.Dir(a.dir))
}

// sealDocument is the seal on disk.
type sealDocument struct {
	Version int            `json:"version"` // 1
	Files   []ManifestFile `json:"files"`
}

// writeSeal writes the seal. After a crash it exists completely or not at all. It also syncs the directories above, so
// that the folders of the attempt and the job exist after a crash.
func writeSeal(name string, manifest []ManifestFile) error {
	f, err := os.OpenFile(name+sealTemp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return content.DiskError("write the list of verified uploads", err)
	}
	defer f.Close()
	w := bufio.NewWriter(f)
	if err := json.NewEncoder(w).Encode(sealDocument{Version: 1, Files: manifest}); err != nil {
		return content.DiskError("write the list of verified uploads", err)
	}
	if err := w.Flush(); err != nil {
		return content.DiskError("write the list of verified uploads", err)
	}
	if err := f.Sync(); err != nil {
		return content.DiskError("sync the list of verified uploads", err)
	}

	if err := os.Rename(name+sealTemp, name); err != nil {
		return fmt.Errorf("write the list of verified uploads: %w", err)
	}
	if err := atomicfile.SyncDir(filepath.Dir(name)); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(filepath.Dir(name)))
}

// readSeal returns the manifest in a seal, or nil if there is no seal.
func readSeal(name string) (map[string]ManifestFile, error) {
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read a list of verified uploads: %w", err)
	}
	var doc sealDocument
	if err := json.Unmarshal(b, &doc); err != nil {
		return nil, fmt.Errorf("read the list of verified uploads %s: %w", filepath.Base(name), err)
	}
	if doc.Version != 1 {
		return nil, fmt.Errorf(
			"the list of verified uploads %s has format version %d, but this program reads only version 1; use "+
				"the version of consort that wrote the list", filepath.Base(name), doc.Version,
		)
	}
	return checkManifest(doc.Files)
}
