package staging

import (
	"bufio"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// The agent asks for files without a Content-Encoding, but object stores send what was stored.

// coding is a Content-Encoding that can be removed.
type coding struct {
	open func(*bufio.Reader) (io.ReadCloser, error)
	// A file with one of these endings or media types is itself in this format, and begins with magic.
	endings, types []string
	magic          string
}

var codings = map[string]coding{
	"gzip": {
		open:    func(r *bufio.Reader) (io.ReadCloser, error) { return gzip.NewReader(r) },
		endings: []string{".gz", ".tgz", ".gzip", ".svgz"},
		types:   []string{"application/gzip", "application/x-gzip"},
		magic:   "\x1f\x8b",
	},
	"zstd":    {openZstd, []string{".zst", ".tzst"}, []string{"application/zstd"}, "\x28\xb5\x2f\xfd"},
	"deflate": {open: openDeflate},
}

// maxZstdWindow limits the memory for one download, in bytes. It is the limit for HTTP (RFC 9659).
const maxZstdWindow = 8 << 20

func openZstd(r *bufio.Reader) (io.ReadCloser, error) {
	d, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow))
	if err != nil {
		return nil, err
	}
	return d.IOReadCloser(), nil
}

// openDeflate also reads data without the header of zlib, as browsers do.
func openDeflate(r *bufio.Reader) (io.ReadCloser, error) {
	if h, _ := r.Peek(2); len(h) == 2 && h[0]&0x0f == 8 && (int(h[0])<<8|int(h[1]))%31 == 0 {
		return zlib.NewReader(r)
	}
	return flate.NewReader(r), nil
}

// maxEncodings limits the encodings of one file, because each needs memory.
const maxEncodings = 3

// encodingsOf returns the encodings of a response, in the order in which they were applied. Like a browser, it ignores
// words that are no compression, such as "UTF-8".
func encodingsOf(h http.Header) (all []string, err error) {
	for name := range strings.SplitSeq(strings.ToLower(strings.Join(h.Values("Content-Encoding"), ",")), ",") {
		name = strings.TrimPrefix(strings.TrimSpace(name), "x-")
		_, isKnown := codings[name]
		switch {
		case name == "br", name == "compress", isKnown && len(all) == maxEncodings:
			return nil, fmt.Errorf("%w: the server sends it with the Content-Encoding %.50q; supported: gzip, deflate, zstd",
				ErrNoFile, h.Get("Content-Encoding"))
		case isKnown:
			all = append(all, name)
		}
	}
	return all, nil
}

// decode calls read with the content of a file without its encodings.
func decode(r io.Reader, encodings []string, read func(io.Reader) error) error {
	for _, name := range slices.Backward(encodings) {
		plain, err := codings[name].open(bufio.NewReader(r))
		if err != nil {
			return decodingError(name, err)
		}
		defer plain.Close()
		r = decodingReader{plain, name}
	}
	return read(r)
}

// decodingReader marks the errors of damaged data.
type decodingReader struct {
	r        io.Reader
	encoding string
}

func (d decodingReader) Read(b []byte) (int, error) {
	n, err := d.r.Read(b)
	if err != nil && err != io.EOF {
		err = decodingError(d.encoding, err)
	}
	return n, err
}

func decodingError(encoding string, err error) error {
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return diskError(err)
	}
	return fmt.Errorf("%w: its Content-Encoding says %s, but the data is not valid in that encoding: %v", ErrNoFile, encoding, err)
}

// encodingsToRemove returns the encodings of a file without the one that is the file's own format. Servers label
// "a.fits.gz" with the encoding gzip both if they send it as it is, and if they compress it again.
func encodingsToRemove(r io.Reader, encodings []string, name, mediaType string) []string {
	if len(encodings) == 0 {
		return nil
	}
	first := codings[encodings[0]]
	if !slices.Contains(first.endings, strings.ToLower(path.Ext(name))) && !slices.Contains(first.types, mediaType) {
		return encodings
	}
	start := make([]byte, len(first.magic))
	err := decode(r, encodings, func(plain io.Reader) error {
		_, err := io.ReadFull(plain, start)
		return err
	})
	if err == nil && bytes.Equal(start, []byte(first.magic)) {
		return encodings
	}
	return encodings[1:]
}
