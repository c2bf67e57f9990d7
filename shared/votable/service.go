package votable

import (
	"slices"

	"consort/shared/lazyregexp"
	"consort/shared/xmltext"
)

// Service is a service descriptor (DataLink 1.1, section 4): an address that clients call by GET, with values from a
// row of the table.
type Service struct {
	ID          string // for the column service_def of a table of links; may be empty
	Name        string
	Description string
	StandardID  string // may be empty
	AccessURL   string
	ContentType string // of the answer
	Params      []Param
}

// Param is an input parameter of a Service. Unlike a column, it can be an array of numbers.
type Param struct {
	Field
	Column   string // name of the column that has its value, see IsID; empty: the user gives the value
	Min, Max string
	Options  []Option
}

// Option is an allowed value of a Param.
type Option struct{ Value, Title string }

var idPattern = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_.-]*$`)

// IsID reports whether a name can be the ID of an element. A Param can refer only to a column with such a name.
func IsID(name string) bool { return idPattern.MatchString(name) }

func readsColumn(services []Service, name string) bool {
	return slices.ContainsFunc(services, func(s Service) bool {
		return slices.ContainsFunc(s.Params, func(p Param) bool { return p.Column == name })
	})
}

func appendService(dst []byte, s *Service) []byte {
	dst = append(dst, "\n"+`<RESOURCE type="meta" utype="adhoc:service"`...)
	dst = appendAttr(dst, "ID", s.ID)
	dst = appendAttr(dst, "name", s.Name)
	dst = appendDescription(append(dst, ">\n"...), s.Description)
	if s.StandardID != "" {
		dst = appendFixedParam(dst, "standardID", s.StandardID)
	}
	dst = appendFixedParam(dst, "accessURL", s.AccessURL)
	dst = appendFixedParam(dst, "contentType", s.ContentType)

	dst = append(dst, "\n"+`<GROUP name="inputParams">`+"\n"...)
	for i := range s.Params {
		dst = appendParam(dst, &s.Params[i])
	}
	return append(dst, "</GROUP>\n</RESOURCE>\n"...)
}

func appendFixedParam(dst []byte, name, value string) []byte {
	dst = appendFieldAttrs(append(dst, "\n<PARAM"...), &Field{Name: name, Datatype: Char, Arraysize: "*"})
	return append(appendValue(dst, value), "/>"...)
}

func appendParam(dst []byte, p *Param) []byte {
	field := p.Standard()
	dst = appendValue(appendFieldAttrs(append(dst, "<PARAM"...), &field), "")
	dst = appendAttr(dst, "ref", p.Column)
	dst = appendDescription(append(dst, '>'), field.Description)
	return append(appendLimits(dst, p), "</PARAM>\n"...)
}

func appendLimits(dst []byte, p *Param) []byte {
	if p.Min == "" && p.Max == "" && len(p.Options) == 0 {
		return dst
	}
	dst = append(dst, "<VALUES>"...)
	if p.Min != "" {
		dst = append(appendValue(append(dst, "<MIN"...), p.Min), "/>"...)
	}
	if p.Max != "" {
		dst = append(appendValue(append(dst, "<MAX"...), p.Max), "/>"...)
	}
	for _, o := range p.Options {
		dst = appendAttr(append(dst, "<OPTION"...), "name", o.Title)
		dst = append(appendValue(dst, o.Value), "/>"...)
	}
	return append(dst, "</VALUES>"...)
}

// appendValue writes the attribute even if it is empty: the schema requires it.
func appendValue(dst []byte, value string) []byte {
	return append(xmltext.AppendAttr(append(dst, ` value="`...), value), '"')
}
