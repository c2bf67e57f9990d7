package uws

import (
	"fmt"
	"maps"
	"slices"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/datalink"
	"consort/shared/definition"
	"consort/shared/votable"
)

// getDescriptor answers with the service descriptor of a code, for the tables of an archive. The query has NAME=ID for
// each input or parameter that a column fills. An empty table has these columns, because a reference to a missing ID
// would make the document invalid.
func (h *Handlers) getDescriptor(c *fiber.Ctx) error {
	ref, published, err := h.readCode(c)
	if err != nil {
		return err
	}
	columns, err := readColumns(c, published.Definition)
	if err != nil {
		return err
	}

	service := datalink.Describe(request.Base(c), ref, published.Definition, columns)
	if published.Definition.Standard == definition.SODA {
		service = datalink.AsSODA(service, published.Definition, serviceURL(c, ref, "sync"))
	}
	meta := votable.Meta{
		Description: "Columns that the descriptor refers to. Copy only the RESOURCE of the type meta into your table.",
		Services:    []votable.Service{service},
	}
	for _, id := range slices.Compact(slices.Sorted(maps.Values(columns))) {
		if id == service.ID {
			return httperror.BadRequest(id + " is the ID of the descriptor itself, so a column cannot have it; " +
				"give the column another ID")
		}
		p := service.Params[slices.IndexFunc(service.Params, func(p votable.Param) bool { return p.Column == id })]
		field := votable.Field{Name: id, Datatype: p.Datatype, Unit: p.Unit}
		if p.Arraysize != "" {
			field.Datatype, field.Arraysize = votable.Char, "*"
		}
		meta.Fields = append(meta.Fields, field)
	}
	if meta.Fields == nil { // a table needs a column
		meta.Fields = []votable.Field{{Name: "unused", Datatype: votable.Char, Arraysize: "*"}}
	}

	c.Set(fiber.HeaderContentType, votable.ContentType)
	w, err := votable.NewWriter(c, meta)
	if err != nil {
		return err
	}
	return w.Close()
}

// readColumns returns the IDs of columns, by the declared name of what they fill.
func readColumns(c *fiber.Ctx, d *definition.Definition) (map[string]string, error) {
	query, err := request.Query(c)
	if err != nil || len(query) == 0 {
		return obsCoreColumns(d), err
	}
	columns := map[string]string{}
	for given, id := range query.All() {
		name := ""
		if in := d.Input(given); in != nil && datalink.TakesText(in) {
			name = in.Name
		} else if p := d.Parameter(given); p != nil && !p.Secret {
			name = p.Name
		}

		switch {
		case name == "":
			return nil, httperror.BadRequest(fmt.Sprintf("%s has no input or parameter %.64q that a column can "+
				"fill; request the descriptor without a query to see the names that you can use", d.Name, given))
		case columns[name] != "":
			return nil, httperror.BadRequest(name + " is given more than once")
		case !votable.IsID(id):
			return nil, httperror.BadRequest(fmt.Sprintf(`%s: %.64q is not the ID of a FIELD; `+
				`an ID has letters, digits and "_.-", and begins with a letter or "_"`, name, id))
		}
		columns[name] = id
	}
	return columns, nil
}

// obsCoreColumns fills the first input that an archive can fill, from the usual column of ObsCore. For SODA, it
// fills the dataset's ID.
func obsCoreColumns(d *definition.Definition) map[string]string {
	isSODA := d.Standard == definition.SODA
	if p := d.Parameter(definition.SODADataset); isSODA && p != nil {
		return map[string]string{p.Name: "obs_publisher_did"}
	}
	for _, in := range d.Inputs {
		switch {
		case isSODA && d.SODAField(in.Name) == nil:
		case in.Takes(definition.FromID):
			return map[string]string{in.Name: "obs_publisher_did"}
		case in.Takes(definition.FromURL):
			return map[string]string{in.Name: "access_url"}
		}
	}
	return nil
}
