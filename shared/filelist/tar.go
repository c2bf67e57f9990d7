package filelist

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/shared/meter"
)

// TarType is the media type of a tar file with the content of an uploaded folder.
const TarType = "application/vnd.consort.folder+tar"

// ErrBadTar is returned for a tar file that is damaged, or has something else than files and folders.
var ErrBadTar = errors.New("not a tar file with only regular files and directories")

const tarBlock = 512

// File is an open file.
type File interface {
	io.ReaderAt
	io.Closer
}

// Tar is a tar file that is made while it is read, from any offset. So a transfer can be repeated without a copy.
type Tar struct {
	entries []Entry
	root    string
	starts  []int64 // of each entry's header, and of the end mark
	open    func(Entry) (File, error)

	mu      sync.Mutex
	current int // the entry of header and file
	header  []byte
	file    File
}

// NewTar returns the tar file of the entries below root, a path with "/" at its end or "". The caller closes it.
func NewTar(entries []Entry, root string, open func(Entry) (File, error)) (*Tar, error) {
	t := &Tar{root: root, open: open, current: -1}
	t.entries, t.starts = make([]Entry, 0, len(entries)), make([]int64, 1, len(entries)+1)
	for _, e := range entries {
		if e.Path == root {
			continue
		}
		header, err := t.headerOf(e)
		if err != nil {
			return nil, err
		}
		end := t.starts[len(t.entries)] + int64(len(header)) + padded(e.Size)
		t.entries, t.starts = append(t.entries, e), append(t.starts, end)
	}
	return t, nil
}

func (t *Tar) headerOf(e Entry) ([]byte, error) {
	h := &tar.Header{Name: strings.TrimPrefix(e.Path, t.root), Size: e.Size, Mode: 0o644, ModTime: time.Unix(1, 0)}
	if IsFolder(e.Path) {
		h.Typeflag, h.Mode = tar.TypeDir, 0o755
	}
	var b bytes.Buffer
	err := tar.NewWriter(&b).WriteHeader(h)
	return b.Bytes(), err
}

// Size returns the bytes of the tar file.
func (t *Tar) Size() int64 { return t.starts[len(t.entries)] + 2*tarBlock }

// ReadAt implements io.ReaderAt.
func (t *Tar) ReadAt(p []byte, offset int64) (n int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n < len(p) && err == nil {
		var more int
		more, err = t.readPiece(p[n:], offset+int64(n))
		n += more
	}
	return n, err
}

// readPiece reads from one header, one file, or the zeros after it.
func (t *Tar) readPiece(p []byte, offset int64) (int, error) {
	zeros := func(end int64) int {
		p = p[:min(int64(len(p)), end-offset)]
		clear(p)
		return len(p)
	}
	i, _ := slices.BinarySearch(t.starts, offset+1)
	switch i--; {
	case offset >= t.Size():
		return 0, io.EOF
	case i == len(t.entries):
		return zeros(t.Size()), nil
	}
	if err := t.moveTo(i); err != nil {
		return 0, err
	}

	e, at := t.entries[i], offset-t.starts[i]
	if at < int64(len(t.header)) {
		return copy(p, t.header[at:]), nil
	}
	if at -= int64(len(t.header)); at >= e.Size {
		return zeros(t.starts[i+1]), nil
	}
	p = p[:min(int64(len(p)), e.Size-at)]
	n, err := t.file.ReadAt(p, at)
	if n == len(p) {
		return n, nil
	}
	if err == io.EOF {
		err = fmt.Errorf("%s became shorter while it was read", e.Path)
	}
	return n, err
}

func (t *Tar) moveTo(i int) (err error) {
	if i == t.current {
		return nil
	}
	if err = t.closeFile(); err == nil {
		t.header, err = t.headerOf(t.entries[i])
	}
	if err != nil {
		return err
	}
	if t.entries[i].Size > 0 {
		file, err := t.open(t.entries[i])
		if err != nil {
			return err
		}
		t.file = file
	}
	t.current = i
	return nil
}

func (t *Tar) closeFile() (err error) {
	if t.file != nil {
		err = t.file.Close()
	}
	t.file, t.current = nil, -1
	return err
}

// Close closes the file that was read last.
func (t *Tar) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.closeFile()
}

// ReadTar returns the list of a tar file as the content of a folder with a name. store gets each file. It must set the
// SHA256 of the entry, at the latest when wait returns, which is called once at the end. The meter of ctx counts the
// list.
func ReadTar(
	ctx context.Context, r io.Reader, name string, store func(*Entry, io.Reader) error, wait func() error,
) (List, error) {
	found, err := readEntries(&counter{Reader: r, meter: meter.From(ctx)}, name, store)
	if err = errors.Join(wait(), err); err != nil {
		return nil, err
	}

	slices.SortFunc(found, func(a, b *Entry) int { return strings.Compare(a.Path, b.Path) })
	entries, keptBelow := []Entry{{Path: name + "/"}}, ""
	for _, e := range slices.Backward(found) { // the content of a folder comes before it
		hasContent := IsFolder(e.Path) && len(keptBelow) > len(e.Path) && strings.HasPrefix(keptBelow, e.Path)
		if !hasContent {
			entries, keptBelow = append(entries, *e), e.Path
		}
	}
	return New(entries)
}

// counter counts the bytes that are read, and the zeros at their end.
type counter struct {
	io.Reader
	n, zeros int64

	meter       *meter.Meter
	inHeader    bool
	headerRead  int
	headerBytes int // that the meter has counted
}

// next returns the next header of an archive that reads from c. A header can have a MiB, and arrive slowly.
func (c *counter) next(archive *tar.Reader) (*tar.Header, error) {
	c.inHeader = true
	h, err := archive.Next()
	c.meter.Release(c.headerBytes)
	c.inHeader, c.headerRead, c.headerBytes = false, 0, 0
	return h, err
}

func (c *counter) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if c.inHeader {
		const usual, growth = 16 << 10, 2
		if c.headerRead += n; c.headerRead > usual {
			if err := c.meter.TakeNow(growth * n); err != nil {
				return 0, err
			}
			c.headerBytes += growth * n
		}
	}
	if data := len(bytes.TrimRight(p[:n], "\x00")); data > 0 {
		c.zeros = int64(-data)
	}
	c.n, c.zeros = c.n+int64(n), c.zeros+int64(n)
	return n, err
}

func padded(size int64) int64 { return (size + tarBlock - 1) / tarBlock * tarBlock }

// entryMemory is the memory in bytes of an entry, without its path.
const entryMemory = 128

func readEntries(r *counter, name string, store func(*Entry, io.Reader) error) (found []*Entry, _ error) {
	for archive, files := tar.NewReader(r), 0; ; {
		start := padded(r.n)
		h, err := r.next(archive)
		if err == io.EOF && min(r.n-start, r.zeros) < 2*tarBlock { // package tar accepts that
			return nil, fmt.Errorf("%w: it is truncated (its end marker is missing)", ErrBadTar)
		}
		if err == io.EOF {
			return found, nil
		}
		if meter.Stopped(err) {
			return nil, err
		}
		if err != nil && !errors.Is(err, tar.ErrInsecurePath) { // CheckPath has the better message
			return nil, fmt.Errorf("%w: %w", ErrBadTar, err)
		}
		inside := strings.TrimSuffix(strings.TrimPrefix(h.Name, "./"), "/")
		if h.Typeflag == tar.TypeXGlobalHeader || h.Typeflag == tar.TypeDir && (inside == "" || inside == ".") {
			continue
		}
		e := &Entry{Path: name + "/" + inside}
		if err := CheckPath(e.Path); err != nil {
			return nil, fmt.Errorf("%.200q: %w", h.Name, err)
		}

		switch {
		case h.Typeflag == tar.TypeDir:
			e.Path += "/"
		case isSparse(h): // a few bytes could fill the disk
			return nil, fmt.Errorf("%w: %.200q is stored as a sparse file; pack it without --sparse", ErrBadTar, h.Name)
		case h.Typeflag == tar.TypeReg:
			e.Size = h.Size
			files++
		default:
			return nil, fmt.Errorf("%w: %.200q is stored as a link or a special file; "+
				"tar --dereference --hard-dereference packs links as files", ErrBadTar, h.Name)
		}
		if found = append(found, e); files > MaxFiles || len(found)-files > MaxFiles {
			return nil, ErrTooMany
		}
		if err := r.meter.Take(entryMemory + len(e.Path)); err != nil {
			return nil, err
		}
		if !IsFolder(e.Path) {
			if err := store(e, archive); err != nil {
				return nil, err
			}
		}
	}
}

func isSparse(h *tar.Header) bool {
	for key := range h.PAXRecords {
		if strings.HasPrefix(key, "GNU.sparse.") {
			return true
		}
	}
	return h.Typeflag == tar.TypeGNUSparse
}
