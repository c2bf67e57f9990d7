package response

import (
	"bufio"
	"bytes"
	"compress/flate"
	"context"
	"io"
	"sync"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
)

// Document is an answer that is complete before it is sent. So the data that it was made from are free while the client
// reads, and an error while it is made has its own status. It is compressed. A large one is in a spool, unless the disk
// has no room for that.
type Document struct {
	compressed bytes.Buffer // empty if there is a spool
	spool      *request.Spool
	endCount   func() // of the spool, which can outlive the handler
	size       int
}

// largeDocument is the compressed size above which a document moves to a spool.
const largeDocument = 1 << 20

var compressors = sync.Pool{New: func() any {
	z, _ := flate.NewWriter(nil, flate.BestSpeed) // fails only for unknown levels
	return z
}}

// NewDocument returns a document with the text that write writes. It stops when ctx ends. The caller must call Send or
// Close.
func NewDocument(ctx context.Context, c *fiber.Ctx, write func(io.Writer) error) (*Document, error) {
	d := new(Document)
	stored := bufio.NewWriterSize(&documentStore{c, d}, 32<<10)
	z := compressors.Get().(*flate.Writer)
	defer compressors.Put(z)
	z.Reset(stored)
	defer z.Reset(nil) // the pool must not keep the document

	err := write(&documentWriter{ctx, z, d})
	if err == nil {
		err = z.Close()
	}
	if err == nil {
		err = stored.Flush()
	}
	if err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// documentStore takes the compressed text.
type documentStore struct {
	c *fiber.Ctx
	d *Document
}

func (s *documentStore) Write(p []byte) (int, error) {
	d := s.d
	if d.spool != nil {
		return d.spool.Write(p)
	}
	wasSmall := d.compressed.Len() <= largeDocument
	d.compressed.Write(p)
	if !wasSmall || d.compressed.Len() <= largeDocument {
		return len(p), nil
	}

	spool, err := request.NewSpool(s.c)
	if err != nil {
		return len(p), nil // it stays in memory
	}
	d.spool = spool
	d.endCount = request.Meter(s.c).Keep()
	_, err = spool.Fill(&d.compressed)
	d.compressed = bytes.Buffer{}
	return len(p), err
}

// Close frees the spool of the document. It can be called again.
func (d *Document) Close() {
	if d.spool != nil {
		d.spool.Close()
		d.endCount()
		d.spool = nil
	}
}

type documentWriter struct {
	ctx      context.Context
	w        io.Writer
	document *Document
}

func (w *documentWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := w.w.Write(p)
	w.document.size += n
	return n, err
}

// Size returns the memory that the document uses.
func (d *Document) Size() int64 { return int64(d.compressed.Len()) }

// WriteTo writes the text of the document. It can be called again.
func (d *Document) WriteTo(w io.Writer) (int64, error) { return io.Copy(w, d.text()) }

func (d *Document) text() io.ReadCloser {
	if d.spool != nil {
		return flate.NewReader(d.spool.NewReader())
	}
	return flate.NewReader(bytes.NewReader(d.compressed.Bytes()))
}

// smallDocument is the size up to which the memory of a document is not counted, because its connection uses as much.
const smallDocument = 16 << 10

// Send answers with the document, and closes it afterwards. It must be the last work of its handler. It fails with
// meter.ErrDownloads if the answers that are being sent use too much memory.
func (d *Document) Send(c *fiber.Ctx) error {
	request.Meter(c).ReleaseAll() // a spool keeps the meter open
	body := &documentBody{ReadCloser: documentText{d.text(), d}, extendDeadline: deadlineExtender(c)}
	if d.Size() > smallDocument {
		var err error
		if body.memory, err = ReserveMemory(c, d.Size()); err != nil {
			return err
		}
	}
	c.Context().SetBodyStream(body, d.size)
	return nil
}

// documentText closes its document.
type documentText struct {
	io.Reader
	document *Document
}

func (t documentText) Close() error {
	t.document.Close()
	return nil
}

// documentBody is the text of a document that is being sent.
type documentBody struct {
	io.ReadCloser
	extendDeadline func() error
	memory         *Reservation // nil for small ones
}

// Read extends the write deadline: fasthttp reads more only after it has sent the bytes before.
func (b *documentBody) Read(p []byte) (int, error) {
	if err := b.extendDeadline(); err != nil {
		return 0, err
	}
	n, err := b.ReadCloser.Read(p)
	if b.memory != nil {
		b.memory.CountSent(n)
	}
	return n, err
}

func (b *documentBody) Close() error {
	if b.memory != nil {
		b.memory.Release()
	}
	return b.ReadCloser.Close()
}
