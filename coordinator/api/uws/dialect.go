package uws

import (
	"context"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/uws"
)

// A Dialect has the names, forms and documents of a service with job lists. What happens to jobs, and who may ask for
// it, is the same in all dialects.
//
// The routes of AddListRoutes have the parameters "list", "id" for a job, and "name" for one of its parameters.
type Dialect interface {
	// Definition returns the reference to the definition whose list has a name in a path.
	Definition(list string) (ref string, err error)
	// JobID returns the id of the job that has a name in a path.
	JobID(ctx context.Context, name string) (string, error)
	// Parameter returns the id that /rest has for the parameter or input with a name in a path.
	Parameter(d *definition.Definition, name string) string
	// ReadForm reads a request that creates or changes a job. The form has the names of /rest. ignored has the fields that
	// it leaves out.
	ReadForm(c *fiber.Ctx, d *definition.Definition, store request.Store) (form *request.Form, ignored []string, err error)

	// ListURL returns the address of the list of a request. name is that of its definition.
	ListURL(c *fiber.Ctx, name string) string
	// Names returns the id and the owner of a job as they are shown.
	Names(j *state.Job) (id, owner string)
	// Translate changes the document that /rest has for a job. url is the address of the job.
	Translate(c *fiber.Ctx, j *jobs.Job, url string, document *uws.Job) error
	// Start returns what is sent of the start of an XML document.
	Start(document []byte) []byte
}

// standard is the dialect of /rest.
type standard struct{}

func (standard) Definition(list string) (string, error)                  { return list, nil }
func (standard) JobID(_ context.Context, name string) (string, error)    { return name, nil }
func (standard) Parameter(_ *definition.Definition, name string) string  { return name }
func (standard) Names(j *state.Job) (id, owner string)                   { return j.Id, j.Owner }
func (standard) Translate(*fiber.Ctx, *jobs.Job, string, *uws.Job) error { return nil }
func (standard) Start(document []byte) []byte                            { return document }

func (standard) ListURL(c *fiber.Ctx, name string) string {
	return request.Base(c) + entrance(c).ListPath(escapeRef(name))
}

func (standard) ReadForm(c *fiber.Ctx, d *definition.Definition, store request.Store) (*request.Form, []string, error) {
	form, err := request.ParseFormAndQuery(c, request.JobLimits(d), store)
	return form, nil, err
}

func syncURL(c *fiber.Ctx, ref string) string {
	return request.Base(c) + entrance(c).SyncPath(escapeRef(ref))
}

// serviceURL returns the address of an endpoint of a code's DALI service.
func serviceURL(c *fiber.Ctx, ref, endpoint string) string {
	return request.Base(c) + entrance(c).ServicePath(escapeRef(ref), endpoint)
}

func entrance(c *fiber.Ctx) uws.Entrance { return request.GetInfo(c).Entrance }

func escapeRef(ref string) string { return request.EscapePath(ref)[len("/"):] }
