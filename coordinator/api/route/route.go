// Package route has the declaration of a route of the JSON API. From it come the router's entry, the check of the
// query, and, by scripts/apidoc, the OpenAPI document and the reference in the manual.
package route

import (
	"net/http"
	"strings"

	"github.com/gofiber/fiber/v2"
)

// Group is some routes about one subject.
type Group struct {
	Title  string
	Routes []*Route
}

// Route is one method of one path.
type Route struct {
	Method, Path string // the path is below /api/v1, with :name for a parameter
	ID           string // the name of its function in generated clients; it never changes
	Summary      string
	Details      string
	Handler      fiber.Handler

	Query, Headers []Parameter
	Body           any  // a value of the type of the JSON; nil: none
	BodyIsOptional bool // the JSON may be left out
	Files          string
	Answers        []Answer
}

// What a body can have, other than JSON.
const (
	FilesOfJob  = "job"   // a multipart form with the JSON and the files of inputs, if there are any
	FilesByPath = "paths" // a multipart form with one part for each file, named by its path
	OneFile     = "file"  // the bytes of a file
	PieceOfFile = "piece" // the next bytes of a resumable upload
)

// Answer is a successful answer.
type Answer struct {
	Status  int
	JSON    any      // a value of its type; nil: it is not JSON. In an event stream, the data of each event.
	Types   []string // media types, unless it is application/json; none: no body
	Headers []Parameter
}

// Parameter is a parameter of a path or query, or a header.
type Parameter struct {
	Name, Type, About string // Type is one of JSON Schema
	Many, IsRequired  bool
}

// Text returns a parameter with any text.
func Text(name, about string) Parameter { return Parameter{Name: name, Type: "string", About: about} }

// Integer returns a parameter with a whole number.
func Integer(name, about string) Parameter {
	return Parameter{Name: name, Type: "integer", About: about}
}

// Flag returns a parameter that is true or false.
func Flag(name, about string) Parameter { return Parameter{Name: name, Type: "boolean", About: about} }

// Repeatable returns the parameter as one that can be given several times.
func (p Parameter) Repeatable() Parameter {
	p.Many = true
	return p
}

// Required returns the parameter as one that must be given.
func (p Parameter) Required() Parameter {
	p.IsRequired = true
	return p
}

// Names returns the names of parameters.
func Names(parameters []Parameter) []string {
	names := make([]string, len(parameters))
	for i, p := range parameters {
		names[i] = p.Name
	}
	return names
}

// New begins a declaration. address is a method and a path, such as "GET /jobs/:id".
func New(address, id string, handler fiber.Handler, summary string) *Route {
	method, path, _ := strings.Cut(address, " ")
	return &Route{Method: method, Path: path, ID: id, Handler: handler, Summary: summary}
}

// Note adds sentences that the summary lacks.
func (r *Route) Note(details string) *Route {
	r.Details = details
	return r
}

// With adds parameters of the query. The route refuses all others.
func (r *Route) With(query ...Parameter) *Route {
	r.Query = append(r.Query, query...)
	return r
}

// Header adds a header of the request.
func (r *Route) Header(p Parameter) *Route {
	r.Headers = append(r.Headers, p)
	return r
}

// Takes sets the type of the JSON in the body.
func (r *Route) Takes(body any) *Route {
	r.Body = body
	return r
}

// MayTake is Takes for a body that can be left out.
func (r *Route) MayTake(body any) *Route {
	r.BodyIsOptional = true
	return r.Takes(body)
}

// TakesFiles sets how the body has files: FilesOfJob, FilesByPath, OneFile or PieceOfFile.
func (r *Route) TakesFiles(how string) *Route {
	r.Files = how
	return r
}

// Answer adds an answer.
func (r *Route) Answer(a Answer) *Route {
	r.Answers = append(r.Answers, a)
	return r
}

// Gives adds the answer 200 with JSON.
func (r *Route) Gives(answer any) *Route {
	return r.Answer(Answer{Status: http.StatusOK, JSON: answer})
}

// Creates adds the answer 201 with JSON. For nil, its body is the text of the status.
func (r *Route) Creates(answer any) *Route {
	if answer == nil {
		return r.Answer(Answer{Status: http.StatusCreated, Types: []string{fiber.MIMETextPlain}})
	}
	return r.Answer(Answer{Status: http.StatusCreated, JSON: answer})
}

// GivesNothing adds the answer 204.
func (r *Route) GivesNothing() *Route { return r.Answer(Answer{Status: http.StatusNoContent}) }

// GivesFile adds the answer 200 with one of some media types.
func (r *Route) GivesFile(types ...string) *Route {
	return r.Answer(Answer{Status: http.StatusOK, Types: types})
}

// GivesStoredFile adds the answers with a file of any type, or with a range of it.
func (r *Route) GivesStoredFile() *Route {
	return r.Header(Text("Range", "only these bytes, such as bytes=1000-")).GivesFile("*/*").
		Answer(Answer{Status: http.StatusPartialContent, Types: []string{"*/*"}})
}
