package content

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"sync"
)

// SmallFile is the size up to which a file is checked each time before it is read. Larger ones have Checksums.
const SmallFile = 1 << 20

// Source has the bytes of a file.
type Source interface {
	io.ReaderAt
	io.Closer
}

// Reader is an open file, on this node's disk or elsewhere.
type Reader struct {
	*io.SectionReader
	io.Closer
}

// NewReader returns a Reader that checks nothing.
func NewReader(source Source, size int64) *Reader {
	return &Reader{io.NewSectionReader(source, 0, size), source}
}

// ReadSmall reads a file into memory, and closes the source. If the file is damaged, it calls damaged, and fails with
// ErrCorrupt.
func ReadSmall(source Source, file File, damaged func()) (*Reader, error) {
	defer source.Close()
	data := make([]byte, file.Size)
	if _, err := source.ReadAt(data, 0); err != nil && err != io.EOF && !isDiskError(err) {
		return nil, err
	}
	if sum := sha256.Sum256(data); hex.EncodeToString(sum[:]) != file.SHA256 {
		damaged()
		return nil, fmt.Errorf("%s: %w", file.SHA256, ErrCorrupt)
	}
	return NewReader(inMemory{bytes.NewReader(data)}, file.Size), nil
}

type inMemory struct{ io.ReaderAt }

func (inMemory) Close() error { return nil }

// NewCheckingReader returns a Reader that hashes what is read in order from the begin. If the file turns out to be
// damaged, it calls damaged, and returns ErrCorrupt in place of the last bytes.
func NewCheckingReader(source Source, file File, damaged func()) *Reader {
	return NewReader(&checkingSource{Source: source, file: file, damaged: damaged, hash: sha256.New()}, file.Size)
}

type checkingSource struct {
	Source
	file    File
	damaged func()

	mu     sync.Mutex
	hash   hash.Hash
	hashed int64
	err    error
}

func (c *checkingSource) ReadAt(p []byte, offset int64) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.Source.ReadAt(p, offset)
	end := offset + int64(n)
	intact := !isDiskError(err) && (err != io.EOF || end == c.file.Size)
	if intact && offset <= c.hashed && c.hashed < end {
		c.hash.Write(p[c.hashed-offset : n])
		c.hashed = end
		intact = end < c.file.Size || hex.EncodeToString(c.hash.Sum(nil)) == c.file.SHA256
	}
	if !intact {
		c.err = fmt.Errorf("%s: %w", c.file.SHA256, ErrCorrupt)
		c.damaged()
		return 0, c.err
	}
	return n, err
}
