package sites

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/attempts"
	"consort/shared/siteapi"
)

// An agent encodes a body that a proxy has refused as too large: in pieces, or a poll with gzip.

// takeEncoding reports whether the body has an encoding, which the caller then decodes.
func takeEncoding(c *fiber.Ctx, encoding string) bool {
	if c.Get(fiber.HeaderContentEncoding) != encoding {
		return false
	}
	c.Request().Header.Del(fiber.HeaderContentEncoding)
	return true
}

// openBody returns the body of a request about an attempt.
func (h *Handlers) openBody(c *fiber.Ctx, a attempts.Attempt, limit int64) (io.ReadCloser, error) {
	if !takeEncoding(c, siteapi.EncodingPieces) {
		body, err := request.Body(c, limit)
		return io.NopCloser(body), err
	}
	var pieces []siteapi.StoredLog
	if err := request.JSON(c, maxMessage, &pieces); err != nil {
		return nil, err
	}
	return h.Attempts.JoinPieces(a, pieces, limit)
}

// readMessage reads a message about an attempt.
func (h *Handlers) readMessage(c *fiber.Ctx, a attempts.Attempt, limit int64, message any) error {
	if c.Get(fiber.HeaderContentEncoding) != siteapi.EncodingPieces {
		return request.JSON(c, limit, message)
	}
	body, err := h.openBody(c, a, limit)
	if err != nil {
		return err
	}
	defer body.Close()
	data, err := request.ReadAll(c, body)
	if err != nil {
		return err
	}
	return request.DecodeJSON(c, data, message)
}

func readPoll(c *fiber.Ctx, limit int64, poll any) error {
	if !takeEncoding(c, "gzip") {
		return request.JSON(c, limit, poll)
	}
	packed, err := request.ReadBody(c, limit)
	if err != nil {
		return err
	}
	plain, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return errNoGzip
	}
	data, err := request.ReadAll(c, unpacked{io.LimitReader(plain, limit+1)})
	if err != nil {
		return err
	}
	if int64(len(data)) > limit {
		return httperror.TooLarge(fmt.Sprintf("the agent's request for jobs (poll) is too large; the limit is %d MiB", limit>>20))
	}
	return request.DecodeJSON(c, data, poll)
}

var errNoGzip = httperror.BadRequest("the body of the request is not valid gzip data")

// unpacked blames the sender for the errors of gzip.
type unpacked struct{ r io.Reader }

func (u unpacked) Read(p []byte) (int, error) {
	n, err := u.r.Read(p)
	if err != nil && err != io.EOF {
		err = errNoGzip
	}
	return n, err
}
