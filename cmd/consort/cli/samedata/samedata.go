// Package samedata compares the data of two files whose bytes may differ: FITS files written at different times,
// VOTables with different formatting, and texts with other line ends, also inside of archives. It shows whether a repeated
// job had the same results.
//
// Each rule follows from a format that the file itself declares. None guesses what a text means, such as the time in a
// log. Files of other formats, and damaged ones, are the same only if their bytes are.
package samedata

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"strings"
	"time"

	"consort/shared/table"
)

// Verdict is the result of a comparison.
type Verdict uint8

// Verdicts, from the worst to the best.
const (
	Different       Verdict = iota
	WithinTolerance         // only numbers differ, by no more than Options.Tolerance
	SameData                // the bytes differ, the data are the same
	SameBytes               // the bytes are the same
)

// String returns the verdict as text for people.
func (v Verdict) String() string {
	switch v {
	case SameBytes:
		return "identical bytes"
	case SameData:
		return "identical data"
	case WithinTolerance:
		return "within tolerance"
	}
	return "different"
}

// Result is a verdict with its reason.
type Result struct {
	Verdict Verdict
	// Reason is where the files first differ, or why only their bytes were compared. For SameData it is what differs
	// besides the time of writing, the formatting and the compression. It may be empty.
	Reason string

	Largest Gap // of numbers
	// Relative is the largest relative difference. It is 0 unless such a tolerance would accept all differences.
	Relative float64
}

// worsen keeps the first of the worst results.
func (r *Result) worsen(other Result) {
	if other.Verdict < r.Verdict {
		*r = other
	}
}

// String returns the verdict with its reason.
func (r Result) String() string { return strings.TrimSuffix(r.Verdict.String()+": "+r.Reason, ": ") }

func different(format string, args ...any) Result {
	return Result{Reason: fmt.Sprintf(format, args...)}
}

// changed is for a difference that may be in numbers alone. Options.Compare applies the tolerance to them at the end.
func changed(onlyNumbers bool, format string, args ...any) Result {
	result := different(format, args...)
	if onlyNumbers {
		result.Verdict = WithinTolerance
	}
	return result
}

func onlyBytes(why string) Result { return different("only the bytes were compared, because %s", why) }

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

// Options says how exact two files must be.
type Options struct {
	Tolerance float64 // the largest relative difference of numbers that is accepted
}

// comparer is one comparison, with all members of archives.
type comparer struct {
	Options
	ctx     context.Context
	started time.Time
	gaps    gaps

	// See limits.go.
	depth, members, nameBytes int
	allowance, temporary      int64
}

// Compare reads two files to their ends, in pieces, and compares them. It returns an error only if a file cannot be
// read.
func (o Options) Compare(ctx context.Context, a, b io.Reader) (Result, error) {
	c := &comparer{Options: o, ctx: ctx, started: time.Now(), allowance: freeBytes}
	result, err := c.compare(meteredReader{a, c, maxRatio}, meteredReader{b, c, maxRatio})
	result.Largest = c.gaps.largest
	if result.Verdict != WithinTolerance {
		return result, err
	}

	if c.gaps.exact != "" {
		result.Verdict = Different
		return c.withoutTolerance(result, c.gaps.exact), err
	}
	result.Relative = c.gaps.relative
	if o.Tolerance == 0 || result.Relative > o.Tolerance {
		result.Verdict = Different
	}
	return result, err
}

// withoutTolerance tells a user who has given a tolerance why it has no effect.
func (c *comparer) withoutTolerance(r Result, things string) Result {
	if c.Tolerance > 0 && r.Verdict == Different {
		r.Reason += "; the tolerance does not apply to " + things
	}
	return r
}

func (c *comparer) compare(a, b io.Reader) (Result, error) {
	x, y := newSource(a), newSource(b)
	result, err := c.compareUnpacked(x, y)
	if err := errors.Join(x.readRest(), y.readRest()); err != nil {
		return Result{}, err
	}

	var unreadable unreadableError
	switch {
	case x.hasBytesOf(y):
		return Result{Verdict: SameBytes}, nil
	case errors.As(err, &unreadable):
		return onlyBytes(string(unreadable)), nil
	case err != nil: // a file is not of the format that its beginning suggests
		return different("not well-formed: %v", err), nil
	}
	return result, nil
}

// compareUnpacked compares what gzip has packed, and other files as they are.
func (c *comparer) compareUnpacked(a, b *source) (Result, error) {
	x, errX := c.unpacked(a)
	y, errY := c.unpacked(b)
	if err := cmp.Or(errX, errY); err != nil {
		return Result{}, err
	}
	result, err := c.compareContents(x, y)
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

func (c *comparer) compareContents(x, y *source) (Result, error) {
	format := x.format()
	both := func(start string) bool { return x.beginsWith(start) && y.beginsWith(start) }
	picture := func(r Result) (Result, error) { return c.withoutTolerance(r, "pictures"), nil }
	switch {
	case x.isTar() && y.isTar():
		return c.compareArchives(x, y, c.listTar)
	case both(zipStart):
		return c.compareArchives(x, y, c.listZip)
	case both(numPyStart):
		return c.compareNumPy(x, y)
	case both(hdf5Start):
		return c.compareHDF5(x, y)
	case both(matStart):
		return c.withoutTolerance(compareMAT(x, y), "MAT files"), nil
	case both("%PDF"):
		return picture(compareDrawings(x, y, pdfDates))
	case both("%!PS"):
		return picture(compareDrawings(x, y, postScriptDates))
	case format != y.format():
		return different("the files are of different kinds"), nil
	case x.beginsWith(pngStart):
		return picture(comparePNG(x, y))
	case notebookStart.Match(x.head(100)):
		return c.compareNotebooks(x, y), nil
	case x.isSVG():
		return picture(compareSVG(x, y))
	case format == table.FITS:
		return c.compareFITS(x, y)
	case format == table.VOTable:
		return c.compareVOTable(x, y, maxTokenBytes)
	case format == table.Unknown:
		return c.withoutTolerance(bytesDiffer, "files of this format"), nil
	case x.isHTML():
		return c.compareHTML(x, y)
	}
	return c.compareText(x, y)
}

var (
	bytesDiffer = different("the bytes differ")
	sameData    = Result{Verdict: SameData}
)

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
func (c *comparer) unpacked(s *source) (*source, error) {
	content, err := table.Unpack(s.Reader)
	if err != nil || content == s.Reader {
		return s, err
	}
	return newSource(c.limited(content)), nil
}

// head returns the next bytes without reading them, or fewer at the end. readRest returns the error.
func (s *source) head(bytes int) []byte {
	head, _ := s.Peek(bytes)
	return head
}

func (s *source) beginsWith(start string) bool { return string(s.head(len(start))) == start }

func (s *source) format() table.Format { return table.Detect(s.head(table.SniffBytes)) }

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
