package jobpage

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/prov"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// publicPage is where the identifier of a public job leads a browser. It is the same for all readers.
type publicPage struct {
	ID, JobURL string
	Result     userapi.PublicResult // the job's own, or one in whose history it is
	ResultURL  string               // "" if it is the job's own
	Licence    string
	Files      []publicFile
	Named      []publicFile // the files that the owner has added
	Warnings   []string
	Steps      []stepView
	Records    []publicFile // the provenance in some formats
	CiteURL    string
}

// publicFile is a link.
type publicFile struct{ Name, URL, Size string }

// withdrawnPage is all that stays of a withdrawn result.
type withdrawnPage struct {
	ID        string
	Withdrawn time.Time
	JobURL    string // "" unless the reader has a right to the job
}

func (h *Handlers) getPublic(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	results, err := h.Studies.PublicResultsOf(request.Context(c), id)
	if err != nil {
		return err
	}
	if len(results) == 0 {
		return h.sendWithdrawn(c, id)
	}

	j, err := h.Jobs.Get(request.Context(c), auth.Visitor(), "", id)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	p := &publicPage{
		ID: id, JobURL: page.Path(c, "jobs", id), Result: results[0], Licence: j.Definition.Licence.Results,
		Files: resultLinks(c, j), Records: recordLinks(c, id), CiteURL: page.Path(c, "cite", id),
	}
	if p.Result.Job == id {
		p.Named = namedLinks(c, p.Result.Files)
		c.Append(fiber.HeaderLink, fmt.Sprintf(`<%s>; rel="cite-as"`, p.Result.Identifier))
	} else {
		p.ResultURL = page.Path(c, "public", p.Result.Job)
	}
	if err := h.addHistory(c, p); err != nil {
		return err
	}
	return h.pages.Send(c, "public", page.Page{Title: p.Result.Title, Content: p})
}

func (h *Handlers) addHistory(c *fiber.Ctx, p *publicPage) error {
	ctx, stop := request.ClientContext(c)
	defer stop()
	s, err := h.Studies.Open(ctx, auth.Visitor(), p.ID)
	if meter.Stopped(err) { // the citation and the files matter more
		p.Warnings = []string{"the steps cannot be shown here: " + err.Error()}
		return nil
	}
	if err != nil {
		return err
	}
	p.Warnings = s.Warnings
	p.Steps = stepViews(page.Root(c), &s.Study)
	return nil
}

func resultLinks(c *fiber.Ctx, j *jobs.Job) (links []publicFile) {
	if uws.Phase(j.Phase) == uws.Archived {
		return nil
	}
	for _, o := range j.Results.GetOutputs() {
		link := publicFile{o.FileName, page.Path(c, "rest", j.Job.Definition, j.Id, "results", o.Id), page.Bytes(o.Size)}
		if o.Collection {
			link.Name = o.Id + ", " + filesText(o)
			link.URL = page.Path(c, "jobs", j.Id, "results.zip") + "?" + url.Values{"result": {o.Id}}.Encode()
		}
		links = append(links, link)
	}
	return links
}

// namedLinks leads to the pages of the jobs that have the files.
func namedLinks(c *fiber.Ctx, references []string) (links []publicFile) {
	for _, reference := range references {
		job, _, _ := strings.Cut(strings.TrimPrefix(reference, definition.ResultScheme), "/")
		links = append(links, publicFile{Name: reference, URL: page.Path(c, "jobs", job)})
	}
	return links
}

func recordLinks(c *fiber.Ctx, job string) (links []publicFile) {
	for _, format := range []string{"PROV-JSON", "PROV-N", "PROV-XML", provformat.SVG} {
		address := provformat.NodeURL(page.Root(c), prov.JobID(job), format) + "&DEPTH=ALL"
		links = append(links, publicFile{Name: format, URL: address})
	}
	return links
}

// sendWithdrawn answers for a job that is not public.
func (h *Handlers) sendWithdrawn(c *fiber.Ctx, id string) error {
	p := &withdrawnPage{ID: id, Withdrawn: h.Studies.Withdrawal(request.Context(c), id)}
	if p.Withdrawn.IsZero() {
		return httperror.NotFound("there is no public result with this id")
	}
	if _, err := h.Jobs.Head(request.Context(c), request.Principal(c), "", id); err == nil {
		p.JobURL = page.Path(c, "jobs", id)
	}
	c.Status(http.StatusGone)
	return h.pages.Send(c, "withdrawn", page.Page{Title: "This result was withdrawn", Content: p})
}

// isRefusal reports whether an error means that a job is deleted, or that its reader has no right to it.
func isRefusal(err error) bool {
	return errors.Is(err, command.ErrNotFound) || errors.Is(err, auth.ErrForbidden) || errors.Is(err, auth.ErrUnauthenticated)
}
