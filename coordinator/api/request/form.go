package request

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/filelist"
)

// Limits are the limits of a form. Files go to the disk, so memory is limited by Form alone.
type Limits struct {
	Form  int64 // bytes of all fields together
	Value int64 // bytes of one value
	File  int64 // bytes of one file
	Files int   // number of files

	// Document is the name of a part that is a field even if it has a file name.
	Document string
	// AsSent leaves the fields as they were sent: names that differ in case are different, and UPLOAD is like any other.
	AsSent bool
	// Code is the code of the job that the form is for, or nil. Its inputs show where the tables of UPLOAD begin.
	Code *definition.Definition
}

// FormLimits returns the limits for forms that create or change jobs.
func FormLimits() Limits {
	return Limits{Form: 1 << 20, Value: jobs.MaxParameterSize, File: jobs.DefaultUploadSize, Files: jobs.MaxUploads}
}

// JobLimits is FormLimits for a job of a known code.
func JobLimits(code *definition.Definition) Limits {
	limits := FormLimits()
	limits.Code = code
	return limits
}

// Store stores uploaded files.
type Store interface {
	Put(ctx context.Context, r io.Reader, limit int64) (content.File, error)
}

// FolderStore is a Store that also takes folders.
type FolderStore interface {
	PutFolder(ctx context.Context, name string, archive io.Reader, fileLimit, totalLimit int64) (filelist.List, error)
	TakeFolder(ctx context.Context, holder string, list filelist.List) error
}

// InputStore is a Store for the inputs of jobs. It has the operator's limit, and knows resumable uploads.
type InputStore interface {
	MaxSize() int64
	Take(ctx context.Context, id string) (jobs.Upload, error)
}

// of returns the limits for files that go to a store.
func (l Limits) of(store Store) Limits {
	if inputs, ok := store.(InputStore); ok {
		l.File = inputs.MaxSize()
	}
	return l
}

// Form has the fields and files of a request. Names match in any case (DALI 1.1, section 3.1): all values of a name are
// in Values under its first spelling.
type Form struct {
	Values map[string][]string
	Files  []jobs.Upload // their Name is the input that the file is for

	spelling map[string]string // upper case to key of Values
	asSent   bool              // see Limits
}

func newForm() *Form {
	return &Form{Values: map[string][]string{}, spelling: map[string]string{}}
}

// emptyForm returns the form into which a request is read.
func (l Limits) emptyForm() *Form {
	f := newForm()
	f.asSent = l.AsSent
	return f
}

func (f *Form) fold(name string) string {
	if f.asSent {
		return name
	}
	// In upper case, the names that handlers ask for need no copy. The lower case comes first, for the Turkish İ.
	return strings.Map(func(r rune) rune { return unicode.ToUpper(unicode.ToLower(r)) }, name)
}

// Add adds a value.
func (f *Form) Add(name, value string) {
	folded := f.fold(name)
	key, known := f.spelling[folded]
	if !known {
		key = name
		f.spelling[folded] = key
	}
	f.Values[key] = append(f.Values[key], value)
}

// maxNames limits the different names in a form that was sent. The web form of a code has up to 11 for each of its
// 1,000 parameters, and about as many for each of its 1,000 inputs.
const maxNames = 25_000

// addSent is Add for a field of a request.
func (f *Form) addSent(name, value string) error {
	if f.Add(name, value); len(f.Values) > maxNames {
		return httperror.TooLarge(fmt.Sprintf("the form has too many different fields; the limit is %d", maxNames))
	}
	return nil
}

// Names returns the names of the values, sorted.
func (f *Form) Names() []string { return slices.Sorted(maps.Keys(f.Values)) }

// TakeAll removes a parameter and returns its values.
func (f *Form) TakeAll(name string) []string {
	folded := f.fold(name)
	key, known := f.spelling[folded]
	if !known {
		return nil
	}
	values := f.Values[key]
	delete(f.spelling, folded)
	delete(f.Values, key)
	return values
}

// Take removes a parameter and returns its value. It fails if the parameter is given more than once.
func (f *Form) Take(name string) (value string, given bool, err error) {
	switch values := f.TakeAll(name); len(values) {
	case 0:
		return "", false, nil
	case 1:
		return values[0], true, nil
	}
	return "", false, httperror.BadRequest(name + " is given more than once")
}

// ParseForm reads an urlencoded or multipart form (DALI 1.1, section 2.3.2). It stores files while they arrive. A
// request without a body is an empty form. Errors are 400, 408, 413 and 415.
//
// The field UPLOAD is replaced by the values and files of the inputs that it names.
func ParseForm(c *fiber.Ctx, limits Limits, store Store) (*Form, error) {
	if string(c.Context().Request.Header.ContentType()) == fiber.MIMEApplicationForm { // the usual case
		return parseURLEncoded(c, limits)
	}
	header := strings.Clone(c.Get(fiber.HeaderContentType))
	if header == "" {
		if c.Context().Request.Header.ContentLength() <= 0 && !isChunked(c) {
			return limits.emptyForm(), nil
		}
		return nil, unsupported("a request with a body needs a Content-Type")
	}

	kind, params, err := mime.ParseMediaType(header)
	if err != nil {
		return nil, httperror.BadRequest("the Content-Type is malformed")
	}
	if err := checkCharset(params["charset"]); err != nil {
		return nil, err
	}

	switch kind {
	case fiber.MIMEApplicationForm:
		return parseURLEncoded(c, limits)
	case fiber.MIMEMultipartForm:
		return parseMultipart(c, params["boundary"], limits.of(store), store)
	}
	return nil, unsupported("send parameters as application/x-www-form-urlencoded or multipart/form-data")
}

// ParseFormAndQuery is ParseForm, and adds the parameters of the query (DALI 1.1, section 3.1).
func ParseFormAndQuery(c *fiber.Ctx, limits Limits, store Store) (*Form, error) {
	query, err := Query(c)
	if err != nil {
		return nil, err
	}
	form, err := ParseForm(c, limits, store)
	if err != nil {
		return nil, err
	}
	for name, value := range query.All() {
		form.Add(name, value)
	}
	return form, form.resolveQueryUploads(limits)
}

func isChunked(c *fiber.Ctx) bool { return c.Context().Request.Header.ContentLength() == -1 }

func unsupported(message string) error {
	return &httperror.Error{Status: http.StatusUnsupportedMediaType, Code: "unsupported-media-type", Message: message}
}

func checkCharset(charset string) error {
	switch strings.ToLower(charset) {
	case "", "utf-8", "utf8", "us-ascii":
		return nil
	}
	return unsupported("unsupported charset; send forms in UTF-8")
}

// fieldMemory is the memory in bytes of a field of a form, without its name and its value.
const fieldMemory = 200

// valueMemory is the memory for each byte of a job's values, which are checked, stored, and shown in the answer.
const valueMemory = 12

func parseURLEncoded(c *fiber.Ctx, limits Limits) (*Form, error) {
	data, err := ReadBody(c, limits.Form)
	if err != nil {
		return nil, err
	}
	if err := Meter(c).Take(valueMemory*len(data) + fieldMemory*bytes.Count(data, []byte("&"))); err != nil {
		return nil, err
	}
	pairs, err := parsePairs(string(data), int(limits.Value))
	if err != nil {
		return nil, err
	}
	f := limits.emptyForm()
	for name, value := range pairs.All() {
		if err := f.addSent(name, value); err != nil {
			return nil, err
		}
	}
	parts := &formReader{form: f, limits: limits}
	return f, parts.resolveUploads(Context(c))
}

// ParseValue reads a body of plain text as the value of one parameter.
func ParseValue(c *fiber.Ctx, name string, limits Limits) (*Form, error) {
	kind, params, err := mime.ParseMediaType(c.Get(fiber.HeaderContentType, fiber.MIMETextPlain))
	if err != nil || kind != fiber.MIMETextPlain {
		return nil, unsupported("send the value of a parameter as text/plain")
	}
	if err := checkCharset(params["charset"]); err != nil {
		return nil, err
	}
	data, err := ReadBody(c, limits.Value)
	if err != nil {
		return nil, err
	}
	if err := checkParameter(name, string(data), int(limits.Value)); err != nil {
		return nil, err
	}
	f := newForm()
	f.Add(name, string(data))
	return f, nil
}

// ParseFile stores the body, of any type, as the file for an input.
func ParseFile(c *fiber.Ctx, input string, limits Limits, store Store) (*Form, error) {
	limits = limits.of(store)
	body, err := Body(c, limits.File)
	if err != nil {
		return nil, err
	}
	p := &formReader{form: newForm(), limits: limits, store: store}
	upload := jobs.Upload{
		Name: input, FileName: input, ContentType: jobs.MediaType(strings.Clone(c.Get(fiber.HeaderContentType))),
	}
	return p.form, p.storeFile(Context(c), upload, body)
}
