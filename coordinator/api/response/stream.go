package response

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
)

// errDisconnected ends a stream if the client does not read.
var errDisconnected = errors.New("the client has disconnected")

// Stream sends an answer of unknown length while write makes it. HEAD gets only the headers, without a call of write.
//
// The status is sent before write begins, so errors must appear in the document itself. write must not use the request.
// It calls flush from time to time, and stops when flush fails.
func Stream(c *fiber.Ctx, contentType string, write func(w *bufio.Writer, flush func() error)) error {
	c.Set(fiber.HeaderContentType, contentType)
	if c.Method() == fiber.MethodHead {
		c.Context().SetBodyStream(http.NoBody, -1) // of no known length, rather than of length 0
		return nil
	}
	extend, counted := deadlineExtender(c), request.Meter(c)
	done := counted.Keep()
	c.Context().SetBodyStreamWriter(func(w *bufio.Writer) {
		defer done()
		write(w, func() error {
			if extend() != nil || w.Flush() != nil {
				return errDisconnected
			}
			return counted.Talked()
		})
	})
	return nil
}

// listMemory covers a page of a list, and the copies that fasthttp keeps of the pages before.
const listMemory = 1 << 20

// StreamList is Stream for a long list that is read page by page. It fails with meter.ErrDownloads.
func StreamList(c *fiber.Ctx, contentType string, write func(w *bufio.Writer, flush func() error)) error {
	if err := request.Meter(c).TakeDownload(listMemory); err != nil {
		return err
	}
	return Stream(c, contentType, write)
}

// Writer returns a writer for the function of Stream that sends the answer while it is written, and counts what the
// client has read. A client that gets nothing for a long time is disconnected.
func (h *Reservation) Writer(w io.Writer, flush func() error) io.Writer {
	return &flushingWriter{w: w, flush: flush, memory: h}
}

type flushingWriter struct {
	w       io.Writer
	flush   func() error
	memory  *Reservation
	pending int
}

// fasthttp keeps copies of the last six writes to a stream, so they must be small.
const (
	largestWrite = 32 << 10
	pipeMemory   = 8 * largestWrite
)

func (f *flushingWriter) Write(p []byte) (written int, _ error) {
	for piece := range slices.Chunk(p, largestWrite) {
		n, err := f.writePiece(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func (f *flushingWriter) writePiece(p []byte) (int, error) {
	n, err := f.w.Write(p)
	if f.pending += n; err == nil && f.pending >= 128<<10 {
		err = f.flush()
		f.memory.CountSent(f.pending)
		f.pending = 0
	}
	return n, err
}

// StreamMemory is the memory of an answer that only copies files.
const StreamMemory = 2 << 20

// Stream sends what write writes, and releases the memory afterwards. After an error the answer is incomplete, which
// its format must show, as JSON and ZIP do.
func (h *Reservation) Stream(c *fiber.Ctx, contentType string, write func(io.Writer) error) error {
	if c.Method() == fiber.MethodHead {
		h.Release()
	}
	return Stream(c, contentType, func(w *bufio.Writer, flush func() error) {
		defer h.Release()
		_ = write(h.Writer(w, flush)) // the status is sent already
	})
}

// StreamWhole is Stream for formats that do not show that they are incomplete. After an error it closes the connection
// without the end of the answer, so that the client reports a failed download.
func (h *Reservation) StreamWhole(c *fiber.Ctx, contentType string, write func(io.Writer) error) error {
	conn := c.Context().Conn()
	return h.Stream(c, contentType, func(w io.Writer) error {
		err := write(w)
		if err != nil {
			request.CloseNow(conn)
		}
		return err
	})
}
