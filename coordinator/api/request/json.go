package request

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/shared/userapi"
)

// JSON decodes a body of at most limit bytes into v. It ignores unknown fields, so that newer clients can use older
// servers. It refuses text after the value.
func JSON(c *fiber.Ctx, limit int64, v any) error {
	data, err := ReadBody(c, limit)
	if err != nil {
		return err
	}
	return DecodeJSON(c, data, v)
}

// DecodeJSON is JSON for what ReadAll has returned. The meter then counts v instead of the text.
func DecodeJSON(c *fiber.Ctx, data []byte, v any) error { return decode(c, data, v, nil) }

// StrictJSON is JSON for requests that start work. It refuses unknown fields, because a job would run with a default
// in place of what was mistyped.
func StrictJSON(c *fiber.Ctx, limit int64, v any) error {
	data, err := ReadBody(c, limit)
	if err != nil {
		return err
	}
	return decodeStrictly(c, data, v)
}

// KnownJSON is StrictJSON for a body that has no values of a job.
func KnownJSON(c *fiber.Ctx, limit int64, v any) error {
	data, err := ReadBody(c, limit)
	if err != nil {
		return err
	}
	return decodeKnownFields(c, data, v, "")
}

func decodeStrictly(c *fiber.Ctx, data []byte, v any) error {
	return decodeKnownFields(c, data, v, `; parameters and inputs belong in "values"`)
}

// decodeKnownFields refuses a field that v does not have, and adds advice to that message.
func decodeKnownFields(c *fiber.Ctx, data []byte, v any, advice string) error {
	data = bytes.TrimPrefix(data, []byte("\uFEFF")) // editors on Windows write it
	if !utf8.Valid(data) {
		return invalidJSON("it is not UTF-8")
	}
	return decode(c, data, v, func(name string) error {
		return invalidJSON("unknown field " + shorten(strconv.Quote(name)) + advice)
	})
}

// decode counts the memory of v before it fills v. If refuse is set, it gives the error for an unknown field.
func decode(c *fiber.Ctx, data []byte, v any, refuse func(name string) error) error {
	found, counted := surveyJSON(data, v), Meter(c)
	if refuse != nil && found.unknown != nil && json.Valid(data) {
		return refuse(*found.unknown)
	}
	if !utf8.Valid(data) {
		found.kept += 6 * len(data) // each wrong byte becomes three, in a buffer that doubles
	}
	if err := counted.Take(found.kept + found.passing); err != nil {
		return err
	}
	defer counted.Release(len(data) + found.passing)
	if err := json.Unmarshal(data, v); err != nil {
		return invalidJSON(jsonProblem(err))
	}
	return nil
}

func invalidJSON(problem string) error {
	return httperror.BadRequest("invalid JSON in the body: " + problem)
}

// jsonProblem describes an error of package encoding/json without the names of Go types.
func jsonProblem(err error) string {
	var syntax *json.SyntaxError
	var wrong *json.UnmarshalTypeError
	var field userapi.FieldError
	switch {
	case errors.As(err, &field):
		return field.Error()
	case errors.As(err, &syntax) && strings.HasPrefix(syntax.Error(), "unexpected end"):
		return "it is incomplete"
	case errors.As(err, &syntax) && strings.HasSuffix(syntax.Error(), "after top-level value"):
		return "there is text after its end"
	case errors.As(err, &syntax):
		return fmt.Sprintf("it is malformed at byte %d", syntax.Offset)
	case errors.As(err, &wrong) && wrong.Field == "":
		return fmt.Sprintf("it must be %s, not %s", jsonType(wrong.Type), withArticle(wrong.Value))
	case errors.As(err, &wrong):
		return fmt.Sprintf("%s must be %s, not %s", shorten(wrong.Field), jsonType(wrong.Type), withArticle(wrong.Value))
	}
	return "a value has the wrong form"
}

// jsonType returns the name of the JSON type for a Go type.
func jsonType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Bool:
		return "true or false"
	case reflect.String:
		return "a string"
	case reflect.Slice, reflect.Array:
		return "an array"
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.Float32, reflect.Float64:
		return "a number"
	}
	return "a whole number that is not too large"
}

// withArticle returns an article with the name that package encoding/json gives a value. It leaves out the digits that
// follow the name "number".
func withArticle(value string) string {
	value, _, _ = strings.Cut(value, " ")
	switch value {
	case "array", "object":
		return "an " + value
	case "bool":
		return "true or false"
	}
	return "a " + value
}
