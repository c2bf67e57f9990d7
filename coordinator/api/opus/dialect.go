package opus

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/opus"
	"consort/shared/uws"
	"consort/shared/xmltext"
)

// dialect is the Dialect of package uws that OPUS has. form.go has its forms.
type dialect struct {
	jobs        *jobs.Service
	definitions *definitions.Service
	guard       *auth.Guard
	url         string
}

// Definition returns the code that had a name in OPUS. If there is none, the name counts as one of Consort.
func (d dialect) Definition(list string) (string, error) {
	old, _, _ := strings.Cut(list, "@")
	hadName := func(code *definition.Definition) bool { return code.Opus != nil && code.Opus.Name == old }
	found, err := d.definitions.Get(old) // mostly an alias
	if errors.Is(err, definitions.ErrNotFound) || err == nil && !hadName(found.Definition) {
		found, err = d.definitions.GetFunc(hadName)
	}
	switch {
	case errors.Is(err, definitions.ErrNotFound):
		return list, nil
	case err != nil:
		return "", err
	}
	return found.Definition.Name + strings.TrimPrefix(list, old), nil
}

func (d dialect) JobID(ctx context.Context, name string) (string, error) {
	return d.jobs.IDOf(ctx, name)
}

func (dialect) Parameter(code *definition.Definition, name string) string { return newID(code, name) }

// newID returns the id that /rest has for a parameter or for a file of an input, such as image.2.
func newID(code *definition.Definition, oldID string) string {
	if name, ok := opus.Field(code, oldID); ok {
		return name
	}
	old, _, _ := strings.Cut(oldID, ".")
	if name, ok := opus.Field(code, old); ok {
		return name + strings.TrimPrefix(oldID, old)
	}
	return oldID
}

// oldID is the inverse of newID.
func oldID(code *definition.Definition, id string) string {
	name, _, _ := strings.Cut(id, ".")
	return opus.OldField(code, name) + strings.TrimPrefix(id, name)
}

// ListURL returns the address as it was called, because clients cut that off the links.
func (d dialect) ListURL(c *fiber.Ctx, _ string) string {
	prefix, _, _ := strings.Cut(strings.TrimPrefix(c.Path(), Path+"/"), "/")
	return d.base(c) + "/" + prefix + "/" + c.Params("list")
}

func (d dialect) Names(j *state.Job) (id, owner string) {
	return cmp.Or(j.Former.GetId(), j.Id), d.guard.FormerName(j.Owner)
}

// Start removes the XML declaration: uws-client cannot read a list that declares an encoding.
func (dialect) Start(document []byte) []byte {
	return bytes.TrimPrefix(document, []byte(xmltext.Header))
}

func (d dialect) Translate(c *fiber.Ctx, j *jobs.Job, url string, document *uws.Job) (err error) {
	lists := listedInputs(j)
	document.Parameters = slices.DeleteFunc(document.Parameters, func(p uws.Parameter) bool {
		name, _, _ := strings.Cut(p.ID, ".")
		return lists[name] != ""
	})
	for _, name := range slices.Sorted(maps.Keys(lists)) {
		document.Parameters = append(document.Parameters, uws.Parameter{ID: name, Value: lists[name], ByReference: true})
	}
	for i := range document.Parameters {
		p := &document.Parameters[i]
		old := oldID(j.Definition, p.ID)
		if p.ByReference && p.Value == parameterURL(url, p.ID) {
			p.Value = parameterURL(url, old)
		}
		p.ID = old
	}
	for _, p := range undeclared(j) {
		if !uws.LegalXML(p.Value) {
			p.Value, p.ByReference = parameterURL(url, p.ID), true
		}
		document.Parameters = append(document.Parameters, p)
	}

	if id := cmp.Or(j.Attempt.GetFacts().GetBatchId(), j.Former.GetBatchId()); id != "" {
		document.Info.First = []uws.Extra{{Name: "process_id", Value: id}}
	}
	document.Results, err = d.results(c, j, url)
	return err
}

func parameterURL(job, id string) string { return job + request.EscapePath("parameters", id) }

// undeclared returns the values that OPUS has kept for a job although its code does not declare them.
func undeclared(j *jobs.Job) (list []uws.Parameter) {
	if !j.RanElsewhere() {
		return nil
	}
	for _, p := range j.Spec.Parameters {
		if values, _ := j.Values.Get(p.Name); len(values) == 0 && len(p.Values) > 0 {
			list = append(list, uws.Parameter{ID: p.Name, Value: strings.Join(p.Values, " ")})
		}
	}
	return list
}
