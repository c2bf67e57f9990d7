package streams

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
)

// Digest describes all that is written to it.
type Digest struct {
	Size int64
	sum  hash.Hash
}

// NewDigest returns an empty Digest.
func NewDigest() *Digest { return &Digest{sum: sha256.New()} }

func (d *Digest) Write(data []byte) (int, error) {
	d.Size += int64(len(data))
	return d.sum.Write(data)
}

// SHA256 returns the checksum.
func (d *Digest) SHA256() string { return hex.EncodeToString(d.sum.Sum(nil)) }
