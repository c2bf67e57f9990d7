package request

import (
	"bytes"
	"fmt"
	"io"

	"github.com/gofiber/fiber/v2"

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

	spool, err := NewSpool(c)
	if err != nil { // a disk that is low on space must not keep a site from reporting
		const growth = 3
		data, err := io.ReadAll(countedReader{r, func(n int) error { return counted.Take(growth * n) }})
		counted.Release((growth - 1) * len(data))
		return data, err
	}
	defer spool.Close()
	size, err := spool.Fill(r)
	if err == nil {
		err = counted.Take(size)
	}
	if err != nil {
		return nil, err
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(spool.NewReader(), data); err != nil {
		return nil, fmt.Errorf("read the body of a request again: %w", err)
	}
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
