package prov

import (
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/provenance"
	"consort/shared/prov"
	"consort/shared/uws"
	"consort/shared/votable"
)

// The elements of the VOSI document that describes tables (VOSI 1.1, section 4; VODataService 1.1, section 3.3).
type (
	tableSet struct {
		XMLName xml.Name `xml:"vosi:tableset"`
		VOSI    string   `xml:"xmlns:vosi,attr"`
		VS      string   `xml:"xmlns:vs,attr"`
		XSI     string   `xml:"xmlns:xsi,attr"`
		Schema  schema   `xml:"schema"`
	}
	schema struct {
		Name        string     `xml:"name"`
		Description string     `xml:"description"`
		Tables      []tableDoc `xml:"table"`
	}
	tableDoc struct {
		Name        string   `xml:"name"`
		Description string   `xml:"description,omitempty"`
		Utype       string   `xml:"utype,omitempty"`
		Columns     []column `xml:"column"`
	}
	column struct {
		Name        string   `xml:"name"`
		Description string   `xml:"description,omitempty"`
		Unit        string   `xml:"unit,omitempty"`
		UCD         string   `xml:"ucd,omitempty"`
		Utype       string   `xml:"utype,omitempty"`
		Type        dataType `xml:"dataType"`
	}
	dataType struct {
		Kind string `xml:"xsi:type,attr"`
		Size string `xml:"arraysize,attr,omitempty"`
		Name string `xml:",chardata"`
	}
)

// listTables answers with a description of the tables.
func (h *Handlers) listTables(c *fiber.Ctx) error {
	model, err := readModel(c)
	if err != nil {
		return err
	}
	doc := tableSet{
		VOSI: "http://www.ivoa.net/xml/VOSITables/v1.0", VS: "http://www.ivoa.net/xml/VODataService/v1.1",
		XSI: "http://www.w3.org/2001/XMLSchema-instance",
		Schema: schema{
			Name: "provenance",
			Description: "Provenance of jobs and results, one table for each class of the model; " +
				"read one at " + request.Base(c) + "/prov/tables/<name>",
		},
	}

	for _, t := range prov.Tables(model) {
		d := tableDoc{Name: t.Name, Description: t.Description, Utype: t.Utype}
		for _, f := range t.Columns {
			d.Columns = append(d.Columns, column{
				Name: f.Name, Description: f.Description, Unit: f.Unit, UCD: f.UCD, Utype: f.Utype,
				Type: dataType{"vs:VOTableType", f.Arraysize, string(f.Datatype)},
			})
		}
		doc.Schema.Tables = append(doc.Schema.Tables, d)
	}

	text, err := xml.MarshalIndent(doc, "", " ")
	if err != nil {
		return fmt.Errorf("describe the tables: %w", err)
	}
	c.Set(fiber.HeaderContentType, uws.ContentType)
	return c.SendString(xml.Header + string(text) + "\n")
}

// readModel reads MODEL. The default is IVOA, because the names of the tables come from its model.
func readModel(c *fiber.Ctx) (prov.Model, error) {
	form, err := ReadForm(c)
	if err != nil {
		return "", err
	}
	r := newParameterReader(form)
	return provformat.TakeModel(&r.Parameters, prov.IVOA), r.Err
}

// Number of jobs whose rows are in one answer.
const (
	defaultJobs = 100
	maxJobs     = provenance.MaxJobs
)

// getTable answers with the rows of one table, those of the newest jobs first. MAXREC is the number of jobs in one
// answer. The parameters in provenance.TableFilters select jobs.
func (h *Handlers) getTable(c *fiber.Ctx) error {
	name, err := request.Param(c, "table")
	if err != nil {
		return err
	}
	model, err := readModel(c)
	if err != nil {
		return err
	}
	if err := checkTable(model, name); err != nil {
		return err
	}
	q, err := readTableQuery(c)
	if err != nil {
		return err
	}

	ctx, stop := request.ClientContext(c)
	defer stop()
	answer, err := h.Provenance.Table(ctx, request.Principal(c), name, q.filter, q.cursor, q.limit)
	if err != nil {
		return err
	}
	defer answer.Release()

	truncated := answer.Truncated || q.noRecords
	if truncated {
		setOverflowHeaders(c, request.Base(c)+c.Path(), q.form, answer.Next)
	}
	graph := answer.Graph
	if q.noRecords {
		if graph, err = prov.New(graph.Namespaces()...); err != nil {
			return err
		}
	}
	document, err := response.NewDocument(ctx, c, func(w io.Writer) error {
		return prov.WriteTable(w, graph, model, name, truncated)
	})
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, votable.ContentType)
	return document.Send(c)
}

// tableQuery has the parameters for one table.
type tableQuery struct {
	form      *request.Form
	filter    map[string]string // by the names in provenance.TableFilters
	cursor    string
	limit     int
	noRecords bool // MAXREC=0
}

func readTableQuery(c *fiber.Ctx) (*tableQuery, error) {
	form, err := ReadForm(c)
	if err != nil {
		return nil, err
	}
	if err := checkParameterNames(form); err != nil {
		return nil, err
	}

	r := newParameterReader(form)
	q := &tableQuery{form: form, filter: map[string]string{}}
	q.limit, q.noRecords = r.maxrec(maxJobs)
	if _, given := r.Take("MAXREC"); !given {
		q.limit = defaultJobs
	}
	q.cursor, _ = r.Take("CURSOR")
	for _, name := range provenance.TableFilters {
		if value, given := r.Take(name); given {
			q.filter[name] = value
		}
	}
	return q, r.Err
}

// checkParameterNames refuses unknown parameters. If a misspelt filter were ignored, the answer would have wrong jobs.
func checkParameterNames(form *request.Form) error {
	allowed := append([]string{"MAXREC", "CURSOR", "MODEL", "RESPONSEFORMAT"}, provenance.TableFilters...)
	for name := range form.Values {
		if !slices.ContainsFunc(allowed, func(a string) bool { return strings.EqualFold(a, name) }) {
			return httperror.BadRequest(fmt.Sprintf("unknown parameter %.40q; allowed: %s", name, strings.Join(allowed, ", ")))
		}
	}
	return nil
}

func checkTable(model prov.Model, name string) error {
	var names []string
	for _, t := range prov.Tables(model) {
		if t.Name == name {
			return nil
		}
		names = append(names, t.Name)
	}
	return httperror.NotFound("unknown table; the tables are " + strings.Join(names, ", "))
}
