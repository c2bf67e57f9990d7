package content

import (
	"context"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/shared/atomicfile"
)

// checkpointEvery is how much time of a transfer a crash can cost.
const checkpointEvery = 5 * time.Second

// Partial is a file that arrives in pieces, and survives a restart. Only one call may change it at a time. Its folder
// has these files:
//
//	data        the bytes; those after the checkpoint do not count
//	blocks      the CRCs of the full blocks, so that they need no memory
//	checkpoint  how many bytes are durable, and the state of the Hasher after them
type Partial struct {
	store *Store
	dir   string
	size  int64
}

type checkpoint struct {
	Offset int64  `json:"offset"`
	SHA256 []byte `json:"sha256"`
	Rest   uint32 `json:"rest"`
}

func (s *Store) partialDir() string { return filepath.Join(s.dir, "partial") }

// Partial returns the file with a name and a final size. It is empty until something is appended.
func (s *Store) Partial(name string, size int64) *Partial {
	return &Partial{store: s, dir: filepath.Join(s.partialDir(), name), size: size}
}

// Partials returns the names of those that are on the disk.
func (s *Store) Partials() (names []string, err error) {
	entries, err := os.ReadDir(s.partialDir())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (p *Partial) path(name string) string { return filepath.Join(p.dir, name) }

func fullBlockBytes(offset int64) int64 { return offset / blockSize * crc32.Size }

// load returns the Hasher at the checkpoint, without its blocks. If a file is lost or damaged, all bytes count as lost.
func (p *Partial) load() (*Hasher, error) {
	text, err := os.ReadFile(p.path("checkpoint"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the checkpoint of an upload: %w", err)
	}
	var saved checkpoint
	h := NewHasher()
	if json.Unmarshal(text, &saved) != nil || saved.Offset < 0 || saved.Offset > p.size ||
		h.sha256.(encoding.BinaryUnmarshaler).UnmarshalBinary(saved.SHA256) != nil {
		return NewHasher(), nil
	}
	h.size, h.rest = saved.Offset, saved.Rest

	if p.has("data", h.size) && p.has("blocks", fullBlockBytes(h.size)) {
		return h, nil
	}
	if _, err := p.store.Stat(h.File().SHA256); err == nil && h.size == p.size && !p.has("data", 0) { // MoveIn took it
		return h, nil
	}
	return NewHasher(), nil
}

func (p *Partial) has(name string, bytes int64) bool {
	info, err := os.Stat(p.path(name))
	return err == nil && info.Size() >= bytes
}

// Received identifies the bytes that are durable.
func (p *Partial) Received() (File, error) {
	h, err := p.load()
	if err != nil {
		return File{}, err
	}
	return h.File(), nil
}

// Append adds the bytes of r. It keeps what has arrived when r fails. But if accept is not nil, it keeps all or nothing:
// accept is called at the end of r. Append fails like Put, or with the error of accept.
func (p *Partial) Append(ctx context.Context, r io.Reader, accept func() error) error {
	w, err := p.openWriter()
	if err != nil {
		return DiskError("open an upload", err)
	}
	defer w.close()

	err = w.copy(ctx, r, accept == nil)
	if err == nil && accept != nil {
		err = accept()
	}
	if err != nil && (accept != nil || errors.Is(err, ErrTooLarge) || w.isBroken) {
		return err
	}
	return errors.Join(w.save(), err)
}

type partialWriter struct {
	*Partial
	data, blocks *os.File
	hasher       *Hasher
	isBroken     bool // a sync has failed, so a second one would prove nothing
}

func (p *Partial) openWriter() (w *partialWriter, err error) {
	w = &partialWriter{Partial: p}
	if w.hasher, err = p.load(); err != nil {
		return nil, err
	}
	if w.hasher.size == 0 {
		err := errors.Join(p.Remove(), os.MkdirAll(p.dir, 0o700), // an old checkpoint must not describe new bytes
			atomicfile.SyncDir(p.store.partialDir()), atomicfile.SyncDir(p.store.dir))
		if err != nil {
			return nil, err
		}
	}
	if w.data, err = openAt(p.path("data"), w.hasher.size); err != nil {
		return nil, err
	}
	if w.blocks, err = openAt(p.path("blocks"), fullBlockBytes(w.hasher.size)); err != nil {
		return nil, errors.Join(err, w.data.Close())
	}
	return w, nil
}

// openAt opens a file for appending after so many bytes.
func openAt(path string, offset int64) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	if err := f.Truncate(offset); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (w *partialWriter) close() {
	w.data.Close() // what counts is synced
	w.blocks.Close()
}

func (w *partialWriter) copy(ctx context.Context, r io.Reader, savesOften bool) error {
	pooled := w.store.buffers.Get().(*[copyBuffer]byte)
	defer w.store.buffers.Put(pooled)

	h, buf := w.hasher, pooled[:]
	space := w.store.roomFor(ctx)
	for checked, saved := h.size, time.Now(); ctx.Err() == nil; {
		n, readErr := r.Read(buf)
		if h.size+int64(n) > w.size {
			return fmt.Errorf("the client sent more than the %d bytes that it announced for the upload: %w", w.size, ErrTooLarge)
		}
		if err := space.Use(n); err != nil {
			return err
		}
		if _, err := w.data.Write(buf[:n]); err != nil {
			return DiskError("write an upload", err)
		}
		h.Write(buf[:n])
		if readErr == io.EOF {
			return nil
		} else if readErr != nil {
			return readErr
		}

		if h.size-checked > writebackEvery {
			StartWriteback(w.data, checked, h.size-checked)
			checked = h.size
		}
		if savesOften && h.size < w.size && time.Since(saved) > checkpointEvery {
			if err := w.save(); err != nil {
				return err
			}
			saved = time.Now()
		}
	}
	return ctx.Err()
}

// save makes the bytes so far durable.
func (w *partialWriter) save() error {
	h := w.hasher
	_, err := w.blocks.Write(h.blocks)
	h.blocks = h.blocks[:0]
	state, stateErr := h.sha256.(encoding.BinaryMarshaler).MarshalBinary()
	text, textErr := json.Marshal(checkpoint{Offset: h.size, SHA256: state, Rest: h.rest})
	if err = errors.Join(err, stateErr, textErr, w.data.Sync(), w.blocks.Sync()); err == nil {
		err = atomicfile.Write(w.path("checkpoint"), text, 0o600)
	}
	if w.isBroken = err != nil; w.isBroken {
		return DiskError("save an upload", err)
	}
	return nil
}

// MoveIn makes a complete file a durable one of the store. It can be repeated until Remove.
func (p *Partial) MoveIn(ctx context.Context) error {
	if p.size == 0 { // nothing was ever appended
		_, err := p.store.Put(ctx, strings.NewReader(""), 0)
		return err
	}
	h, err := p.load()
	if err != nil {
		return err
	}
	if h.size != p.size {
		return fmt.Errorf("only %d of the upload's %d bytes have arrived: %w", h.size, p.size, ErrNotFound)
	}
	sum := h.File().SHA256
	if p.has("data", 0) {
		if h.blocks, err = os.ReadFile(p.path("blocks")); err != nil {
			return fmt.Errorf("read the checksums of an upload: %w", err)
		}
		if err := p.store.MoveIn(p.path("data"), sum, h); err != nil {
			return err
		}
	}
	return p.store.SyncFolders([]string{sum})
}

// Remove removes the file, unless it was moved into the store, and its checkpoint.
func (p *Partial) Remove() error { return os.RemoveAll(p.dir) }
