// Package sftpserver receives the outputs of attempts over SFTP, and moves them into the content store when they are
// sealed.
//
//	server.go       the SFTP server: login and connections; connections.go has their limits
//	turns.go        which sites are served, if more of them want to send than there is room for
//	session.go      SFTP requests. A site can write only below the folder of an attempt whose lease it has
//	folder.go       the uploaded files of one attempt
//	upload.go       one file. It is hashed while it arrives, so that a broken upload can resume (Uploads.Offset)
//	room.go         the disk space of the uploads, and those that wait for it
//	seal.go         checks the files of an attempt, makes them durable and moves them into the store
//
// Files on disk:
//
//	<dir>/<job>/<epoch>/…     uploads of one attempt; the root of its SFTP session
//	<dir>/<job>/<epoch>.seal  manifest of a sealed attempt; see also SealInMemory
package sftpserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/shared/atomicfile"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

var (
	// ErrNoLease is returned if a site cannot upload to an attempt: another site has the lease, or the attempt has
	// ended or does not exist. It is the same for all of these, so that sites cannot find out about jobs of others.
	ErrNoLease = errors.New("this site has no right to upload files for this job and attempt (epoch)")
	// ErrSealed is returned for changes of files that are sealed, or are being sealed.
	ErrSealed = errors.New("the attempt's uploaded files were already verified, and cannot change any more")
	// ErrLimit is returned for an upload that exceeds a limit of its lease or of the server.
	ErrLimit = errors.New("upload limit reached")
	// errLeaseLimit is ErrLimit for a limit of the lease, which stays the same at each try.
	errLeaseLimit = fmt.Errorf("%w: %s", ErrLimit, siteapi.SFTPOverLimit)
)

// Lease has the limits for the uploads of an attempt. Zero is no limit.
type Lease struct {
	Job          string
	Epoch        uint64
	MaxFiles     int   // also the limit for directories
	MaxBytes     int64 // of all files together
	MaxFileBytes int64 // of one file
	// Count gets the size of all files together before it grows, and can refuse it. It may be nil.
	Count func(bytes int64) error
	// IsTemporary means that the files are never sealed, and so need no room for copies.
	IsTemporary bool
}

// Leases returns the lease of a site for an attempt, or ErrNoLease. It is called for every request except writes, and
// for writes once a second. So it must be fast.
type Leases interface {
	UploadLease(ctx context.Context, site, job string, epoch uint64) (Lease, error)
}

// Uploads has the folders of the attempts. Its methods can be called concurrently.
type Uploads struct {
	store  *content.Store
	copies filestore.Copies
	dir    string
	leases Leases
	log    *slog.Logger

	mu      sync.Mutex
	folders map[attemptID]*attemptFolder
}

// New returns the uploads in dir, including those of an earlier process. Sealed files move to the store, which must be
// on the same file system.
func New(store *content.Store, copies filestore.Copies, dir string, leases Leases, logger *slog.Logger) (*Uploads, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the directory for uploads: %w", err)
	}
	if err := atomicfile.SyncDir(filepath.Dir(dir)); err != nil {
		return nil, err
	}
	if err := removeEmptyFolders(dir); err != nil {
		return nil, err
	}
	return &Uploads{
		store: store, copies: copies, dir: dir, leases: leases, log: logger, folders: make(map[attemptID]*attemptFolder),
	}, nil
}

// removeEmptyFolders removes the folders of jobs without an attempt, which a crash can leave.
func removeEmptyFolders(dir string) error {
	jobs, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("list uploads: %w", err)
	}
	for _, j := range jobs {
		if ids.ValidJob(j.Name()) {
			_ = os.Remove(filepath.Join(dir, j.Name())) // it fails if the folder is not empty
		}
	}
	return nil
}

// leasedFolder returns the folder of an attempt if the site has its lease.
func (us *Uploads) leasedFolder(ctx context.Context, site string, t target) (*attemptFolder, Lease, error) {
	l, err := us.leases.UploadLease(ctx, site, t.job, t.epoch)
	if err != nil {
		return nil, Lease{}, err
	}
	a, err := us.folder(attemptID{t.job, t.epoch})
	return a, l, err
}

// folder returns the folder of an attempt. It creates the folder if necessary.
func (us *Uploads) folder(id attemptID) (*attemptFolder, error) {
	if !ids.ValidJob(id.job) || id.epoch == 0 {
		return nil, fmt.Errorf("attempt %q %d: %w", id.job, id.epoch, ErrNoLease)
	}
	us.mu.Lock()
	a := us.folders[id]
	if a == nil {
		a = &attemptFolder{id: id, dir: id.dirIn(us.dir)}
		us.folders[id] = a
	}
	us.mu.Unlock()
	return a, a.load()
}

// Offset returns where the upload of a file can resume: after its first bytes without a gap. It also returns their
// SHA-256. The client resumes there if its own bytes have the same hash; otherwise it starts again. The offset of a
// missing file is 0. After a restart, Offset reads the file from the disk to hash it.
func (us *Uploads) Offset(ctx context.Context, job string, epoch uint64, path string) (int64, string, error) {
	if err := CheckPath(path); err != nil {
		return 0, "", err
	}
	a, err := us.folder(attemptID{job, epoch})
	if err != nil {
		return 0, "", err
	}
	if m, ok := a.sealedFile(path); ok {
		return m.Size, m.SHA256, nil
	}
	u := a.file(path)
	if u == nil {
		return 0, newPrefixHash().hex(), nil
	}
	return u.verifiedPrefix(ctx, a, path)
}

// OpenUnsealed opens an uploaded file that does not go into the store. The caller must check its hash.
func (us *Uploads) OpenUnsealed(job string, epoch uint64, path string) (*os.File, error) {
	if !ids.ValidJob(job) {
		return nil, ErrNoLease
	}
	return os.OpenInRoot(attemptID{job, epoch}.dirIn(us.dir), path)
}

// Sealed reports whether an attempt was sealed. Then it accepts no more writes, and Offset returns the sizes of the
// sealed files.
func (us *Uploads) Sealed(job string, epoch uint64) (bool, error) {
	a, err := us.folder(attemptID{job, epoch})
	if err != nil {
		return false, err
	}
	a.sealing.Lock()
	defer a.sealing.Unlock()
	if !a.is(sealed) || a.inStore && us.storeHas(a.manifest) {
		return a.is(sealed), nil
	}

	// An earlier process may have ended before all files were in the store.
	var lost *SealError
	if err := us.moveToStore(a, slices.Collect(maps.Values(a.manifest))); errors.As(err, &lost) {
		return false, nil // the seal was removed, because the store lost a file
	} else if err != nil {
		return false, err
	}
	return true, nil
}

// SealedFile returns a file of an attempt's seal. It reports false if there is no seal with such a file.
func (us *Uploads) SealedFile(job string, epoch uint64, path string) (ManifestFile, bool, error) {
	a, err := us.folder(attemptID{job, epoch})
	if err != nil {
		return ManifestFile{}, false, err
	}
	m, ok := a.sealedFile(path)
	return m, ok, nil
}

func (us *Uploads) storeHas(manifest map[string]ManifestFile) bool {
	for _, m := range manifest {
		if _, err := us.store.Stat(m.SHA256); err != nil {
			return false
		}
	}
	return true
}

// Discard removes the folder of an attempt and its seal. Files that were moved to the store stay there. Writes to open
// files fail from now on. An attempt without files is no error.
func (us *Uploads) Discard(ctx context.Context, job string, epoch uint64) error {
	id := attemptID{job, epoch}
	if !ids.ValidJob(job) || epoch == 0 {
		return nil
	}
	us.mu.Lock()
	a := us.folders[id]
	if a == nil { // with an entry in the map, no other request can open the folder while it is removed
		a = &attemptFolder{id: id, dir: id.dirIn(us.dir)}
		us.folders[id] = a
	}
	us.mu.Unlock()

	a.sealing.Lock()
	defer a.sealing.Unlock()
	err := a.discard(ctx)
	us.mu.Lock()
	defer us.mu.Unlock()
	if us.folders[id] == a {
		delete(us.folders, id)
	}
	return err
}

// DiscardExcept discards all attempts on disk except those for which keep returns true. It has listed them all before
// it calls keep. An attempt that cannot be discarded does not hold up the others; the first error is returned.
func (us *Uploads) DiscardExcept(ctx context.Context, keep func(job string, epoch uint64) bool) error {
	found, err := us.listOnDisk()
	if err != nil {
		return err
	}

	var firstErr error
	for _, id := range found {
		if err := ctx.Err(); err != nil {
			return err
		}
		if keep(id.job, id.epoch) {
			continue
		}
		us.log.DebugContext(ctx, "deleting the uploaded files of an attempt that may no longer deliver results",
			"job", id.job, "epoch", id.epoch)
		if err := us.Discard(ctx, id.job, id.epoch); firstErr == nil {
			firstErr = err
		}
	}
	return firstErr
}

// SealedFiles returns the SHA-256 of the files in the seals of all attempts for which keep returns true. These files
// are in the store, but perhaps not in any record yet, so they must not be removed as unused.
func (us *Uploads) SealedFiles(keep func(job string, epoch uint64) bool) (map[string]bool, error) {
	found, err := us.listOnDisk()
	if err != nil {
		return nil, err
	}
	files := map[string]bool{}
	for _, id := range found {
		if !keep(id.job, id.epoch) {
			continue
		}
		manifest, err := readSeal(id.dirIn(us.dir) + sealSuffix)
		if err != nil {
			return nil, err
		}
		for _, f := range manifest {
			files[f.SHA256] = true
		}
	}
	return files, nil
}

// listOnDisk returns the attempts that have a folder or a seal.
func (us *Uploads) listOnDisk() ([]attemptID, error) {
	jobs, err := os.ReadDir(us.dir)
	if err != nil {
		return nil, fmt.Errorf("list uploads: %w", err)
	}

	var found []attemptID
	seen := make(map[attemptID]bool)
	for _, j := range jobs {
		if !ids.ValidJob(j.Name()) {
			continue
		}

		entries, err := os.ReadDir(filepath.Join(us.dir, j.Name()))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list uploads: %w", err)
		}
		for _, e := range entries {
			number := strings.TrimSuffix(strings.TrimSuffix(e.Name(), sealTemp), sealSuffix)
			epoch, err := strconv.ParseUint(number, 10, 64)
			id := attemptID{j.Name(), epoch}
			if err == nil && epoch > 0 && !seen[id] {
				seen[id] = true
				found = append(found, id)
			}
		}
	}
	return found, nil
}
