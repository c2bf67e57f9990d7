package sftpserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
)

const (
	sealSuffix = ".seal" // a seal is the file <epoch>.seal
	sealTemp   = ".tmp"  // added to its name while it is written
)

// attemptID identifies an attempt.
type attemptID struct {
	job   string
	epoch uint64
}

func (id attemptID) dirIn(incoming string) string {
	return filepath.Join(incoming, id.job, strconv.FormatUint(id.epoch, 10))
}

// state is the state of an attempt's uploads.
type state int32

const (
	receiving state = iota
	sealing         // the files are being checked and cannot change
	sealed          // the seal is on disk, and the files are in the store or are being moved there
	discarded
)

// attemptFolder is the folder of one attempt, with the uploaded files and their hashes. It has a file descriptor
// only during an operation, because a folder can outlast its attempt, if that ends through another node.
//
// Locks are taken in this order: sealing, an upload's mu, mu. Each write checks the state while it has the lock of its
// upload. A change of the state takes the lock of each upload once afterwards. Then all earlier writes have ended, and
// later ones fail.
type attemptFolder struct {
	id  attemptID
	dir string

	sealing    sync.Mutex // one seal or discard at a time
	inStore    bool       // all sealed files are in the store; guarded by sealing
	state      atomic.Int32
	bytes      atomic.Int64                          // sum of the files' sizes
	entries    atomic.Int64                          // files and directories that were made
	room       atomic.Pointer[filestore.Reservation] // see Uploads.roomOf
	refused    atomic.Pointer[refusal]               // nil unless the outputs wait for room
	lastWrite  atomic.Pointer[time.Time]             // nil: none in this process
	wasEmptied atomic.Bool                           // see Uploads.EmptyIfIdle

	mu       sync.Mutex
	files    map[string]*upload // nil until load
	dirs     int
	manifest map[string]ManifestFile // of a sealed attempt
}

func (a *attemptFolder) sealFile() string { return a.dir + sealSuffix }

func (a *attemptFolder) is(s state) bool { return state(a.state.Load()) == s }

// load creates the folder, or reads what an earlier process has left in it. Later calls do nothing.
func (a *attemptFolder) load() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.is(discarded) {
		return ErrNoLease
	}
	if a.files != nil {
		return nil
	}

	if err := os.MkdirAll(a.dir, 0o700); err != nil {
		return content.DiskError("make the upload directory", err)
	}
	return a.scan()
}

// scan reads the seal, if there is one, and lists the files. After an error it has changed nothing. The caller holds mu.
func (a *attemptFolder) scan() error {
	manifest, err := readSeal(a.sealFile())
	if err != nil {
		return err
	}

	files := make(map[string]*upload)
	var dirs int
	var bytes int64
	err = fs.WalkDir(os.DirFS(a.dir), ".", func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case p == ".":
			return nil
		case d.IsDir():
			dirs++
			return nil
		}

		info, err := d.Info()
		if err != nil {
			return err
		}
		files[p] = recoverUpload(p, info.Size())
		bytes += info.Size()
		return nil
	})
	if err != nil {
		return fmt.Errorf("read the upload directory: %w", err)
	}

	a.files, a.dirs = files, dirs
	a.bytes.Store(bytes)
	if manifest != nil {
		a.manifest = manifest
		a.state.Store(int32(sealed))
	}
	return nil
}

// discard removes the directory and the seal. The caller holds sealing.
func (a *attemptFolder) discard(ctx context.Context) error {
	a.mu.Lock()
	a.state.Store(int32(discarded))
	files := a.files
	a.mu.Unlock()

	for _, u := range files {
		u.waitForWrite()
	}
	a.releaseRoom()

	if err := ctx.Err(); err != nil {
		return err
	}
	if err := os.RemoveAll(a.dir); err != nil {
		return fmt.Errorf("remove an upload: %w", err)
	}
	for _, name := range []string{a.sealFile(), a.sealFile() + sealTemp} {
		if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove a list of verified uploads: %w", err)
		}
	}
	_ = os.Remove(filepath.Dir(a.dir)) // the job's directory, unless another attempt is in it
	return nil
}

// openToChange opens the folder if files and names can change now. The caller holds mu, and closes the folder.
func (a *attemptFolder) openToChange() (*os.Root, error) {
	if err := a.checkWritable(); err != nil {
		return nil, err
	}
	return os.OpenRoot(a.dir)
}

// checkWritable returns an error if files and names cannot change now.
func (a *attemptFolder) checkWritable() error {
	switch state(a.state.Load()) {
	case receiving:
		return nil
	case discarded:
		return ErrNoLease
	default:
		return ErrSealed
	}
}

func (a *attemptFolder) file(rel string) *upload {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.files[rel]
}

// sealedFile returns a file of the manifest, if the attempt is sealed.
func (a *attemptFolder) sealedFile(rel string) (ManifestFile, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	m, ok := a.manifest[rel]
	return m, ok
}

// open opens a file for writing and creates it if necessary.
func (a *attemptFolder) open(rel string, l Lease, truncate, exclusive bool) (*upload, *os.File, error) {
	u, f, err := a.openFile(rel, l, exclusive)
	if err != nil || !truncate {
		return u, f, err
	}
	if err := u.reset(a, f); err != nil {
		f.Close()
		return nil, nil, err
	}
	return u, f, nil
}

func (a *attemptFolder) openFile(rel string, l Lease, exclusive bool) (*upload, *os.File, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	root, err := a.openToChange()
	if err != nil {
		return nil, nil, err
	}
	defer root.Close()

	u := a.files[rel]
	if u != nil {
		if exclusive {
			return nil, nil, fs.ErrExist
		}
		f, err := root.OpenFile(rel, os.O_RDWR, 0)
		return u, f, err
	}

	if l.MaxFiles > 0 && len(a.files) >= l.MaxFiles {
		return nil, nil, fmt.Errorf("%d files: %w", len(a.files), errLeaseLimit)
	}
	if err := a.count(l, a.bytes.Load(), 1); err != nil {
		return nil, nil, err
	}
	f, err := root.OpenFile(rel, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, nil, err
	}
	u = &upload{rel: rel, prefix: newPrefixHash()}
	a.files[rel] = u
	return u, f, nil
}

// reopen opens an uploaded file under its present name.
func (a *attemptFolder) reopen(u *upload) (*os.File, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	root, err := a.openToChange()
	if err != nil {
		return nil, err
	}
	defer root.Close()
	if u.removed.Load() {
		return nil, fs.ErrNotExist
	}
	return root.OpenFile(u.rel, os.O_RDWR, 0)
}

func (a *attemptFolder) mkdir(rel string, l Lease) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	root, err := a.openToChange()
	if err != nil {
		return err
	}
	defer root.Close()
	if l.MaxFiles > 0 && a.dirs >= l.MaxFiles {
		return fmt.Errorf("%d directories: %w", a.dirs, errLeaseLimit)
	}
	if err := a.count(l, a.bytes.Load(), 1); err != nil {
		return err
	}
	if err := root.Mkdir(rel, 0o700); err != nil {
		a.entries.Add(-1)
		return err
	}
	a.dirs++
	return nil
}

// remove removes a file or an empty directory. Writes to the file fail from now on, even if it is open.
func (a *attemptFolder) remove(rel string, isDir bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	root, err := a.openToChange()
	if err != nil {
		return err
	}
	defer root.Close()
	u := a.files[rel]
	if isFile := u != nil; isFile == isDir {
		return fs.ErrInvalid
	}
	if err := root.Remove(rel); err != nil {
		return err
	}
	if isDir {
		a.dirs--
		return nil
	}
	a.forgetFile(u)
	return nil
}

// rename renames a file within the attempt. It does not rename directories.
func (a *attemptFolder) rename(from, to string, replace bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	root, err := a.openToChange()
	if err != nil {
		return err
	}
	defer root.Close()

	u, old := a.files[from], a.files[to]
	switch {
	case u == nil:
		return fs.ErrNotExist
	case from == to:
		return nil
	case old != nil && !replace:
		return fs.ErrExist
	}

	if err := root.Rename(from, to); err != nil {
		return err
	}

	if old != nil {
		a.forgetFile(old)
	}
	delete(a.files, from)
	a.files[to] = u
	u.rel = to
	return nil
}

// forgetFile removes a file from the list after its name was removed from the disk. The caller holds mu.
func (a *attemptFolder) forgetFile(u *upload) {
	if a.files[u.rel] == u {
		delete(a.files, u.rel)
	}
	u.removed.Store(true)
	a.bytes.Add(-u.size.Load())
}

// stat returns information about a file or directory. "" is the folder itself.
func (a *attemptFolder) stat(rel string) (fs.FileInfo, error) {
	if rel == "" {
		rel = "."
	}
	root, err := a.openToRead()
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.Lstat(rel)
}

// openToRead opens the folder, unless the attempt was discarded. The caller closes it.
func (a *attemptFolder) openToRead() (*os.Root, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.is(discarded) {
		return nil, ErrNoLease
	}
	return os.OpenRoot(a.dir)
}

// openEntry opens a file or directory for reading.
func (a *attemptFolder) openEntry(rel string) (*os.File, error) {
	root, err := a.openToRead()
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.Open(rel)
}

// count calls Lease.Count. An empty file or a directory takes room, too.
func (a *attemptFolder) count(l Lease, bytes, newEntries int64) error {
	const block = 4 << 10
	if l.Count == nil {
		return nil
	}
	if err := l.Count(bytes + block*a.entries.Add(newEntries)); err != nil {
		a.entries.Add(-newEntries)
		return fmt.Errorf("%w: %w", errLeaseLimit, err)
	}
	return nil
}
