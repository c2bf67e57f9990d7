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
)

// Part is a field or file of a multipart form. Its names are as the client sent them, so they are no safe paths.
type Part struct {
	Name, FileName string
	Data           []byte
}

// PartsSize returns how many bytes ReadParts can read.
func PartsSize(c *fiber.Ctx) int64 {
	if isChunked(c) {
		return MaxPartsSize
	}
	return min(max(int64(c.Context().Request.Header.ContentLength()), 0), MaxPartsSize)
}

// ReadParts reads a multipart form into memory, so that its files can be checked before they are stored. Reserve the
// memory first.
func ReadParts(c *fiber.Ctx) ([]Part, error) {
	kind, params, err := mime.ParseMediaType(c.Get(fiber.HeaderContentType))
	if err != nil || kind != fiber.MIMEMultipartForm {
		return nil, unsupported("send the files as multipart/form-data")
	}
	body, err := Body(c, MaxPartsSize)
	if err != nil {
		return nil, err
	}

	var parts []Part
	for reader := multipart.NewReader(body, params["boundary"]); len(parts) <= maxParts; {
		part, err := reader.NextRawPart()
		if err == io.EOF {
			return parts, nil
		}
		if err != nil {
			return nil, multipartError(err)
		}
		_, names, err := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
		if err != nil {
			return nil, multipartError(err)
		}
		data, err := io.ReadAll(part)
		if err != nil {
			return nil, multipartError(err)
		}
		parts = append(parts, Part{Name: names["name"], FileName: names["filename"], Data: data})
	}
	return nil, httperror.TooLarge(fmt.Sprintf("too many files in one request; the limit is %d", maxParts))
}
