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
	file    *os.File
	counted *meter.Meter
	space   *content.Room // it reserves nothing ahead
	key     cipher.Block
	out     cipher.StreamWriter
	size    int64
}

// NewSpool returns an empty Spool, which the caller closes. It fails if the disk is low on space.
func NewSpool(c *fiber.Ctx) (*Spool, error) {
	disk := GetInfo(c).Disk
	if disk == nil {
		return nil, errors.ErrUnsupported
	}
	dir, err := disk.TempDir()
	if err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(dir, "spool-")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name()) // else the next start removes it

	key := make([]byte, 16)
	rand.Read(key)
	s := &Spool{file: file, counted: Meter(c), space: disk.NewReservation(content.Ordinary).Room}
	s.key, _ = aes.NewCipher(key) // fails only for other lengths
	s.out = cipher.StreamWriter{S: s.newStream(), W: file}
	return s, nil
}

func (s *Spool) newStream() cipher.Stream { return cipher.NewCTR(s.key, make([]byte, aes.BlockSize)) }

// Write counts p with the meter of the request, and appends it.
func (s *Spool) Write(p []byte) (int, error) {
	if err := s.counted.TakeDisk(len(p)); err != nil {
		return 0, err
	}
	if err := s.space.Use(len(p)); err != nil {
		return 0, err
	}
	n, err := s.out.Write(p)
	s.size += int64(n)
	if err != nil {
		return n, content.DiskError("write a temporary file", err)
	}
	return n, nil
}

// Fill writes all of r, and returns its size.
func (s *Spool) Fill(r io.Reader) (int, error) {
	size, err := io.Copy(s, struct{ io.Reader }{r}) // in pieces, because each is copied for its encryption
	return int(size), err
}

// NewReader returns what has been written, from its beginning.
func (s *Spool) NewReader() io.Reader {
	return cipher.StreamReader{S: s.newStream(), R: io.NewSectionReader(s.file, 0, s.size)}
}

// Close frees the space on the disk.
func (s *Spool) Close() error { return s.file.Close() }
