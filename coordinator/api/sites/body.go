package sites

import (
	"compress/gzip"
	"encoding/json"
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
	data, err := io.ReadAll(body)
	if err == nil && json.Unmarshal(data, message) != nil {
		return httperror.BadRequest("the pieces are not the JSON of this request")
	}
	return err
}

func readPoll(c *fiber.Ctx, poll any) error {
	if !takeEncoding(c, "gzip") {
		return request.JSON(c, maxPoll, poll)
	}
	body, err := request.Body(c, maxPoll)
	if err != nil {
		return err
	}
	var data []byte
	plain, err := gzip.NewReader(body)
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(plain, maxPoll))
	}
	if err != nil || json.Unmarshal(data, poll) != nil {
		return httperror.BadRequest("the body is not a poll in gzip, or is too large")
	}
	return nil
}
