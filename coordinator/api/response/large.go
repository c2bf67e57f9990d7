package response

import (
	"bytes"
	"errors"
	"io"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/shared/meter"
)

// largeAnswer is the size in bytes above which an answer does not wait for its client in memory.
const largeAnswer = 64 << 10

// MoveToDisk moves a large answer that a handler has made in memory into a spool. If the disk has no room for that, the
// answer stays in memory. But if the user has too much there, a request that changes nothing fails with meter.ErrBusy.
func MoveToDisk(c *fiber.Ctx) error {
	answer := c.Response()
	if answer.IsBodyStream() || len(answer.Body()) <= largeAnswer || c.Method() == fiber.MethodHead {
		return nil
	}
	err := sendFromDisk(c, bytes.NewReader(answer.Body()))
	if errors.Is(err, meter.ErrBusy) && c.Method() == fiber.MethodGet {
		return err
	}
	return nil
}

// sendFromDisk copies a text into a spool, and makes that the body of the answer.
func sendFromDisk(c *fiber.Ctx, text io.Reader) error {
	spool, err := request.NewSpool(c)
	if err != nil {
		return err
	}
	size, err := spool.Fill(text)
	if err != nil {
		spool.Close()
		return err
	}

	counted := request.Meter(c)
	counted.ReleaseAll()
	c.Response().ReleaseBody(0)
	c.Context().SetBodyStream(&documentBody{
		ReadCloser: keptSpool{spool.NewReader(), spool, counted.Keep()}, extendDeadline: deadlineExtender(c),
	}, size)
	return nil
}

// keptSpool counts for its user until it is closed.
type keptSpool struct {
	io.Reader
	spool *request.Spool
	done  func()
}

func (k keptSpool) Close() error {
	k.done()
	return k.spool.Close()
}
