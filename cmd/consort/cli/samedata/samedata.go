// Package samedata compares the data of two files whose bytes may differ: FITS files written at different times,
// VOTables with different formatting, and texts with other line ends, also inside of gzip. It shows whether a repeated
// job had the same results.
//
// Files of other formats, and damaged ones, are the same only if their bytes are.
package samedata

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"strings"

	"consort/shared/table"
)

// Verdict is the result of a comparison.
type Verdict uint8

// Verdicts.
const (
	Different Verdict = iota
	SameData          // the bytes differ, the data are the same
	SameBytes         // the bytes are the same
)

// String returns the verdict as text for people.
func (v Verdict) String() string {
	switch v {
	case SameBytes:
		return "identical bytes"
	case SameData:
		return "identical data"
	}
	return "different"
}

// Result is a verdict with its reason.
type Result struct {
	Verdict Verdict
	// Reason is where the files first differ, or why only their bytes were compared. For SameData it is what differs
	// besides the time of writing, the formatting and the compression. It may be empty.
	Reason string
}

// String returns the verdict with its reason.
func (r Result) String() string { return strings.TrimSuffix(r.Verdict.String()+": "+r.Reason, ": ") }

func different(format string, args ...any) Result {
	return Result{Reason: fmt.Sprintf(format, args...)}
}

// remarks are the differences that do not change the data.
type remarks []string

const maxRemarks = 5

func (r *remarks) add(what string) {
	if len(*r) == maxRemarks {
		what = "more"
	}
	if len(*r) <= maxRemarks && !slices.Contains(*r, what) {
		*r = append(*r, what)
	}
}

// result returns SameData with the remarks.
func (r remarks) result() Result {
	if len(r) == 0 {
		return Result{Verdict: SameData}
	}
	return Result{Verdict: SameData, Reason: "the files differ only in " + strings.Join(r, ", ")}
}

// errMalformed is the error of a file that is not of the format that its beginning suggests. Then only the bytes are
// compared.
var errMalformed = errors.New("not well-formed")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{errMalformed}, args...)...)
}

// Compare reads two files to their ends, in pieces, and compares them. It returns an error only if a file cannot be
// read.
func Compare(a, b io.Reader) (Result, error) {
	x, y := newSource(a), newSource(b)
	result, err := compareUnpacked(x, y)
	if err := errors.Join(x.readRest(), y.readRest()); err != nil {
		return Result{}, err
	}
	switch {
	case x.hasBytesOf(y):
		return Result{Verdict: SameBytes}, nil
	case errors.Is(err, errMalformed):
		return different("%v", err), nil
	case err != nil:
		return different("%v: %v", errMalformed, err), nil
	}
	return result, nil
}

// compareUnpacked compares what gzip has packed, and other files as they are.
func compareUnpacked(a, b *source) (Result, error) {
	x, errX := a.unpacked()
	y, errY := b.unpacked()
	if err := cmp.Or(errX, errY); err != nil {
		return Result{}, err
	}
	result, err := compareContents(x, y)
	if err := x.readRest(); err != nil {
		return Result{}, err
	}
	if err := y.readRest(); err != nil {
		return Result{}, err
	}
	if x.hasBytesOf(y) {
		return Result{Verdict: SameData}, nil
	}
	return result, err
}

func compareContents(x, y *source) (Result, error) {
	format := x.format()
	switch {
	case format != y.format():
		return different("the files are of different kinds"), nil
	case x.beginsWith(pngStart):
		return comparePNG(x, y)
	case x.isNotebook():
		return compareNotebooks(x, y), nil
	case x.isSVG():
		return compareSVG(x, y)
	case format == table.FITS:
		return compareFITS(x, y)
	case format == table.VOTable:
		return compareVOTable(x, y, maxTokenBytes)
	case format == table.Unknown:
		return bytesDiffer, nil
	}
	return compareText(x, y)
}

var bytesDiffer = different("the bytes differ")

// source is a file being read.
type source struct {
	*bufio.Reader
	hashed *hashingReader
}

func newSource(r io.Reader) *source {
	in := &hashingReader{reader: r, hash: sha256.New()}
	return &source{bufio.NewReaderSize(in, 64<<10), in}
}

// hashingReader computes the hash of what is read.
type hashingReader struct {
	reader io.Reader
	hash   hash.Hash
	err    error // of reader, except io.EOF
}

func (c *hashingReader) Read(p []byte) (int, error) {
	n, err := c.reader.Read(p)
	c.hash.Write(p[:n])
	if err != nil && err != io.EOF {
		c.err = err
	}
	return n, err
}

// unpacked returns s itself unless gzip has compressed it.
func (s *source) unpacked() (*source, error) {
	content, err := table.Unpack(s.Reader)
	if err != nil || content == s.Reader {
		return s, err
	}
	return newSource(content), nil
}

func (s *source) format() table.Format {
	head, _ := s.Peek(table.SniffBytes) // readRest returns the error
	return table.Detect(head)
}

// readRest reads to the end, so that the hash is that of the whole file. It returns any error of reading the file.
func (s *source) readRest() error {
	if s.hashed.err == nil {
		_, _ = io.Copy(io.Discard, s.Reader)
	}
	return s.hashed.err
}

// hasBytesOf compares two sources that were read to their ends.
func (s *source) hasBytesOf(other *source) bool {
	return bytes.Equal(s.hashed.hash.Sum(nil), other.hashed.hash.Sum(nil))
}
