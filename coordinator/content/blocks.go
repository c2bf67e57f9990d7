package content

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"
	"sync"
)

const blockSize = 256 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksums has the CRC-32C of each block of a file, so that a part can be checked before it is sent. One more CRC at
// the end covers the others, and the SHA-256 and size of the file.
type Checksums []byte

// ChecksumsSize returns the length of the Checksums of a file.
func ChecksumsSize(file File) int64 { return ((file.Size+blockSize-1)/blockSize + 1) * crc32.Size }

// BelongTo reports whether the checksums are intact and those of a file.
func (c Checksums) BelongTo(file File) bool {
	last := len(c) - crc32.Size
	return int64(len(c)) == ChecksumsSize(file) && binary.BigEndian.Uint32(c[last:]) == lastCRC(c[:last], file)
}

func lastCRC(blocks []byte, file File) uint32 {
	return crc32.Update(crc32.Checksum(blocks, castagnoli), castagnoli, fmt.Append(nil, file.SHA256, file.Size))
}

// Hasher computes the SHA-256 and the Checksums of a file in one pass.
type Hasher struct {
	sha256 hash.Hash
	size   int64
	blocks []byte // the CRCs of the full blocks
	rest   uint32 // the CRC of the bytes after them
}

// NewHasher returns the Hasher of an empty file.
func NewHasher() *Hasher { return &Hasher{sha256: sha256.New()} }

// Write adds the next bytes of the file. It does not fail.
func (h *Hasher) Write(data []byte) (int, error) {
	for p := data; len(p) > 0; {
		n := min(len(p), int(blockSize-h.size%blockSize))
		h.rest, h.size, p = crc32.Update(h.rest, castagnoli, p[:n]), h.size+int64(n), p[n:]
		if h.size%blockSize == 0 {
			h.blocks, h.rest = binary.BigEndian.AppendUint32(h.blocks, h.rest), 0
		}
	}
	return h.sha256.Write(data)
}

// File identifies the bytes so far.
func (h *Hasher) File() File {
	return File{SHA256: hex.EncodeToString(h.sha256.Sum(nil)), Size: h.size}
}

// Checksums returns those of the bytes so far.
func (h *Hasher) Checksums() Checksums {
	blocks := slices.Clone(h.blocks)
	if h.size%blockSize != 0 {
		blocks = binary.BigEndian.AppendUint32(blocks, h.rest)
	}
	return binary.BigEndian.AppendUint32(blocks, lastCRC(blocks, h.File()))
}

// NewBlockReader returns a Reader that returns no damaged byte. At a damaged block it calls damaged, and fails with
// ErrCorrupt. The checksums must belong to the file.
func NewBlockReader(source Source, file File, checksums Checksums, damaged func()) *Reader {
	return NewReader(&blockSource{Source: source, file: file, checksums: checksums, damaged: damaged}, file.Size)
}

type blockSource struct {
	Source
	file      File
	checksums Checksums
	damaged   func()

	mu     sync.Mutex
	block  []byte // checked; empty: none
	number int64  // of that block
}

func (b *blockSource) ReadAt(p []byte, offset int64) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for n < len(p) {
		at := offset + int64(n)
		if err := b.load(at / blockSize); err != nil {
			return n, err
		}
		n += copy(p[n:], b.block[at%blockSize:])
	}
	return n, nil
}

func (b *blockSource) load(number int64) error {
	if len(b.block) > 0 && b.number == number {
		return nil
	}
	b.block = slices.Grow(b.block[:0], blockSize)
	block := b.block[:min(blockSize, b.file.Size-number*blockSize)]
	n, err := b.Source.ReadAt(block, number*blockSize)
	if err != nil && err != io.EOF && !isDiskError(err) {
		return err
	}
	if n < len(block) || crc32.Checksum(block, castagnoli) != binary.BigEndian.Uint32(b.checksums[number*crc32.Size:]) {
		b.damaged()
		return fmt.Errorf("%s: %w", b.file.SHA256, ErrCorrupt)
	}
	b.block, b.number = block, number
	return nil
}
