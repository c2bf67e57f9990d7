package preview

import (
	"cmp"
	"context"
	"errors"
	"io"

	"consort/shared/fits"
	"consort/shared/meter"
)

// errLimit is returned for reading more of a file than a preview may.
var errLimit = errors.New("the preview would have to read too much of the file")

const (
	pageSize = 32 << 10
	maxPages = maxRead / pageSize
)

// input reads a file for one preview, and at most a given number of bytes of it.
type input struct {
	ctx  context.Context
	hold *meter.Hold // all memory of the preview
	file File
	left int64 // bytes that may still be read
	err  error // of the disk, not of the content

	pages     map[int64][]byte // parts of the file by their offset, for small reads
	needPages func(int) error
}

// newInput returns an input whose hold the caller releases.
func newInput(ctx context.Context, f File, limit int64) *input {
	return newHeldInput(ctx, meter.NewHold(ctx), f, limit)
}

func newHeldInput(ctx context.Context, hold *meter.Hold, f File, limit int64) *input {
	return &input{ctx: ctx, hold: hold, file: f, left: limit, pages: map[int64][]byte{}, needPages: hold.Peak()}
}

// failure returns the error of ctx, of its meter or of the disk. All other errors are about the content.
func (in *input) failure() error { return cmp.Or(in.hold.Err(), in.err) }

// ReadAt implements io.ReaderAt. It never reads beyond the file's size.
func (in *input) ReadAt(p []byte, offset int64) (int, error) {
	if err := in.hold.Err(); err != nil {
		return 0, err
	}
	if offset < 0 || offset >= in.file.Size {
		return 0, io.EOF
	}
	wanted := len(p)
	p = p[:min(int64(wanted), in.file.Size-offset)]
	if in.left < int64(len(p)) {
		return 0, errLimit
	}

	n, err := in.file.ReadAt(p, offset)
	in.left -= int64(n)
	if err != nil && err != io.EOF {
		in.err = err
		return n, err
	}
	if n < wanted {
		return n, io.EOF
	}
	return n, nil
}

// cached reads an input in pages, so that many small reads are few for the disk.
type cached struct{ *input }

// ReadAt implements io.ReaderAt.
func (c cached) ReadAt(p []byte, offset int64) (int, error) {
	for n := 0; n < len(p); {
		at := offset + int64(n)
		page, err := c.page(at - at%pageSize)
		if at%pageSize >= int64(len(page)) {
			return n, cmp.Or(err, io.EOF)
		}
		n += copy(p[n:], page[at%pageSize:])
	}
	return len(p), nil
}

func (c cached) page(offset int64) ([]byte, error) {
	if page, ok := c.pages[offset]; ok {
		return page, nil
	}
	if len(c.pages) == maxPages {
		clear(c.pages)
	}
	if err := c.needPages(pageSize * (len(c.pages) + 1)); err != nil {
		return nil, err
	}
	page := make([]byte, pageSize)
	n, err := c.input.ReadAt(page, offset)
	if err == nil || err == io.EOF {
		c.pages[offset] = page[:n]
	}
	return page[:n], err
}

// from returns the file from an offset on, for small reads.
func (in *input) from(offset int64) *io.SectionReader {
	return io.NewSectionReader(cached{in}, offset, fits.MaxSize)
}

// beginning returns the first n bytes of the file. If there are more, they end with errLimit instead of io.EOF.
func (in *input) beginning(n int64) io.Reader {
	if in.file.Size <= n {
		return in.from(0)
	}
	return io.MultiReader(io.LimitReader(in.from(0), n), limitReached{})
}

type limitReached struct{}

// Read implements io.Reader.
func (limitReached) Read([]byte) (int, error) { return 0, errLimit }

// head returns the first bytes of the file, at most n.
func (in *input) head(n int64) ([]byte, error) {
	data := make([]byte, min(n, in.file.Size))
	got, err := in.ReadAt(data, 0)
	if err == io.EOF {
		err = nil
	}
	return data[:got], err
}
