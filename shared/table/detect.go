package table

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"strings"

	"consort/shared/fits"
	"consort/shared/usertext"
)

// Format is the kind of a file.
type Format uint8

// Formats. Any text is Text: it can be read as a table, if need be with one column.
const (
	Unknown Format = iota
	Text
	ECSV
	VOTable
	FITS

	Ruled   // rules, bars or a description give the places of the columns
	Aligned // only blanks give them; only from NewFixedReader
)

// SniffBytes is the length of the beginning of a file that Detect needs. VOTables may begin with a long comment.
const SniffBytes = 16 << 10

// Detect returns the format of a file that begins with head.
func Detect(head []byte) Format {
	if bytes.HasPrefix(head, []byte(fits.FileStart)) {
		return FITS
	}
	switch text := usertext.Decode(head); {
	case RootElement(text) == "VOTABLE":
		return VOTable
	case !IsText(text):
		return Unknown
	case strings.HasPrefix(text, ecsvStart):
		return ECSV
	}
	return Text
}

// IsMarkup reports whether a file begins as XML, SVG or HTML. Not every "<" counts: a column can have the name <z>.
func IsMarkup(head []byte) bool {
	text := usertext.Decode(head)
	root := strings.ToLower(RootElement(text))
	return root == "svg" || root == "html" || strings.HasPrefix(text, "<?xml")
}

// IsText reports whether text has none of the control characters of binary files. Those with which logs set colours and
// redraw lines are allowed.
func IsText(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool {
		return r < ' ' && !strings.ContainsRune("\t\n\r\f\b\a\x1a\x1b", r)
	})
}

// RootElement returns the local name of the root element of an XML document that begins with head, or "".
func RootElement(head string) string {
	for {
		head = strings.TrimLeft(head, " \t\r\n")
		end := ">"
		tag, _, _ := strings.Cut(head, end)
		switch {
		case !strings.HasPrefix(head, "<"):
			return ""
		case strings.HasPrefix(head, "<!--"):
			end = "-->"
		case strings.HasPrefix(head, "<!DOCTYPE") && strings.Contains(tag, "["):
			end = "]>"
		case strings.HasPrefix(head, "<?"), strings.HasPrefix(head, "<!"):
		default:
			name := tag[1:]
			if i := strings.IndexAny(name, " \t\r\n/"); i >= 0 {
				name = name[:i]
			}
			return name[strings.IndexByte(name, ':')+1:]
		}
		_, head, _ = strings.Cut(head, end)
	}
}

// GzipStart begins each file that gzip has compressed.
const GzipStart = "\x1f\x8b\x08"

// Unpack returns the content of a file that gzip has compressed, and other files as they are.
func Unpack(in *bufio.Reader) (*bufio.Reader, error) {
	if start, err := in.Peek(len(GzipStart)); err != nil && err != io.EOF {
		return nil, err
	} else if string(start) != GzipStart {
		return in, nil
	}
	unpacked, err := gzip.NewReader(in)
	if err != nil {
		return nil, fmt.Errorf("unpack: %w", err)
	}
	return bufio.NewReaderSize(unpacked, in.Size()), nil
}

// NamesCSV reports whether the name or the content type of a file says CSV or TSV.
func NamesCSV(name, contentType string) bool {
	name = strings.TrimSuffix(strings.ToLower(name), ".gz")
	return strings.HasSuffix(name, ".csv") || strings.HasSuffix(name, ".tsv") ||
		strings.HasPrefix(contentType, "text/csv") || strings.HasPrefix(contentType, "text/tab-separated-values")
}
