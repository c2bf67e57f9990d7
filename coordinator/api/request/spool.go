package request

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/content"
	"consort/shared/meter"
)

// smallInput is the size in bytes up to which input goes straight into memory.
const smallInput = meter.Free / 2

// ReadAll reads input whose size has a limit, and counts it with the meter of the request. Large input goes to the disk
// first, so that a request holds no memory while its client is slow or while it waits in the queue.
func ReadAll(c *fiber.Ctx, r io.Reader) ([]byte, error) {
	counted := Meter(c)
	head, err := io.ReadAll(io.LimitReader(r, smallInput+1))
	if err != nil {
		return nil, err
	}
	if len(head) <= smallInput {
		return head, counted.Take(len(head))
	}
	r = io.MultiReader(bytes.NewReader(head), r)

	file, err := createSpool(GetInfo(c).TempDir)
	if err != nil { // a disk that is low on space must not keep a site from reporting
		const growth = 3
		data, err := io.ReadAll(countedReader{r, func(n int) error { return counted.Take(growth * n) }})
		counted.Release((growth - 1) * len(data))
		return data, err
	}
	defer file.Close()
	return readThrough(file, countedReader{r, counted.TakeDisk}, counted)
}

// createSpool returns a file without a name.
func createSpool(folder func() (string, error)) (*os.File, error) {
	if folder == nil {
		return nil, errors.ErrUnsupported
	}
	dir, err := folder()
	if err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(dir, "body-")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name()) // else the next start removes it
	return file, nil
}

// readThrough writes all input to a file, and then reads it. The file is encrypted, because a body can have secrets.
func readThrough(file *os.File, r io.Reader, counted *meter.Meter) ([]byte, error) {
	key, start := make([]byte, 16), make([]byte, aes.BlockSize)
	rand.Read(key)
	block, _ := aes.NewCipher(key) // fails only for other lengths

	source := &errorRecorder{r: r}
	size, err := io.Copy(file, cipher.StreamReader{S: cipher.NewCTR(block, start), R: source})
	switch {
	case source.err != nil:
		return nil, source.err
	case err != nil:
		return nil, content.DiskError("keep the body of a request", err)
	}
	if err := counted.Take(int(size)); err != nil {
		return nil, err
	}
	data := make([]byte, size)
	if _, err := file.ReadAt(data, 0); err != nil {
		return nil, fmt.Errorf("read the body of a request again: %w", err)
	}
	cipher.NewCTR(block, start).XORKeyStream(data, data)
	return data, nil
}

// countedReader fails if count refuses the bytes that were read.
type countedReader struct {
	r     io.Reader
	count func(bytes int) error
}

func (c countedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	if refusal := c.count(n); refusal != nil {
		return 0, refusal
	}
	return n, err
}
