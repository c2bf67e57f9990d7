package samedata

import (
	"io"
	"os"
)

// A stranger's small archive must not fill the disk, or take for ever. These limits are for both files together.
const (
	maxDepth     = 4 // archives in archives
	maxMembers   = 200_000
	maxNameBytes = 64 << 20
	maxTemporary = 8 << 30

	// Files may unpack to freeBytes, and to maxRatio times their size, which one layer of gzip cannot exceed.
	freeBytes = 1 << 30
	maxRatio  = 1100
)

// unreadableError is why the data of well-formed files are not compared.
type unreadableError string

func (e unreadableError) Error() string { return string(e) }

const errTooLarge unreadableError = "the contents are too large or nested too deeply"

// meteredReader changes the allowance of a comparison with each byte.
type meteredReader struct {
	from    io.Reader
	c       *comparer
	perByte int64
}

func (m meteredReader) Read(p []byte) (int, error) {
	if err := m.c.ctx.Err(); err != nil {
		return 0, err
	}
	if m.perByte < 0 && m.c.allowance < 0 {
		return 0, errTooLarge
	}
	n, err := m.from.Read(p)
	m.c.allowance += int64(n) * m.perByte
	return n, err
}

// limited is for unpacked bytes.
func (c *comparer) limited(r io.Reader) io.Reader { return meteredReader{r, c, -1} }

// spool is a temporary file.
type spool struct {
	*os.File
	c    *comparer
	size int64
}

func (c *comparer) newSpool() (*spool, error) {
	f, err := os.CreateTemp("", "consort-")
	if err != nil {
		return nil, unreadableError(err.Error())
	}
	return &spool{File: f, c: c}, nil
}

func (s *spool) remove() {
	s.Close()
	_ = os.Remove(s.Name())
	s.c.temporary -= s.size
}

// add appends a content, and returns its part of the file.
func (s *spool) add(r io.Reader) (*io.SectionReader, error) {
	n, err := io.Copy(s.File, io.LimitReader(r, maxTemporary-s.c.temporary))
	s.size += n
	s.c.temporary += n
	if s.c.temporary >= maxTemporary {
		return nil, errTooLarge
	}
	return io.NewSectionReader(s.File, s.size-n, n), err
}
