package request

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"mime"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/jobs"
	"consort/shared/userapi"
)

// JSONWithFiles reads a request for a job: JSON, or a multipart form with the JSON in userapi.RequestPart and a part
// for each file. It stores the files. Without JSON, v stays as it is. It decodes like StrictJSON.
func JSONWithFiles(c *fiber.Ctx, store Store, v any) ([]jobs.Upload, error) {
	limits := FormLimits()
	if kind, _, _ := mime.ParseMediaType(c.Get(fiber.HeaderContentType)); kind != fiber.MIMEMultipartForm {
		data, err := ReadBody(c, limits.Form)
		if err != nil || len(data) == 0 {
			return nil, err
		}
		return nil, decodeStrictly(data, v)
	}

	limits.Value, limits.Document = limits.Form, userapi.RequestPart
	form, err := ParseForm(c, limits, store)
	if err != nil {
		return nil, err
	}
	text, given, err := form.Take(userapi.RequestPart)
	if err != nil {
		return nil, err
	}
	if len(form.Values) > 0 {
		return nil, httperror.BadRequest(fmt.Sprintf(
			"the part %s has no file name; values belong into the JSON of the part %s, and all other parts are files",
			shorten(slices.Min(slices.Collect(maps.Keys(form.Values)))), userapi.RequestPart))
	}
	if !given {
		return form.Files, nil
	}
	return form.Files, decodeStrictly([]byte(text), v)
}

// StrictJSON is JSON for requests that start work. It refuses unknown fields, because a job would run with a default
// in place of what was mistyped.
func StrictJSON(c *fiber.Ctx, limit int64, v any) error {
	data, err := ReadBody(c, limit)
	if err != nil {
		return err
	}
	return decodeStrictly(data, v)
}

// KnownJSON is StrictJSON for a body that has no values of a job.
func KnownJSON(c *fiber.Ctx, limit int64, v any) error {
	data, err := ReadBody(c, limit)
	if err != nil {
		return err
	}
	return decodeKnownFields(data, v, "")
}

func decodeStrictly(data []byte, v any) error {
	return decodeKnownFields(data, v, `; parameters and inputs belong into "values"`)
}

// decodeKnownFields refuses a field that v does not have, and adds advice to that message.
func decodeKnownFields(data []byte, v any, advice string) error {
	data = bytes.TrimPrefix(data, []byte("\uFEFF")) // editors on Windows write it
	if !utf8.Valid(data) {
		return httperror.BadRequest("invalid JSON in the body: it is not UTF-8")
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	err := d.Decode(v)
	if err == nil {
		if _, err := d.Token(); err != io.EOF {
			return httperror.BadRequest("invalid JSON in the body: there is text after its end")
		}
		return nil
	}
	problem := jsonProblem(err)
	if name, isUnknown := strings.CutPrefix(err.Error(), "json: unknown field "); isUnknown {
		problem = "unknown field " + shorten(name) + advice
	} else if err == io.EOF || err == io.ErrUnexpectedEOF {
		problem = "it is incomplete"
	}
	return httperror.BadRequest("invalid JSON in the body: " + problem)
}
