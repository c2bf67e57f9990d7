package preview

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"strings"

	"consort/shared/fits"
	"consort/shared/table"
)

const (
	maxKept     = 4 << 20  // bytes of the content of a compressed file that are kept in memory
	maxUnpacked = 32 << 20 // bytes that a preview unpacks, to find further HDUs

	// unknownSize is the size of a content that was not unpacked to its end.
	unknownSize = fits.MaxSize
)

// unpacked returns the content of a file that gzip has compressed, and other files as they are. It will unpack at most
// limit bytes.
func (in *input) unpacked(limit int64) (*input, error) {
	if start, err := in.head(int64(len(table.GzipStart))); err != nil || string(start) != table.GzipStart {
		return in, err
	}
	f := File{Name: strings.TrimSuffix(in.file.Name, ".gz"), ContentType: in.file.ContentType}
	readLimit := in.left
	in.left += limit

	const maxRatio = 1032 // of gzip
	if err := in.hold.Add(2 * int(min(maxRatio*in.file.Size, maxKept))); err != nil {
		return nil, err
	}
	u := &unpacker{ctx: in.ctx, packed: in, left: limit}
	if err := u.restart(); err != nil {
		return nil, fmt.Errorf("unpack: %w", err)
	}
	var err error
	if u.kept, err = io.ReadAll(io.LimitReader(u, maxKept)); err != nil {
		return nil, fmt.Errorf("unpack: %w", err)
	}
	f.ReaderAt, f.Size = u, unknownSize
	if len(u.kept) < maxKept {
		f.ReaderAt, f.Size = bytes.NewReader(u.kept), int64(len(u.kept))
	}
	return newHeldInput(in.ctx, in.hold, f, readLimit), nil
}

// unpacker reads the content of a compressed file at any offset. To go back, it unpacks again from the start.
type unpacker struct {
	ctx    context.Context
	packed *input
	kept   []byte // the beginning of the content
	left   int64  // bytes that may still be unpacked

	stream *gzip.Reader
	at     int64 // the offset of stream
}

func (u *unpacker) restart() (err error) {
	u.at = 0
	u.stream, err = gzip.NewReader(io.NewSectionReader(u.packed, 0, u.packed.file.Size))
	return err
}

// Read implements io.Reader.
func (u *unpacker) Read(p []byte) (int, error) {
	if err := u.ctx.Err(); err != nil {
		return 0, err
	}
	if u.left <= 0 || u.stream == nil {
		return 0, errLimit
	}
	n, err := u.stream.Read(p)
	u.at, u.left = u.at+int64(n), u.left-int64(n)
	return n, err
}

// ReadAt implements io.ReaderAt.
func (u *unpacker) ReadAt(p []byte, offset int64) (int, error) {
	kept := copy(p, u.kept[min(offset, int64(len(u.kept))):])
	if kept == len(p) {
		return kept, nil
	}
	offset += int64(kept)
	if offset < u.at {
		if err := u.restart(); err != nil {
			return kept, err
		}
	}
	if offset-u.at > u.left {
		return kept, errLimit
	}
	if _, err := io.CopyN(io.Discard, u, offset-u.at); err != nil {
		return kept, err
	}
	n, err := io.ReadFull(u, p[kept:])
	if err == io.ErrUnexpectedEOF {
		err = io.EOF
	}
	return kept + n, err
}
