package request

import (
	"fmt"
	"io"
	"mime"
	"mime/multipart"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/shared/definition"
)

// Limits of a form with the files of a definition. A folder can have more files than its definition lists.
const (
	MaxPartsSize = definition.MaxTotalSize + 4<<20 // bytes
	maxParts     = 10_000
	maxPartName  = 4 << 10 // bytes of the names of one part
)

// Part is a field or file of a multipart form. Its names are as the client sent them, so they are no safe paths.
type Part struct {
	Name, FileName string
	content        io.Reader
}

// Read reads the content. Its errors are those of Body.
func (p Part) Read(b []byte) (int, error) {
	n, err := p.content.Read(b)
	if err != nil && err != io.EOF {
		err = multipartError(err)
	}
	return n, err
}

// EachPart calls read for the parts of a form with the files of a definition, while they arrive.
func EachPart(c *fiber.Ctx, read func(Part) error) error {
	kind, params, err := mime.ParseMediaType(c.Get(fiber.HeaderContentType))
	if err != nil || kind != fiber.MIMEMultipartForm {
		return unsupported("send the files as multipart/form-data")
	}
	body, err := spooledBody(c, MaxPartsSize)
	if err != nil {
		return err
	}

	headers := &fieldLimiter{r: body}
	reader := multipart.NewReader(headers, params["boundary"])
	for range maxParts + 1 {
		headers.left, headers.inFile = headerAllowance, false
		part, err := reader.NextRawPart()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return multipartError(err)
		}
		header := part.Header.Get("Content-Disposition")
		_, names, err := mime.ParseMediaType(header)
		if err != nil || len(header) > maxPartName {
			return httperror.BadRequest("a part of the form has a malformed or too long Content-Disposition")
		}
		headers.inFile = true
		whole := Part{Name: names["name"], FileName: names["filename"], content: part}
		if err := read(whole); err != nil {
			return err
		}
		if _, err := io.Copy(io.Discard, whole); err != nil {
			return err
		}
	}
	return httperror.TooLarge(fmt.Sprintf("too many files in one request; the limit is %d", maxParts))
}
