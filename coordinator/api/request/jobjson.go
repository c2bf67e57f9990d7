package request

import (
	"fmt"
	"maps"
	"mime"
	"slices"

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
		if err := Meter(c).Take(valueMemory * len(data)); err != nil {
			return nil, err
		}
		return nil, decodeStrictly(c, data, v)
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
			"the part %s has no file name; values belong in the JSON of the part %s, and all other parts must be files",
			shorten(slices.Min(slices.Collect(maps.Keys(form.Values)))), userapi.RequestPart))
	}
	if !given {
		return form.Files, nil
	}
	return form.Files, decodeStrictly(c, []byte(text), v)
}
