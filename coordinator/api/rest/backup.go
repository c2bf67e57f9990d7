package rest

import (
	"bufio"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
)

// sendBackup answers a POST, so that a link cannot make the browser of an operator load all data.
func (h *Handlers) sendBackup(c *fiber.Ctx) error {
	write, err := h.Backups.Prepare(request.Context(c), request.Principal(c))
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderCacheControl, "no-store")
	return response.Stream(c, "application/x-tar", func(w *bufio.Writer, flush func() error) {
		write(flushingWriter{w, flush})
	})
}

// flushingWriter sends each write at once. That also renews the time limit of the connection.
type flushingWriter struct {
	buffer *bufio.Writer
	flush  func() error
}

func (w flushingWriter) Write(p []byte) (int, error) {
	n, err := w.buffer.Write(p)
	if err != nil {
		return n, err
	}
	return n, w.flush()
}
