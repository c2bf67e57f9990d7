package table

import (
	"bufio"
	"fmt"
	"io"

	"consort/shared/fits"
)

const (
	maxFITSHeader = 4 << 20

	// maxBuffered is the size of the largest table with arrays of variable length. Their values are after the last row,
	// so the whole table is kept in memory.
	maxBuffered = 64 << 20
)

// fitsFile finds the tables of a FITS file.
type fitsFile struct {
	in    *bufio.Reader
	hdu   int
	size  int64 // of the data of this HDU
	data  *forwardReader
	table *fitsTable

	needHeader, needBuffer, needRow func(int) error // count memory

	skipped []string
}

func (f *fitsFile) notes() []string { return f.skipped }

func (f *fitsFile) next() ([]string, int64, error) {
	f.data.release(f.table.row * f.table.width)
	return f.table.next()
}

func (f *fitsFile) nextTable(r *Reader) error {
	for {
		h, err := f.nextHDU()
		if err == nil && h.IsTable() {
			f.table = &fitsTable{header: h, data: f.data, need: f.needRow}
			if err = f.table.describe(r); err == nil {
				return nil
			}
		}
		if err == io.EOF {
			return err
		} else if err != nil {
			return fmt.Errorf("HDU %d: %w", f.hdu, err)
		}
		if f.size > 0 && h.Text("VOTMETA") != "T" && len(f.skipped) < maxTitles {
			f.skipped = append(f.skipped, fmt.Sprintf("HDU %d is skipped: it is not a table", f.hdu))
		}
	}
}

func (f *fitsFile) nextHDU() (*fits.Header, error) {
	if f.data != nil {
		if _, err := io.CopyN(io.Discard, f.in, f.data.in.N); err != nil {
			return nil, fits.Short(err)
		}
		f.data.in.N = 0
		if err := fits.SkipPadding(f.in, f.size); err != nil {
			return nil, err
		}
		if start, err := f.in.Peek(len(fits.ExtensionStart)); err != nil {
			return nil, err
		} else if string(start) != fits.ExtensionStart {
			return nil, io.EOF // the standard once allowed other data after the last HDU
		}
	}

	f.hdu++
	h, err := ReadFITSHeader(f.in, maxFITSHeader, f.needHeader)
	if err != nil {
		return nil, err
	}
	f.size, err = h.DataSize()
	f.data = &forwardReader{in: io.LimitedReader{R: f.in, N: f.size}, need: f.needBuffer}
	return h, err
}

// ReadFITSHeader is fits.ReadHeader, but calls need with the memory of the cards so far.
func ReadFITSHeader(in io.Reader, limit int64, need func(bytes int) error) (*fits.Header, error) {
	return fits.ReadHeader(&headerReader{in: in, need: need}, limit)
}

type headerReader struct {
	in    io.Reader
	bytes int
	need  func(int) error
}

// Read implements io.Reader.
func (r *headerReader) Read(p []byte) (int, error) {
	r.bytes += len(p)
	if err := r.need(8 * r.bytes); err != nil {
		return 0, err
	}
	return r.in.Read(p)
}

// forwardReader reads a stream at any offset that was not released.
type forwardReader struct {
	in     io.LimitedReader
	start  int64 // offset of buffer
	buffer []byte
	need   func(int) error
}

// release frees the bytes before an offset.
func (r *forwardReader) release(offset int64) {
	n := min(offset-r.start, int64(len(r.buffer)))
	if r.start += n; n == int64(len(r.buffer)) {
		r.buffer = r.buffer[:0]
	} else {
		r.buffer = r.buffer[n:]
	}
}

// ReadAt implements io.ReaderAt.
func (r *forwardReader) ReadAt(p []byte, offset int64) (int, error) {
	end := offset + int64(len(p)) - r.start
	switch {
	case offset < r.start:
		return 0, fits.ErrSize
	case end > maxBuffered:
		return 0, fmt.Errorf("%w: a table with variable-length arrays can have at most %d bytes", ErrUnsupported, maxBuffered)
	}
	for have := len(r.buffer); int64(have) < end; have = len(r.buffer) {
		n := min(int(end)-have, 1<<20) // the file may end long before
		if have+n > cap(r.buffer) {
			size := min(max(2*have, have+n), maxBuffered)
			if err := r.need(size + have); err != nil {
				return 0, err
			}
			r.buffer = append(make([]byte, 0, size), r.buffer...)
		}
		got, err := io.ReadFull(&r.in, r.buffer[have:have+n])
		if r.buffer = r.buffer[:have+got]; err != nil {
			return 0, err
		}
	}
	return copy(p, r.buffer[offset-r.start:]), nil
}
