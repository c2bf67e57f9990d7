package streams

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"hash"
)

// Digest describes all that is written to it.
type Digest struct {
	Size int64

	sum       hash.Hash
	firstLine hash.Hash
	hasLine   bool
}

// NewDigest returns an empty Digest.
func NewDigest() *Digest { return &Digest{sum: sha256.New(), firstLine: sha256.New()} }

func (d *Digest) Write(data []byte) (int, error) {
	d.Size += int64(len(data))
	if !d.hasLine {
		var line []byte
		line, _, d.hasLine = bytes.Cut(data, []byte("\n"))
		d.firstLine.Write(line)
	}
	return d.sum.Write(data)
}

// SHA256 returns the checksum.
func (d *Digest) SHA256() string { return hex.EncodeToString(d.sum.Sum(nil)) }

// FirstLine returns the SHA-256 of the first line, without its newline.
func (d *Digest) FirstLine() string { return hex.EncodeToString(d.firstLine.Sum(nil)) }
