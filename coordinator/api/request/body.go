package request

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/shared/config"
	"consort/shared/meter"
)

// Limits for slow clients.
const (
	bodyPause = 30 * time.Second // longest pause
	bodyRate  = 512              // lowest average rate in bytes per second, after bodyGrace
	bodyGrace = 60 * time.Second
)

// Body returns a reader of the request's body. Its errors are:
//
//	413  the body has more than limit bytes; a limit of 0 means that the caller has a limit of its own
//	408  the client is too slow
//	400  the body ends early, or its chunks are malformed
//	415  the body is compressed. It is not decompressed, because files are stored and hashed as they were sent.
func Body(c *fiber.Ctx, limit int64) (io.Reader, error) {
	stream, err := bodyStream(c, limit)
	if err != nil {
		return nil, err
	}
	return newBodyReader(c, stream, limit), nil
}

// checkHeader fails if the header shows that the body cannot be accepted.
func checkHeader(c *fiber.Ctx, limit int64) error {
	if coding := c.Get(fiber.HeaderContentEncoding); coding != "" && !strings.EqualFold(coding, "identity") {
		c.Set(fiber.HeaderAcceptEncoding, "identity")
		return unsupported("Content-Encoding is not supported; send the body without compression")
	}
	if limit > 0 && Length(c) > limit {
		return tooLarge(limit)
	}
	return nil
}

// bodyStream returns the body, unless checkHeader fails.
func bodyStream(c *fiber.Ctx, limit int64) (io.Reader, error) {
	ctx := c.Context()
	if err := checkHeader(c, limit); err != nil {
		return nil, err
	}
	if ctx.UserValue(TrialKey{}) != nil {
		return nil, ErrContinue
	}
	stream := ctx.RequestBodyStream()
	if stream == nil {
		return http.NoBody, nil
	}
	if held, ok := c.Locals(heldKey{}).([]byte); ok {
		stream = bytes.NewReader(held)
	}
	if rest, ok := c.Locals(restKey{}).(io.Reader); ok {
		stream = io.MultiReader(stream, rest)
	}
	if isArriving(c) {
		return stream, Meter(c).TakeShared(arrivalMemory)
	}
	return stream, nil
}

type heldKey struct{}

// PutBack lets the handler read data in place of the body, which a middleware has read.
func PutBack(c *fiber.Ctx, data []byte) { c.Locals(heldKey{}, data) }

type restKey struct{}

// ContinueBody adds more bytes to the end of the body. They count for its limit.
func ContinueBody(c *fiber.Ctx, rest io.Reader) { c.Locals(restKey{}, rest) }

// isArriving reports whether a part of the body can still be on its way.
func isArriving(c *fiber.Ctx) bool {
	return isChunked(c) || Length(c) > receivedBody || c.Locals(restKey{}) != nil
}

// arrivalMemory is the memory in bytes of the buffers for a body that has not arrived yet.
const arrivalMemory = 320 << 10

func newBodyReader(c *fiber.Ctx, stream io.Reader, limit int64) io.Reader {
	if stream == http.NoBody {
		return stream
	}
	return &bodyReader{
		stream: stream, setDeadline: c.Context().SetReadDeadline, meter: Meter(c), limit: limit, begun: time.Now(),
	}
}

type bodyReader struct {
	stream      io.Reader
	setDeadline func(time.Time) error
	meter       *meter.Meter
	limit       int64
	begun       time.Time
	read        int64
	err         error
}

func (b *bodyReader) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}

	deadline := b.begun.Add(bodyGrace + time.Duration(b.read/bodyRate)*time.Second)
	if pauseEnd := time.Now().Add(bodyPause); pauseEnd.Before(deadline) {
		deadline = pauseEnd
	}
	if err := b.setDeadline(deadline); err != nil {
		return 0, bodyError(err)
	}

	n, err := b.stream.Read(p)
	b.read += int64(n)
	switch overdue := b.meter.Talked(); {
	case overdue != nil && err == nil:
		b.err = overdue
	case b.limit > 0 && b.read > b.limit:
		b.err = tooLarge(b.limit)
		return 0, b.err
	case err == io.EOF:
		b.err = io.EOF
	case err != nil:
		b.err = bodyError(err)
	}
	return n, b.err
}

// bodyError turns an error of the connection into one of the client.
func bodyError(err error) error {
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		return &httperror.Error{
			Status: http.StatusRequestTimeout, Code: "timeout", Message: "the body of the request arrived too slowly",
		}
	}
	return httperror.BadRequest("the body of the request is incomplete, or its chunks are malformed")
}

func tooLarge(limit int64) error {
	return httperror.TooLarge("the body of the request is too large; the limit is " + config.Size(limit).String())
}

// receivedBody is the size in bytes up to which fasthttp receives a body together with the header.
const receivedBody = 8 << 10

// ReadBody returns a body of at most limit bytes, counted like ReadAll.
func ReadBody(c *fiber.Ctx, limit int64) ([]byte, error) {
	stream, err := bodyStream(c, limit)
	if err != nil {
		return nil, err
	}
	n := c.Context().Request.Header.ContentLength()
	if held, ok := c.Locals(heldKey{}).([]byte); ok {
		n = len(held)
	}
	if isArriving(c) {
		defer Meter(c).Release(arrivalMemory)
	}
	if n <= 0 || isArriving(c) {
		return ReadAll(c, newBodyReader(c, stream, limit))
	}
	data := make([]byte, n)
	if _, err := io.ReadFull(stream, data); err != nil {
		return nil, bodyError(err)
	}
	return data, Meter(c).Take(n)
}
