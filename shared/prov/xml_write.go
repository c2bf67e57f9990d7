package prov

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"time"

	"consort/shared/xmltext"
)

const (
	iriXSDinXML = "http://www.w3.org/2001/XMLSchema" // without '#', unlike everywhere else in PROV
	iriXSI      = "http://www.w3.org/2001/XMLSchema-instance"
	iriXML      = "http://www.w3.org/XML/1998/namespace"
	iriXMLNS    = "http://www.w3.org/2000/xmlns/"
)

// typeXSDQName is the datatype of qualified names in PROV-XML. All other formats have prov:QUALIFIED_NAME.
var typeXSDQName = xsdTerm("QName")

// WriteXML writes the graph as PROV-XML (W3C note of 2013-04-30), in UTF-8, statement by statement. The document is
// always valid against the schema of the note: texts that XML cannot contain, and values that are not of a datatype
// of XML Schema, are escaped within the text (see xml_escape.go).
func WriteXML(w io.Writer, g *Graph) error {
	x := &xmlWriter{out: bufio.NewWriterSize(w, 1<<16)}
	x.out.WriteString(xmltext.Header + "<prov:document")
	for _, ns := range g.Namespaces() {
		iri := ns.IRI
		if ns.Prefix == "xsd" {
			iri = iriXSDinXML
		}
		x.namespace(ns.Prefix, iri)
	}
	x.xsi = freePrefix(g, "xsi")
	x.namespace(x.xsi, iriXSI)
	x.out.WriteString(">\n")
	x.statements(g, " ")
	for _, b := range g.bundles {
		x.out.WriteString(" <prov:bundleContent")
		x.nameAttr("prov:id", b.id)
		x.out.WriteString(">\n")
		x.statements(b.graph, "  ")
		x.out.WriteString(" </prov:bundleContent>\n")
	}
	x.out.WriteString("</prov:document>\n")
	if err := x.out.Flush(); err != nil {
		return fmt.Errorf("writing PROV-XML: %w", err)
	}
	return nil
}

// freePrefix returns the wanted prefix, or a similar one if the graph declares it.
func freePrefix(g *Graph, wanted string) string {
	prefix := wanted
	for n := 1; g.iri(prefix) != ""; n++ {
		prefix = wanted + strconv.Itoa(n)
	}
	return prefix
}

// xmlWriter writes elements. The errors of its buffer stay until Flush.
type xmlWriter struct {
	out     *bufio.Writer
	scratch []byte
	xsi     string // prefix of the namespace of xsi:type
}

func (x *xmlWriter) namespace(prefix, iri string) {
	x.out.WriteString("\n xmlns:")
	x.out.WriteString(prefix)
	x.out.WriteString(`="`)
	x.scratch = xmltext.AppendAttr(x.scratch[:0], iri)
	x.out.Write(x.scratch)
	x.out.WriteByte('"')
}

func (x *xmlWriter) name(q QName) {
	x.out.WriteString(q.Prefix)
	x.out.WriteByte(':')
	x.out.WriteString(q.Local)
}

// nameAttr writes an attribute whose value is a qualified name.
func (x *xmlWriter) nameAttr(attribute string, q QName) {
	x.out.WriteByte(' ')
	x.out.WriteString(attribute)
	x.out.WriteString(`="`)
	x.name(q)
	x.out.WriteByte('"')
}

func (x *xmlWriter) statements(g *Graph, indent string) {
	for st := range g.stream(Entity, lastKind) {
		x.out.WriteString(indent)
		x.statement(st)
	}
}

// xmlOrder is the order in which the schema requires the attributes of the prov namespace. All others follow.
var xmlOrder = []QName{nameLabel, nameLocation, nameRole, nameType, nameValue}

func (x *xmlWriter) statement(st *Statement) {
	s := &signatures[st.Kind]
	x.out.WriteString("<prov:")
	x.out.WriteString(s.name)
	if !st.ID.IsZero() {
		x.nameAttr("prov:id", st.ID)
	}
	x.out.WriteByte('>')
	for i := range s.references {
		if q := st.Ref(i); !q.IsZero() {
			x.out.WriteString("<prov:")
			x.out.WriteString(s.references[i].name)
			x.nameAttr("prov:ref", q)
			x.out.WriteString("/>")
		}
	}
	for i := range s.times {
		if t := st.times()[i]; !t.IsZero() {
			x.time(s.times[i], t)
		}
	}
	attrs := placedAttrs(st)
	for _, name := range xmlOrder {
		for i := range attrs {
			if attrs[i].Name == name {
				x.attribute(&attrs[i])
			}
		}
	}
	for i := range attrs {
		if attrs[i].Name.Prefix != "prov" {
			x.attribute(&attrs[i])
		}
	}
	x.out.WriteString("</prov:")
	x.out.WriteString(s.name)
	x.out.WriteString(">\n")
}

func (x *xmlWriter) time(name string, t time.Time) {
	x.out.WriteString("<prov:")
	x.out.WriteString(name)
	x.out.WriteByte('>')
	x.scratch = t.AppendFormat(x.scratch[:0], time.RFC3339Nano)
	x.out.Write(x.scratch)
	x.out.WriteString("</prov:")
	x.out.WriteString(name)
	x.out.WriteByte('>')
}

func (x *xmlWriter) attribute(a *Attr) {
	x.out.WriteByte('<')
	x.name(a.Name)
	v := &a.Value
	mark := QName{} // a datatype that is written within the text
	switch {
	case v.Lang() != "":
		// In the prov namespace, the schema permits xml:lang only with this type, except for labels.
		if a.Name.Prefix == "prov" && a.Name != nameLabel {
			x.nameAttr(x.xsi+":type", typeLangString)
		}
		x.out.WriteString(` xml:lang="`)
		x.out.WriteString(v.Lang())
		x.out.WriteByte('"')
	case v.Type() == typeString:
	case v.Type() == typeQualifiedName:
		x.nameAttr(x.xsi+":type", typeXSDQName)
	case xsdValid(v.text, v.Type()) && !needsXMLEscape(v.text):
		x.nameAttr(x.xsi+":type", v.Type())
	default:
		mark = v.Type()
	}
	x.out.WriteByte('>')
	x.text(v.text, v.Type() != typeQualifiedName)
	if !mark.IsZero() {
		x.out.WriteString(datatypeMark)
		x.name(mark)
	}
	x.out.WriteString("</")
	x.name(a.Name)
	x.out.WriteByte('>')
}

func (x *xmlWriter) text(s string, escape bool) {
	if escape {
		s = xmlSafe(s)
	}
	x.scratch = xmltext.AppendText(x.scratch[:0], s)
	x.out.Write(x.scratch)
}
