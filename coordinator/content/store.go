// Package content stores files on this node's disk under their SHA-256, each content once, and checks that they do not
// change. Package filestore makes them survive the loss of the node.
//
// Files are durable: Put returns only after file and folder are synced to the disk. The callers decide which files are
// still needed, and remove the others (package housekeeping). Package sftpserver receives the files of sites.
//
//	<dir>/sha256/ab/<64 hex digits>    stored files, read only
//	<dir>/checksums/<64 hex digits>    Checksums of the large ones
//	<dir>/partial/<name>/              files that arrive in pieces; see Partial
//	<dir>/tmp/                         files that are being written; Open removes them
package content

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/singleflight"

	"consort/shared/atomicfile"
	"consort/shared/ids"
	"consort/shared/room"
)

var (
	// ErrNotFound is returned if the store has no file with the SHA-256, or if the SHA-256 is malformed.
	ErrNotFound = errors.New("no such content")
	// ErrAway is returned for a file that may be on a node or in an object store that does not answer. Try again later.
	ErrAway = errors.New("the file cannot be read at the moment")
	// ErrNotSafe is returned for a new file that would not survive the loss of this node. Try again later.
	ErrNotSafe = errors.New("the file cannot be stored safely at the moment")
	// ErrTooLarge is returned for a file over its limit. Nothing was stored.
	ErrTooLarge = errors.New("larger than allowed")
	// ErrDiskLow is returned if there is too little free disk space. Nothing was stored. It may succeed later.
	ErrDiskLow = errors.New("too little free disk space")
	// ErrDiskSmall is returned for files that would not fit even if the disk were empty. Nothing was stored.
	ErrDiskSmall = errors.New("the coordinator's disk is too small")
	// ErrCorrupt is returned for a stored file whose content does not match its SHA-256 any more.
	ErrCorrupt = errors.New("the stored file is damaged; only the operator can restore it")
)

const (
	tinyFile       = 32 << 10  // bytes that may stay in memory while a client reads slowly
	copyBuffer     = 256 << 10 // bytes that are copied between two checks of the context
	writebackEvery = 16 << 20  // bytes after which the system is asked to write them to the disk
)

// File identifies a stored file.
type File struct {
	SHA256 string // 64 lower-case hexadecimal digits
	Size   int64  // bytes
}

// Config is the configuration of a Store.
type Config struct {
	Dir         string           // created if missing; required
	SpaceLimits SpaceLimits      // limits for free disk space
	WallClock   func() time.Time // clock for the times of files; default: time.Now
	Logger      *slog.Logger     // required
	Damaged     func(sum string) // called for a file that is found damaged; may be nil
}

// Store is a directory of files. Its methods can be called concurrently.
type Store struct {
	dir     string
	limits  SpaceLimits
	account *room.Account
	log     *slog.Logger
	clock   func() time.Time

	// removing is locked while a file is removed, and read-locked while one is moved in. So a file that is stored again
	// is not removed as an old one.
	removing sync.RWMutex

	folders     map[string]*folder // by the first two digits
	verifying   singleflight.Group // several requests for a file wait for the same check
	knownDamage sync.Map           // by SHA-256
	damaged     func(sum string)
	justChecked Marks
	holds       holds

	// buffers are for copying and hashing. Most stored files are small logs, for which a new buffer takes longer than
	// copying.
	buffers sync.Pool
}

// Open opens the store in cfg.Dir, and creates it if necessary. It removes files whose writing was interrupted.
func Open(cfg Config) (*Store, error) {
	if cfg.Dir == "" || cfg.Logger == nil {
		return nil, errors.New("content store: Dir and Logger are required")
	}
	if cfg.WallClock == nil {
		cfg.WallClock = time.Now
	}
	s := &Store{
		dir: cfg.Dir, log: cfg.Logger, clock: cfg.WallClock, folders: map[string]*folder{}, damaged: cfg.Damaged,
	}
	s.limits = cfg.SpaceLimits.withDefaults()
	s.account = room.New(s.measure)
	s.buffers.New = func() any { return new([copyBuffer]byte) }

	if err := os.RemoveAll(s.tmpDir()); err != nil {
		return nil, fmt.Errorf("empty the file store's directory tmp: %w", err)
	}
	for _, d := range []string{s.dir, s.tmpDir(), filepath.Join(s.dir, "sha256")} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, fmt.Errorf("create the file store: %w", err)
		}
	}
	for i := range 256 {
		digits := fmt.Sprintf("%02x", i)
		s.folders[digits] = &folder{path: filepath.Join(s.dir, "sha256", digits)}
		err := os.Mkdir(s.folders[digits].path, 0o700)
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, fmt.Errorf("create the file store: %w", err)
		}
	}

	for _, d := range []string{filepath.Join(s.dir, "sha256"), s.dir} {
		if err := atomicfile.SyncDir(d); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *Store) tmpDir() string                  { return filepath.Join(s.dir, "tmp") }
func (s *Store) pathOf(sum string) string        { return filepath.Join(s.folder(sum).path, sum) }
func (s *Store) folder(sum string) *folder       { return s.folders[sum[:2]] }
func (s *Store) checksumsPath(sum string) string { return filepath.Join(s.dir, "checksums", sum) }

// Put stores the bytes of r, at most limit, and returns when they are durable. It fails with ErrTooLarge, like
// Room.Use, or with the error of ctx or r. Then nothing is stored.
func (s *Store) Put(ctx context.Context, r io.Reader, limit int64) (File, error) {
	stored, err := s.PutOneOfMany(ctx, r, limit)
	if err != nil {
		return File{}, err
	}
	return stored, s.folder(stored.SHA256).sync()
}

// PutOneOfMany is Put, but the file is durable only after SyncFolders.
func (s *Store) PutOneOfMany(ctx context.Context, r io.Reader, limit int64) (File, error) {
	// Many files are empty, for example the standard error of most jobs. They need no new file.
	start := bufio.NewReaderSize(r, 512)
	if _, err := start.Peek(1); errors.Is(err, io.EOF) && s.Renew(ctx, emptySHA256) == nil {
		return File{SHA256: emptySHA256}, nil
	}

	f, h, err := s.writeTemporary(ctx, start, limit)
	if err == nil {
		err = s.moveInSynced(f, h)
	}
	if err != nil {
		return File{}, err
	}
	return h.File(), nil
}

// TempDir returns a folder for files that a request needs for a short time. It fails with ErrDiskLow.
func (s *Store) TempDir() (string, error) { return s.tmpDir(), s.CheckRoom(1) }

// writeTemporary returns an open file with the bytes of r.
func (s *Store) writeTemporary(ctx context.Context, r io.Reader, limit int64) (*os.File, *Hasher, error) {
	if _, err := s.account.Disk(); err != nil { // the folder is lost
		return nil, nil, err
	}
	f, err := os.CreateTemp(s.tmpDir(), "put-")
	if err != nil {
		return nil, nil, DiskError("open a temporary file", err)
	}
	written, err := s.copyHashed(ctx, f, r, limit)
	if err != nil {
		discard(f)
		return nil, nil, err
	}
	return f, written, nil
}

// moveInSynced syncs a temporary file, moves it into the store and closes it.
func (s *Store) moveInSynced(f *os.File, h *Hasher) error {
	err := f.Sync()
	if err == nil {
		err = s.MoveIn(f.Name(), h.File().SHA256, h)
	}
	if err != nil {
		discard(f)
		return DiskError("store content", err)
	}
	return f.Close()
}

func discard(f *os.File) {
	f.Close()
	os.Remove(f.Name()) // it fails if the file was moved into the store
}

// emptySHA256 is the SHA-256 of an empty file.
const emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

// Touch sets the time of a stored file to now, so that it does not count as old. The SHA-256 must be valid.
func (s *Store) Touch(sum string) error {
	s.removing.RLock()
	defer s.removing.RUnlock()
	now := s.clock()
	return os.Chtimes(s.pathOf(sum), now, now)
}

// copyHashed copies r to f and hashes it. It regularly checks ctx, the limit and the free disk space.
func (s *Store) copyHashed(ctx context.Context, f *os.File, r io.Reader, limit int64) (*Hasher, error) {
	pooled := s.buffers.Get().(*[copyBuffer]byte)
	defer s.buffers.Put(pooled)

	h, buf := NewHasher(), pooled[:]
	space := s.roomFor(ctx)
	var size, checked int64
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		n, err := r.Read(buf)
		if size += int64(n); size > limit {
			return nil, fmt.Errorf("more than %d bytes: %w", limit, ErrTooLarge)
		}
		if err := space.Use(n); err != nil {
			return nil, err
		}
		if size-checked > writebackEvery {
			StartWriteback(f, checked, size-checked)
			checked = size
		}

		h.Write(buf[:n])
		if _, werr := f.Write(buf[:n]); werr != nil {
			return nil, DiskError("write content", werr)
		}
		if errors.Is(err, io.EOF) {
			return h, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read the bytes to store: %w", err)
		}
	}
}

// MoveIn moves a file into the store. The caller has verified its SHA-256 and synced it, and must call SyncFolders
// afterwards. MoveIn replaces an older copy, so it also repairs a damaged one. It sets the file's time to now, because
// unused files are removed by their age. h has hashed the file, or is nil.
func (s *Store) MoveIn(from, sum string, h *Hasher) error {
	s.removing.RLock()
	defer s.removing.RUnlock()
	now := s.clock()
	if err := os.Chtimes(from, now, now); err != nil {
		return fmt.Errorf("move a file into the store: %w", err)
	}
	if err := s.folder(sum).moveIn(from, sum); err != nil {
		return fmt.Errorf("move a file into the store: %w", err)
	}
	// The file must be writable until now, because an agent may have to upload it again.
	if err := os.Chmod(s.pathOf(sum), 0o400); err != nil {
		return fmt.Errorf("move a file into the store: %w", err)
	}
	s.knownDamage.Delete(sum)
	if h != nil {
		s.saveChecksums(h)
		s.markChecked(h.File())
	}
	return nil
}

// Open opens a stored file for reading. The caller closes it. If the file is damaged, Open or a read fails with
// ErrCorrupt; no damaged byte is returned.
func (s *Store) Open(sum string) (*Reader, error) {
	file, err := s.Stat(sum)
	if err != nil {
		return nil, err
	}
	f, err := s.open(sum)
	if err != nil {
		return nil, err
	}
	damaged := func() { s.markDamaged(sum, f) }
	if file.Size <= tinyFile {
		return ReadSmall(f, file, damaged)
	}
	if file.Size <= SmallFile {
		if _, err := s.compare(context.Background(), sum, f); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		return NewReader(f, file.Size), nil
	}
	checksums, err := s.Checksums(file)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return NewBlockReader(f, file, checksums, damaged), nil
}

// open is Open without the check.
func (s *Store) open(sum string) (*os.File, error) {
	if !ids.ValidSHA256(sum) {
		return nil, fmt.Errorf("%q: %w", sum, ErrNotFound)
	}
	f, err := os.Open(s.pathOf(sum))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", sum, ErrNotFound)
	}
	if isDiskError(err) {
		s.markUnopenable(sum)
	}
	if err != nil {
		return nil, readError(sum, err)
	}
	return f, nil
}

// Stat returns the size of a stored file. It fails with ErrCorrupt if the file is known to be damaged.
func (s *Store) Stat(sum string) (File, error) {
	if !ids.ValidSHA256(sum) {
		return File{}, fmt.Errorf("%q: %w", sum, ErrNotFound)
	}
	if _, damaged := s.knownDamage.Load(sum); damaged {
		return File{}, fmt.Errorf("%s: %w", sum, ErrCorrupt)
	}
	info, err := os.Stat(s.pathOf(sum))
	if errors.Is(err, fs.ErrNotExist) {
		return File{}, fmt.Errorf("%s: %w", sum, ErrNotFound)
	}
	if err != nil {
		return File{}, fmt.Errorf("read the size of a stored file: %w", err)
	}
	return File{SHA256: sum, Size: info.Size()}, nil
}

// RemoveUnused removes a stored file, unless it is held, or was stored (or stored again) at the time since or later.
// With the zero time, its age does not matter. It reports whether the file does not exist any more. Readers that have
// the file open can continue.
func (s *Store) RemoveUnused(ctx context.Context, sum string, since time.Time) (bool, error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	if !ids.ValidSHA256(sum) {
		return true, nil
	}

	s.removing.Lock()
	defer s.removing.Unlock()
	info, err := os.Stat(s.pathOf(sum))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("read the size of a stored file: %w", err)
	}
	if s.holds.has(sum) || !since.IsZero() && !info.ModTime().Before(since) {
		return false, nil
	}

	os.Remove(s.checksumsPath(sum)) // only large files have them
	if err := os.Remove(s.pathOf(sum)); err != nil {
		return false, fmt.Errorf("remove a stored file: %w", err)
	}
	s.knownDamage.Delete(sum)
	return true, atomicfile.SyncDir(s.folder(sum).path)
}

// Walk calls fn for each stored file, with the time when it was last stored, in the order of the SHA-256. It stops at
// the first error of fn, but continues after a folder that cannot be listed. It may leave out files that are stored or
// removed meanwhile.
func (s *Store) Walk(fn func(File, time.Time) error) error {
	var failure error
	for i := range 256 {
		entries, err := os.ReadDir(filepath.Join(s.dir, "sha256", fmt.Sprintf("%02x", i)))
		if err != nil {
			failure = fmt.Errorf("list the stored files: %w", err)
		}
		for _, e := range entries {
			info, err := e.Info()
			if err != nil || !ids.ValidSHA256(e.Name()) {
				continue // it was removed meanwhile, or is no file of the store
			}
			if err := fn(File{SHA256: e.Name(), Size: info.Size()}, info.ModTime()); err != nil {
				return err
			}
		}
	}
	return failure
}

// compare reads an open file. It fails with ErrCorrupt if the content has changed, and remembers that.
func (s *Store) compare(ctx context.Context, sum string, f *os.File) (_ *Hasher, err error) {
	defer func() {
		if errors.Is(err, ErrCorrupt) {
			s.markDamaged(sum, f)
		}
	}()

	pooled := s.buffers.Get().(*[copyBuffer]byte)
	defer s.buffers.Put(pooled)
	h, buf := NewHasher(), pooled[:]
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		n, err := f.Read(buf)
		h.Write(buf[:n])
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, readError(sum, err)
		}
	}

	if got := h.File().SHA256; got != sum {
		return nil, fmt.Errorf("the stored file should have the SHA-256 %s, but has %s: %w", sum, got, ErrCorrupt)
	}
	return h, nil
}

// DiskError wraps an error of a write. It adds ErrDiskLow if the disk or the quota is full.
func DiskError(doing string, err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%s: %w: %w", doing, ErrDiskLow, err)
	}
	return fmt.Errorf("%s: %w", doing, err)
}
