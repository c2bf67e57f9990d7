package provformat

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/shared/prov"
	"consort/shared/usertext"
)

// Parameters reads parameters of a form and keeps the first error, so that callers check for an error only once.
type Parameters struct {
	Form *request.Form
	Err  error
}

// Fail sets the error, unless there is one.
func (p *Parameters) Fail(err error) {
	if p.Err == nil {
		p.Err = err
	}
}

// Take returns the value of a parameter. It fails if the parameter is given more than once. An empty value counts as
// not given. The parameter stays in the form, because the address of the next page needs it.
func (p *Parameters) Take(name string) (string, bool) {
	values := p.Form.TakeAll(name)
	for _, v := range values {
		p.Form.Add(name, v)
	}
	if len(values) > 1 {
		p.Fail(httperror.BadRequest(name + " is given more than once"))
	}
	if len(values) == 0 || values[0] == "" {
		return "", false
	}
	return values[0], true
}

// Choice is a text that a parameter can have, and its value. The text matches in any case.
type Choice[T any] struct {
	Name  string
	Value T
}

// Booleans are the choices of parameters that are on or off.
var Booleans = []Choice[bool]{{"0", false}, {"1", true}, {"false", false}, {"true", true}}

// TakeChoice reads a parameter with a fixed set of values. missing is the default.
func TakeChoice[T any](p *Parameters, name string, missing T, options []Choice[T]) T {
	text, given := p.Take(name)
	if !given {
		return missing
	}
	var names []string
	for _, o := range options {
		if strings.EqualFold(o.Name, text) {
			return o.Value
		}
		names = append(names, o.Name)
	}
	p.Fail(InvalidValue(name, text, strings.Join(names, ", ")))
	return missing
}

// InvalidValue returns the error for a parameter with a value that is not allowed.
func InvalidValue(name, value, allowed string) error {
	return httperror.BadRequest(
		fmt.Sprintf("%s=%s is not allowed; allowed: %s", name, usertext.Shorten(strconv.Quote(value), 80), allowed),
	)
}

// Preferences are the parameters for the look of a document. They are the same at all addresses with provenance.
type Preferences struct {
	Model          prov.Model
	GraphDirection string // of a picture: LR, RL, TB, BT
	Attributes     bool   // show notes with attributes in a picture
	WithFiles      bool   // put the files of the job into an RO-Crate
}

var (
	models     = []Choice[prov.Model]{{"W3C", prov.W3C}, {"IVOA", prov.IVOA}}
	directions = []Choice[string]{{"LR", "LR"}, {"RL", "RL"}, {"TB", "TB"}, {"BT", "BT"}}
)

// TakeModel reads MODEL.
func TakeModel(p *Parameters, missing prov.Model) prov.Model {
	return TakeChoice(p, "MODEL", missing, models)
}

// TakePreferences reads MODEL, GD, ATTRIBUTES and DATA. attributes is the default of ATTRIBUTES.
func TakePreferences(p *Parameters, attributes bool) Preferences {
	return Preferences{
		Model:          TakeModel(p, prov.W3C),
		GraphDirection: TakeChoice(p, "GD", "LR", directions),
		Attributes:     TakeChoice(p, "ATTRIBUTES", attributes, Booleans),
		WithFiles:      TakeChoice(p, "DATA", false, Booleans),
	}
}

// ReadPreferences reads the preferences for the provenance of a job from the query. It ignores other parameters (DALI
// 1.1, section 3.1). Pictures have no notes by default, because the provenance of a job has many nodes.
func ReadPreferences(c *fiber.Ctx) (Preferences, error) {
	query, err := request.Query(c)
	if err != nil {
		return Preferences{}, err
	}
	p := &Parameters{Form: query.Form()}
	return TakePreferences(p, false), p.Err
}

// Options returns the options for writing a document.
func (l Preferences) Options() Options {
	return Options{Model: l.Model, Direction: l.GraphDirection, Attributes: l.Attributes}
}
