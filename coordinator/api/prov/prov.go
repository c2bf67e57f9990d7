// Package prov is the API for provenance:
//
//	/provsap      ProvSAP: the graph around any node, in all formats
//	/id           redirects an identifier to its provenance, and a browser to the page of a public job
//	/prov/tables  the tables of the IVOA provenance model
//	/ns/fed       the vocabulary of our own terms
//
// Package provenance finds the nodes, and decides what a user can see.
package prov

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/provenance"
	"consort/coordinator/studies"
	"consort/shared/prov"
	"consort/shared/userapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// Config has the services that the handlers use.
type Config struct {
	Provenance *provenance.Service
	Crates     provformat.Crates
	Studies    *studies.Service
}

// Handlers answers the requests.
type Handlers struct{ Config }

// New returns the handlers.
func New(cfg Config) *Handlers { return &Handlers{cfg} }

// AddRoutes adds the routes.
func (h *Handlers) AddRoutes(r fiber.Router) {
	r.Get(provformat.Path, h.getProvenance)
	r.Post(provformat.Path, h.getProvenance)
	r.Get(provformat.Path+"/capabilities", h.getCapabilities)
	r.Get("/id/:kind/:local", h.redirectIdentifier)
	r.Get("/prov/tables", h.listTables)
	r.Get("/prov/tables/:table", h.getTable)
	r.Get("/ns/fed", h.getVocabulary)
}

// getProvenance answers a ProvSAP request.
func (h *Handlers) getProvenance(c *fiber.Ctx) error {
	form, err := ReadForm(c)
	if err != nil {
		return err
	}
	return h.Answer(c, form, request.Base(c)+c.Path())
}

// Answer answers the ProvSAP request with the parameters of a form. address is that of the service, for the next page.
func (h *Handlers) Answer(c *fiber.Ctx, form *request.Form, address string) error {
	q, err := parseQuery(form, c.Get(fiber.HeaderAccept))
	if err != nil {
		return err
	}
	for i, id := range q.IDs {
		q.IDs[i] = provformat.IDFromURL(request.Base(c), id)
	}
	if !q.formatGiven {
		c.Vary(fiber.HeaderAccept)
	}

	if q.format.Name == provformat.ROCrate {
		return h.sendCrate(c, q)
	}
	ctx, stop := request.ClientContext(c)
	defer stop()
	q.WithoutRows = q.format.IsPicture() && !q.Members
	answer, err := h.Studies.Query(ctx, request.Principal(c), q.Query)
	if err != nil {
		return h.explainNotFound(c, err, q.IDs...)
	}
	defer answer.Release()

	graph := answer.Graph
	if q.noRecords {
		if graph, err = prov.New(graph.Namespaces()...); err != nil {
			return err
		}
		answer.Truncated = true
	}
	if answer.Truncated {
		setOverflowHeaders(c, address, form, answer.Next)
		if err := markTruncated(graph, answer.Focus); err != nil {
			return err
		}
	}

	options := q.Options()
	options.Focus = answer.Focus
	options.Title = "Provenance of " + usertext.Shorten(strings.Join(q.IDs, ", "), 80)
	options.Link = q.format.Links(ctx, c, h.Provenance, "")
	return q.format.Send(ctx, c, graph, fileName(answer.Focus), options)
}

// fileName returns the name of a document: that of the requested node, if there is only one.
func fileName(focus []prov.QName) string {
	if len(focus) != 1 {
		return "provenance"
	}
	return usertext.Shorten(focus[0].Local, 80)
}

// sendCrate answers with the RO-Crate of the one job that the ID names.
func (h *Handlers) sendCrate(c *fiber.Ctx, q *query) error {
	if len(q.IDs) > 1 {
		return httperror.BadRequest("an " + provformat.ROCrate + " describes only one job; give one ID")
	}
	found, err := h.Provenance.Resolve(request.Context(c), request.Principal(c), q.IDs[0])
	if err != nil {
		return h.explainNotFound(c, err, q.IDs...)
	}
	if found.Job == "" {
		return httperror.BadRequest(
			"an " + provformat.ROCrate + " needs the ID of a job; this is the ID of " + found.Node.String(),
		)
	}
	return h.Crates.Send(c, found.List, found.Job, q.WithFiles)
}

// setOverflowHeaders marks an answer as truncated. It links to the next page if there is one.
func setOverflowHeaders(c *fiber.Ctx, address string, form *request.Form, next string) {
	c.Set(userapi.OverflowHeader, "OVERFLOW")
	if next == "" {
		return
	}
	values := url.Values{"CURSOR": {next}}
	for name, given := range form.Values {
		if !strings.EqualFold(name, "CURSOR") {
			values[strings.ToUpper(name)] = given
		}
	}
	c.Append(fiber.HeaderLink, fmt.Sprintf(`<%s?%s>; rel="next"`, address, values.Encode()))
}

// truncated is the attribute that marks a truncated answer.
var truncated = prov.QName{Prefix: "fed", Local: "truncated"}

// markTruncated adds the attribute truncated to the requested nodes, so that the document itself shows that it is a
// part.
func markTruncated(g *prov.Graph, focus []prov.QName) error {
	for _, node := range focus {
		for _, kind := range []prov.Kind{prov.Entity, prov.Activity, prov.Agent} {
			if _, ok := g.Get(kind, node); !ok {
				continue
			}
			err := g.Add(prov.Statement{Kind: kind, ID: node, Attrs: []prov.Attr{{Name: truncated, Value: prov.Boolean(true)}}})
			if err != nil {
				return fmt.Errorf("mark a truncated document: %w", err)
			}
		}
	}
	return nil
}

// explainNotFound makes clear that the ID was not found, not the address, or that it is that of a withdrawn result.
func (h *Handlers) explainNotFound(c *fiber.Ctx, err error, ids ...string) error {
	if errors.Is(err, provenance.ErrNotFound) && len(ids) == 1 {
		if withdrawn := h.Studies.Withdrawal(request.Context(c), h.Provenance.JobOfID(ids[0])); !withdrawn.IsZero() {
			message := "this result was public, and was withdrawn on " + withdrawn.UTC().Format(time.DateOnly)
			return &httperror.Error{Status: fiber.StatusGone, Code: "withdrawn", Message: message}
		}
	}
	if err == provenance.ErrNotFound {
		return httperror.NotFound("unknown ID, or you have no right to read it")
	}
	return err
}

// getCapabilities describes the service (VOSI 1.1, section 3).
func (h *Handlers) getCapabilities(c *fiber.Ctx) error {
	base := request.Base(c)
	c.Set(fiber.HeaderContentType, uws.ContentType)
	return c.Send(uws.AppendCapabilities(nil, &uws.Capabilities{
		CapabilitiesURL: base + provformat.Path + "/capabilities", AvailabilityURL: base + "/availability",
		Services: []uws.Service{provformat.VOSIService(base)},
	}))
}

// redirectIdentifier redirects from an identifier to its provenance, in the format that the client prefers. The status
// is 303 because the identifier names a job or file, not a document about it.
func (h *Handlers) redirectIdentifier(c *fiber.Ctx) error {
	kind, err := request.Param(c, "kind")
	if err != nil {
		return err
	}
	local, err := request.Param(c, "local")
	if err != nil {
		return err
	}
	node, ok := provformat.ParseIdentifier(kind, local)
	if !ok {
		return httperror.NotFound("unknown identifier")
	}

	c.Vary(fiber.HeaderAccept)
	var results []userapi.PublicResult
	if node.Prefix == "job" {
		if results, err = h.Studies.PublicRecordOf(request.Context(c), node.Local); err != nil {
			return err
		}
	}
	if len(results) > 0 && page.WantsHTML(c) {
		return response.SeeOther(c, request.PublicURL(c, node.Local))
	}

	format, err := provformat.Negotiate(c.Get(fiber.HeaderAccept))
	if err != nil {
		return err
	}
	found, err := h.Provenance.Resolve(request.Context(c), request.Principal(c), node.String())
	if err != nil {
		return h.explainNotFound(c, err, node.String())
	}
	if format.Name == provformat.ROCrate && found.Job == "" {
		return httperror.BadRequest("only jobs have an " + provformat.ROCrate)
	}
	address := provformat.NodeURL(request.Base(c), node, format.Name)
	if len(results) > 0 && format.Name != provformat.ROCrate { // the identifier in a paper stands for the whole history
		address += "&DEPTH=ALL"
	}
	return response.SeeOther(c, address)
}

// getVocabulary answers with the definitions of our own terms.
func (h *Handlers) getVocabulary(c *fiber.Ctx) error {
	c.Set(fiber.HeaderContentType, "text/turtle; charset=utf-8")
	return c.Send(prov.Vocabulary())
}

// ReadForm reads the parameters of a ProvSAP request.
func ReadForm(c *fiber.Ctx) (*request.Form, error) {
	return request.ParseFormAndQuery(c, request.Limits{Form: 256 << 10, Value: 16 << 10}, nil)
}

// maxIDs is the maximum number of nodes that one request can name.
const maxIDs = 100
