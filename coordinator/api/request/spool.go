package request

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"io"
	"os"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/content"
	"consort/shared/meter"
)

// Spool keeps a body or an answer on the disk, so that a slow client holds no memory. Its file has no name, and is
// encrypted, because both can have secrets.
type Spool struct {
	io.Reader // of what Fill has written

	file    *os.File
	counted *meter.Meter
}

// NewSpool returns an empty Spool, which the caller closes. It fails if the disk is low on space.
func NewSpool(c *fiber.Ctx) (*Spool, error) {
	folder := GetInfo(c).TempDir
	if folder == nil {
		return nil, errors.ErrUnsupported
	}
	dir, err := folder()
	if err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(dir, "spool-")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name()) // else the next start removes it
	return &Spool{file: file, counted: Meter(c)}, nil
}

// Fill writes all of r, counts it with the meter of the request, and returns its size.
func (s *Spool) Fill(r io.Reader) (int, error) {
	key, start := make([]byte, 16), make([]byte, aes.BlockSize)
	rand.Read(key)
	block, _ := aes.NewCipher(key) // fails only for other lengths

	source := &errorRecorder{r: countedReader{r, s.counted.TakeDisk}}
	size, err := io.Copy(s.file, cipher.StreamReader{S: cipher.NewCTR(block, start), R: source})
	switch {
	case source.err != nil:
		return 0, source.err
	case err != nil:
		return 0, content.DiskError("write a temporary file", err)
	}
	s.Reader = cipher.StreamReader{S: cipher.NewCTR(block, start), R: io.NewSectionReader(s.file, 0, size)}
	return int(size), nil
}

// Close frees the space on the disk.
func (s *Spool) Close() error { return s.file.Close() }
