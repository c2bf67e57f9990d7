// Package usertext reads text as people save and type it: with a byte-order mark, in the encodings of Windows, and
// with the typographic characters of papers. It also shortens text at whole letters. What the text means is up to
// the readers of TOML, tables and values.
package usertext

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader returns the text of r in UTF-8, without its byte-order mark. A mark chooses UTF-8 or UTF-16. Without one,
// bytes that are not UTF-8 are read as Windows-1252, which includes ISO-8859-1. Line ends stay.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, newDecoder())
}

// Decode returns data in UTF-8, as NewReader does.
func Decode(data []byte) string {
	text, _, _ := transform.Bytes(newDecoder(), data) // the decoders replace what they cannot read
	return string(text)
}

func newDecoder() transform.Transformer {
	return transform.Chain(unicode.BOMOverride(transform.Nop), windowsFallback{})
}

// Mark returns the encoding that the byte-order mark at the start of data names: "UTF-8", "UTF-16", or "" without one.
func Mark(data []byte) string {
	switch {
	case bytes.HasPrefix(data, []byte("\xef\xbb\xbf")):
		return "UTF-8"
	case bytes.HasPrefix(data, []byte("\xff\xfe")), bytes.HasPrefix(data, []byte("\xfe\xff")):
		return "UTF-16"
	}
	return ""
}

// TrimMark returns UTF-8 text without its byte-order mark.
func TrimMark(data []byte) []byte { return bytes.TrimPrefix(data, []byte("\xef\xbb\xbf")) }

// Secret returns a password or key from a file. Without a byte-order mark, it keeps bytes that are not UTF-8.
func Secret(data []byte) string {
	if Mark(data) == "" {
		return string(data)
	}
	return Decode(data)
}

// windowsFallback passes UTF-8 on, and converts all other bytes from Windows-1252.
type windowsFallback struct{ transform.NopResetter }

// Transform implements transform.Transformer.
func (windowsFallback) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	for read < len(src) {
		r, size := utf8.DecodeRune(src[read:])
		if r == utf8.RuneError && size == 1 {
			if !atEOF && !utf8.FullRune(src[read:]) {
				return written, read, transform.ErrShortSrc
			}
			r = charmap.Windows1252.DecodeByte(src[read])
		}
		if written+utf8.RuneLen(r) > len(dst) {
			return written, read, transform.ErrShortDst
		}
		written += utf8.EncodeRune(dst[written:], r)
		read += size
	}
	return written, read, nil
}

var xmlEncodings = []string{
	"utf8", "utf-16", "utf-16le", "utf-16be", "us-ascii", "ascii", "iso-8859-1", "iso8859-1", "latin1", "latin-1",
	"windows-1252", "cp1252",
}

// XMLCharset is the CharsetReader of an xml.Decoder that reads from NewReader. It accepts the encodings that NewReader
// has converted already.
func XMLCharset(name string, in io.Reader) (io.Reader, error) {
	if !slices.Contains(xmlEncodings, strings.ToLower(name)) {
		return nil, fmt.Errorf("the encoding %.80q is not supported; save the file as UTF-8", name)
	}
	return in, nil
}

// NewXMLDecoder returns a decoder for an XML file in any encoding that NewReader reads.
func NewXMLDecoder(r io.Reader) *xml.Decoder {
	d := xml.NewDecoder(NewReader(r))
	d.CharsetReader = XMLCharset
	return d
}
