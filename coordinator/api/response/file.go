package response

import (
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/shared/meter"
)

// writeTimeout is how long a client can stop reading before its connection is closed.
const writeTimeout = 60 * time.Second

// Memory of a file that is being sent, in bytes.
const (
	copyBuffer = 64 << 10
	// checkedBlock is the part of a large file that package content reads and checks at once.
	checkedBlock = 256 << 10
	// mostChecksums is counted at most for the checksums of a file, so that any file fits into a user's share.
	mostChecksums = 16 << 20
)

// SendFile sends a stored file and closes it. It supports Range, If-Range and If-None-Match (RFC 9110). It fails with
// meter.ErrDownloads if there is no memory for the download.
func SendFile(c *fiber.Ctx, f *jobs.File) error {
	contentType := jobs.MediaType(f.ContentType)
	c.Set(fiber.HeaderContentType, contentType)
	c.Set(fiber.HeaderContentDisposition, contentDisposition(contentType, f.Name))
	c.Set(fiber.HeaderAcceptRanges, "bytes")
	etag := ""
	if f.SHA256 != "" {
		etag = `"` + f.SHA256 + `"`
		c.Set(fiber.HeaderETag, etag)
	}

	if etag != "" && matchesETag(c.Get(fiber.HeaderIfNoneMatch), etag) {
		c.Status(http.StatusNotModified)
		return f.Close()
	}

	from, length, status := int64(0), f.Size, http.StatusOK
	if condition := c.Get(fiber.HeaderIfRange); condition == "" || condition == etag {
		from, length, status = parseRange(c.Get(fiber.HeaderRange), f.Size)
	}
	if status == http.StatusRequestedRangeNotSatisfiable {
		c.Set(fiber.HeaderContentRange, "bytes */"+strconv.FormatInt(f.Size, 10))
		outside := &httperror.Error{
			Status: status, Code: "range", Message: fmt.Sprintf("the range is outside the file, which has %d bytes", f.Size),
		}
		return errors.Join(outside, f.Close())
	}

	if err := sendSection(c, f, io.NewSectionReader(f, from, length)); err != nil {
		return err
	}
	if status == http.StatusPartialContent {
		c.Set(fiber.HeaderContentRange, "bytes "+strconv.FormatInt(from, 10)+"-"+
			strconv.FormatInt(from+length-1, 10)+"/"+strconv.FormatInt(f.Size, 10))
	}
	c.Status(status)
	return nil
}

// sendSection makes a part of a file the body of the answer, and closes the file. Small files never wait for memory.
func sendSection(c *fiber.Ctx, f *jobs.File, section *io.SectionReader) error {
	err := takeFileMemory(c, f.Size)
	if err == nil {
		body := &fileBody{SectionReader: section, file: f, endCount: request.Meter(c).Keep(), extendDeadline: deadlineExtender(c)}
		c.Context().SetBodyStream(body, int(section.Size()))
		return nil
	}

	defer f.Close()
	if f.Size <= content.SmallFile && sendFromDisk(c, section) == nil {
		return nil
	}
	return err
}

// takeFileMemory counts what the download of a file holds. A download waits only if its open file holds little, because
// that is not counted meanwhile.
func takeFileMemory(c *fiber.Ctx, size int64) error {
	counted := request.Meter(c)
	if c.Method() == fiber.MethodHead {
		return nil
	}
	if size <= content.SmallFile { // all of it is in memory, unless it is on this node's disk
		return counted.TakeDownloadNow(int(size) + copyBuffer)
	}

	checksums := int(min(content.ChecksumsSize(content.File{Size: size}), mostChecksums))
	if checksums > meter.Free {
		return counted.TakeDownloadNow(checksums + checkedBlock + copyBuffer)
	}
	return counted.TakeDownload(checksums + checkedBlock + copyBuffer)
}

// fileBody is the part of a file that is being sent. fasthttp closes it at the end.
type fileBody struct {
	*io.SectionReader
	file           io.Closer
	endCount       func()
	extendDeadline func() error
}

func (b *fileBody) Close() error {
	b.endCount()
	return b.file.Close()
}

// Read extends the write deadline: fasthttp reads more only after it has sent the bytes before.
func (b *fileBody) Read(p []byte) (int, error) {
	if err := b.extendDeadline(); err != nil {
		return 0, err
	}
	return b.SectionReader.Read(p)
}

// WriteTo copies with a larger buffer than that of fasthttp.
func (b *fileBody) WriteTo(w io.Writer) (int64, error) {
	buffer := make([]byte, min(b.Size()+1, copyBuffer))
	return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{b}, buffer)
}

// deadlineExtender returns a function that gives the client another writeTimeout. That function must not use the
// request, because fasthttp may use it again while the answer is being sent.
func deadlineExtender(c *fiber.Ctx) func() error {
	conn := c.Context().Conn()
	return func() error { return conn.SetWriteDeadline(time.Now().Add(writeTimeout)) }
}

// matchesETag reports whether an If-None-Match header has the tag (weak comparison).
func matchesETag(header, etag string) bool {
	for tag := range strings.SplitSeq(header, ",") {
		tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/")
		if tag == etag || tag == "*" {
			return true
		}
	}
	return false
}

// parseRange reads a Range header: "bytes=FIRST-LAST", "bytes=FIRST-" or "bytes=-LENGTH". For all others, for example
// several ranges, the answer is the whole file, as RFC 9110, section 14.2 allows.
func parseRange(header string, size int64) (from, length int64, status int) {
	spec, ok := strings.CutPrefix(strings.TrimSpace(header), "bytes=")
	first, last, isRange := strings.Cut(strings.TrimSpace(spec), "-")
	if !ok || !isRange || strings.Contains(spec, ",") {
		return 0, size, http.StatusOK
	}

	if first == "" {
		n, err := strconv.ParseUint(last, 10, 62)
		switch {
		case err != nil:
			return 0, size, http.StatusOK
		case n == 0 || size == 0:
			return 0, 0, http.StatusRequestedRangeNotSatisfiable
		}
		length = min(int64(n), size)
		return size - length, length, http.StatusPartialContent
	}

	begin, err := strconv.ParseUint(first, 10, 62)
	if err != nil {
		return 0, size, http.StatusOK
	}
	end := size - 1
	if last != "" {
		n, err := strconv.ParseUint(last, 10, 62)
		if err != nil || n < begin {
			return 0, size, http.StatusOK
		}
		end = min(end, int64(n))
	}
	if int64(begin) >= size {
		return 0, 0, http.StatusRequestedRangeNotSatisfiable
	}
	return int64(begin), end - int64(begin) + 1, http.StatusPartialContent
}

// contentDisposition returns a header with the name of the file (RFC 6266). Browsers save files that could have
// scripts, instead of showing them.
func contentDisposition(contentType, name string) string {
	how := "inline"
	kind, _, _ := mime.ParseMediaType(contentType)
	isXML := strings.HasSuffix(kind, "+xml") || strings.HasSuffix(kind, "/xml")
	if isXML || strings.Contains(kind, "html") || strings.Contains(kind, "script") {
		how = "attachment"
	}

	name = jobs.CleanFileName(name)
	if name == "" {
		return how
	}
	plain := strings.Map(func(r rune) rune {
		if r > 0x7e || r == '"' || r == '\\' || r == '%' {
			return '_'
		}
		return r
	}, name)
	header := how + `; filename="` + plain + `"`
	if plain != name {
		header += "; filename*=UTF-8''" + encodeRFC8187(name)
	}
	return header
}

// encodeRFC8187 percent-encodes all characters except the attr-char of RFC 8187.
func encodeRFC8187(s string) string {
	const hex = "0123456789ABCDEF"
	var b strings.Builder
	for _, c := range []byte(s) {
		isAlphanumeric := c >= '0' && c <= '9' || c >= 'A' && c <= 'Z' || c >= 'a' && c <= 'z'
		if isAlphanumeric || strings.IndexByte("!#$&+-.^_`|~", c) >= 0 {
			b.WriteByte(c)
			continue
		}
		b.WriteByte('%')
		b.WriteByte(hex[c>>4])
		b.WriteByte(hex[c&15])
	}
	return b.String()
}

// SendLargeFile is SendFile for a file that needs memory while it is open. That is reserved first.
func SendLargeFile(c *fiber.Ctx, memory int64, open func() (*jobs.File, error)) error {
	reserved, err := ReserveZipMemory(c, memory)
	if err != nil {
		return err
	}
	f, err := open()
	if err != nil {
		reserved.Release()
		return err
	}
	f.Reader = content.NewReader(reservedFile{f.Reader, reserved}, f.Size)
	return SendFile(c, f)
}

type reservedFile struct {
	content.Source
	memory *Reservation
}

func (f reservedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.Source.ReadAt(p, offset)
	f.memory.CountSent(n)
	return n, err
}

func (f reservedFile) Close() error {
	f.memory.Release()
	return f.Source.Close()
}
