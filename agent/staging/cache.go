package staging

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"consort/agent/disk"
	"consort/agent/jobfile"
	"consort/shared/filestamp"
	"consort/shared/ids"
)

var (
	// ErrNotCached means that the cache does not have a file. Get fetches it.
	ErrNotCached = errors.New("not in the input cache")
	// ErrMismatch means that a fetched file does not have the expected size or SHA-256. It was deleted.
	ErrMismatch = errors.New("the fetched file does not have the expected size and checksum")
	// ErrDisk means that a download failed because of the cache's disk.
	ErrDisk = errors.New("cannot write to the input cache")
)

// CacheConfig configures a Cache.
type CacheConfig struct {
	Dir      string       // created if missing; required; used by one process at a time
	MaxBytes int64        // of all files; the least recently used are deleted above it; 0: 20 GiB
	MinFree  int64        // bytes that the agent needs free on the disk
	KeepsAll bool         // no file is ever evicted, because none can be fetched again
	Logger   *slog.Logger // required
}

// Cache stores a site's inputs by their SHA-256, so that jobs with the same inputs fetch them once. Its methods can
// be called concurrently.
//
// Jobs get copies of the cached files. A hard link would let one job change the input of the next, because all jobs
// run as the agent's account. On file systems that share extents (Btrfs, XFS), a copy needs no space.
//
// A file is verified each time it is used, by its hash or its stamp (see CopyTo). So files are not synced: one that a
// power cut has damaged is fetched again.
type Cache struct {
	cfg    CacheConfig
	disk   *disk.Disk
	locks  keyLocks
	asked  keyLocks // see FetchMissing
	stamps stamps
	claims claims

	used   atomic.Pointer[content] // changed under mu; too high if files were replaced or removed since evict counted them
	device atomic.Uint64           // of the file system

	mu       sync.Mutex
	shortage time.Time // of the last quota error
}

// OpenCache opens the cache, or creates it. The next Get completes files that were fetched in part.
func OpenCache(cfg CacheConfig) (*Cache, error) {
	if cfg.Dir == "" || cfg.Logger == nil {
		return nil, errors.New("input cache: Dir and Logger are required")
	}
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, 20<<30)
	c := &Cache{cfg: cfg}
	c.disk = disk.New(c.measure, cfg.MinFree, c)
	if err := c.createDirs(); err != nil {
		return nil, fmt.Errorf("make the input cache: %w", err)
	}

	left, err := fs.Glob(os.DirFS(c.partDir()), unnamedPrefix+"*") // left by a killed process
	for _, name := range left {
		err = errors.Join(err, os.Remove(c.part(name)))
	}
	if err != nil {
		return nil, fmt.Errorf("clean the input cache: %w", err)
	}
	c.used.Store(&content{})
	c.Recount()
	return c, nil
}

// createDirs is repeated after a purge of the scratch disk.
func (c *Cache) createDirs() error {
	return errors.Join(os.MkdirAll(c.fileDir(), 0o700), os.MkdirAll(c.partDir(), 0o700))
}

func (c *Cache) fileDir() string        { return filepath.Join(c.cfg.Dir, "sha256") }
func (c *Cache) partDir() string        { return filepath.Join(c.cfg.Dir, "part") }
func (c *Cache) file(sha string) string { return filepath.Join(c.fileDir(), sha) }
func (c *Cache) part(sha string) string { return filepath.Join(c.partDir(), sha) }

// Fetch writes a file to w, starting at offset.
type Fetch func(ctx context.Context, w io.Writer, offset int64) error

// Get brings the file with this SHA-256 and size in bytes into the cache. If the cache does not have it, Get fetches it
// once for all concurrent callers, and resumes an interrupted fetch. It fails with ErrMismatch, or with the error of
// fetch, of the context or of the disk, which can be a *room.Shortage.
//
// The file can be evicted at any later time.
func (c *Cache) Get(ctx context.Context, sha string, size int64, fetch Fetch) error {
	if !ids.ValidSHA256(sha) || size < 0 {
		return fmt.Errorf("input with SHA-256 %q and size %d: %w", sha, size, ErrMismatch)
	}
	_, unlock, err := c.locks.lock(ctx, sha)
	if err != nil {
		return err
	}
	defer unlock()
	if c.touch(sha, size) {
		return nil
	}

	if err := c.createDirs(); err != nil {
		return err
	}
	resumed, err := c.fetch(ctx, sha, size, fetch)
	if errors.Is(err, ErrMismatch) && resumed { // the first part on disk may be damaged: fetch the whole file once
		_, err = c.fetch(ctx, sha, size, fetch)
	}
	if err != nil {
		return err
	}
	return c.store(c.part(sha), sha, size)
}

// FetchMissing calls fetch with the contents that the cache lacks, so that it can Put many at once. Concurrent callers
// do not fetch the same content.
func (c *Cache) FetchMissing(ctx context.Context, contents []string, fetch func(missing []string) error) error {
	var missing []string
	for _, sha := range slices.Compact(slices.Sorted(slices.Values(contents))) { // one order, so there is no deadlock
		_, unlock, err := c.asked.lock(ctx, sha)
		if err != nil {
			return err
		}
		if c.Has(sha) {
			unlock()
			continue
		}
		defer unlock()
		missing = append(missing, sha)
	}
	return fetch(missing)
}

// Has reports whether the cache has a file at the moment.
func (c *Cache) Has(sha string) bool {
	info, err := os.Lstat(c.file(sha))
	return ids.ValidSHA256(sha) && err == nil && isPlausible(sha, info)
}

// isPlausible is false for the empty files that a power cut leaves, so that many of them are fetched again together.
func isPlausible(sha string, info fs.FileInfo) bool {
	return info.Mode().IsRegular() && (info.Size() > 0 || sha == ids.EmptySHA256)
}

// Fetched returns how many bytes of a file have arrived while Get works on it.
func (c *Cache) Fetched(sha string) int64 {
	if info, err := os.Lstat(c.part(sha)); ids.ValidSHA256(sha) && err == nil {
		return info.Size()
	}
	return 0
}

// redateAfter is the age at which a file that is used gets a new modification time. That changes its stamp, so the file
// is hashed again, which also finds damage by the disk itself.
const redateAfter = time.Hour

// Find returns the size of a cached file, and marks the file as used.
func (c *Cache) Find(sha string) (size int64, found bool) {
	if !ids.ValidSHA256(sha) {
		return 0, false
	}
	info, err := os.Lstat(c.file(sha))
	if err != nil || !isPlausible(sha, info) {
		return 0, false
	}

	if time.Since(info.ModTime()).Abs() > redateAfter {
		return info.Size(), c.redate(sha) == nil
	}
	c.stamps.see(sha, filestamp.OfInfo(info))
	return info.Size(), true
}

func (c *Cache) redate(sha string) error {
	_, unlock, _ := c.locks.lock(context.Background(), sha+"-date") // only the context can fail
	defer unlock()
	before, err := jobfile.Refresh(c.file(sha))
	if err != nil || time.Since(before.ModTime()).Abs() <= redateAfter { // another row has done it
		return err
	}
	wasOwn := c.stamps.see(sha, filestamp.OfInfo(before)).isOwn

	now := time.Now()
	if err := os.Chtimes(c.file(sha), now, now); err != nil {
		return err
	}
	if wasOwn {
		c.noteOwnChange(sha)
	}
	return nil
}

func (c *Cache) noteOwnChange(sha string) {
	if info, err := os.Lstat(c.file(sha)); err == nil {
		c.stamps.setOwn(sha, filestamp.OfInfo(info))
	}
}

// touch is Find for a file whose size is known.
func (c *Cache) touch(sha string, size int64) bool {
	cached, found := c.Find(sha)
	return found && cached == size
}

// store moves a complete file to its place.
func (c *Cache) store(path, sha string, size int64) error {
	if err := os.Rename(path, c.file(sha)); err != nil {
		return fmt.Errorf("keep a fetched input: %w", err)
	}
	c.noteOwnChange(sha)
	c.added(sha, size)
	return nil
}

// Add stores what write writes, and returns its SHA-256 and size. It fails with the error of write or of the disk.
// After an error of write, the size is the least that the file needs.
func (c *Cache) Add(write func(w io.Writer) error) (sha string, size int64, err error) {
	f, err := os.CreateTemp(c.partDir(), unnamedPrefix)
	if err != nil {
		return "", 0, fmt.Errorf("open a fetched input: %w", err)
	}
	defer os.Remove(f.Name()) // has no effect after the rename
	defer f.Close()

	w := c.newGrowing(f)
	defer w.room.Close()
	if err := write(w); err != nil {
		return "", w.n + w.refused, err
	}
	if err := f.Close(); err != nil { // NFS reports a full quota only now
		return "", 0, err
	}
	return w.sha256(), w.n, c.store(f.Name(), w.sha256(), w.n)
}

// unnamedPrefix begins the names of temporary files until their SHA-256 is known.
const unnamedPrefix = "fresh-"

// Put stores a small content.
func (c *Cache) Put(data []byte) error {
	_, _, err := c.Add(func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
	return err
}

// Keep copies a file of this site into the cache, unless it is there. It is stored by the SHA-256 that the copy has.
func (c *Cache) Keep(ctx context.Context, sha string, size int64, r io.Reader) error {
	if c.touch(sha, size) {
		return nil
	}
	_, _, err := c.Add(func(w io.Writer) error {
		_, err := io.CopyN(w, contextReader{ctx, r}, size)
		return err
	})
	return err
}

// smallFile is the size up to which Get may use the agent's reserve. A job needs its definition in order to end.
const smallFile = 1 << 20

// fetch completes the partial file and verifies it. resumed reports whether there was data of an earlier try.
func (c *Cache) fetch(ctx context.Context, sha string, size int64, fetch Fetch) (resumed bool, err error) {
	f, err := os.OpenFile(c.part(sha), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return false, fmt.Errorf("open a fetched input: %w", err)
	}
	defer f.Close()

	w := &verifier{f: f, sum: sha256.New(), size: size}
	if w.n, err = io.Copy(w.sum, contextReader{ctx, f}); err != nil {
		return false, fmt.Errorf("read a fetched input: %w", err)
	}

	resumed = w.n > 0
	if size > smallFile {
		w.room = c.disk.Stream()
		defer w.room.Close()
		if err := w.expect(size); err != nil {
			return resumed, err
		}
	}
	if w.n < size || (w.n == 0 && size == 0) {
		if err := fetch(ctx, w, w.n); err != nil {
			if errors.Is(err, ErrMismatch) {
				os.Remove(f.Name())
			}
			c.added(sha, w.n)
			return resumed, err
		}
	}

	if got := w.sha256(); w.n != size || got != sha {
		os.Remove(f.Name())
		return resumed, fmt.Errorf("got %d bytes with SHA-256 %s, but expected %d bytes with SHA-256 %s: %w",
			w.n, got, size, sha, ErrMismatch)
	}

	return resumed, f.Close()
}

// verifier writes and hashes a file, and refuses data beyond the expected size.
type verifier struct {
	f    *os.File
	sum  hash.Hash
	n    int64
	size int64
	room *disk.Stream // nil: it reserves none

	refused int64 // bytes of the write that got no room
}

// newGrowing returns a verifier for a file whose size is not known. The caller closes its room.
func (c *Cache) newGrowing(f *os.File) *verifier {
	return &verifier{f: f, sum: sha256.New(), size: math.MaxInt64, room: c.disk.Stream()}
}

// expect reserves the room for the rest of a file of this size.
func (v *verifier) expect(size int64) error { return v.roomError(v.room.Expect(max(0, size-v.n))) }

// roomError makes a shortage look like the other errors of the cache's disk.
func (v *verifier) roomError(err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: "reserve room for", Path: v.f.Name(), Err: err}
}

func (v *verifier) Write(b []byte) (int, error) {
	if int64(len(b)) > v.size-v.n {
		return 0, fmt.Errorf("more than %d bytes: %w", v.size, ErrMismatch)
	}
	if v.room != nil {
		if err := v.room.Use(int64(len(b))); err != nil {
			v.refused = int64(len(b))
			return 0, v.roomError(err)
		}
	}
	n, err := v.f.Write(b)
	v.sum.Write(b[:n])
	v.n += int64(n)
	return n, err
}

func (v *verifier) sha256() string { return hex.EncodeToString(v.sum.Sum(nil)) }

// Use opens a cached file and calls read, which must check it with CopyVerified. It fails with ErrNotCached if the file
// was evicted meanwhile, or if it is damaged. A damaged file is deleted.
func (c *Cache) Use(sha string, read func(*os.File) error) error {
	if !ids.ValidSHA256(sha) {
		return fmt.Errorf("%q: %w", sha, ErrNotCached)
	}
	f, err := os.OpenFile(c.file(sha), os.O_RDONLY|syscall.O_NONBLOCK, 0) // an open file can be read after its eviction
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", sha, ErrNotCached)
	}
	if err != nil {
		return fmt.Errorf("open a cached input: %w", err)
	}
	defer f.Close()

	if err := read(f); !errors.Is(err, ErrMismatch) {
		return err
	}
	if err := os.RemoveAll(f.Name()); err != nil {
		return fmt.Errorf("delete a damaged input: %w", err)
	}
	return fmt.Errorf("%s was damaged: %w", sha, ErrNotCached)
}

// contextReader reads until a context ends.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (r contextReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.r.Read(b)
}
