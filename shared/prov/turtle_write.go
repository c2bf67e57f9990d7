package prov

import (
	"bufio"
	"fmt"
	"io"
	"time"
	"unicode/utf8"
)

// Vocabularies whose usual prefix a document may bind to something else.
const (
	iriRDFS    = "http://www.w3.org/2000/01/rdf-schema#"
	iriContent = "http://www.w3.org/2011/content#"
	iriTerms   = "http://purl.org/dc/terms/"
)

// WriteTurtle writes the graph in the terms of PROV-O as RDF 1.1 Turtle, in UTF-8, statement by statement.
//
// It writes every relation that PROV-O can qualify in both ways: as the direct property, and as a node with id, time
// and attributes. So the document has as many nodes of the class prov:Usage as the graph has usages. A prov:type that
// is a qualified name becomes a class; any other stays under the name prov:type. A prov:role is an object in PROV-O,
// so a text becomes the label of a blank prov:Role. A location that is an IRI becomes that resource.
//
// Turtle has no named graphs, and the statements of a bundle must not be mixed with those of the document. So a
// bundle is a prov:Bundle whose text is a Turtle document with its statements (cnt:chars of the W3C note Representing
// Content in RDF 1.0).
func WriteTurtle(w io.Writer, g *Graph) error {
	out := bufio.NewWriterSize(w, 1<<16)
	newTurtleWriter(out, g).document(g)
	if err := out.Flush(); err != nil {
		return fmt.Errorf("writing Turtle: %w", err)
	}
	return nil
}

// turtleWriter writes statements. The errors of its buffer stay until Flush.
type turtleWriter struct {
	out     *bufio.Writer
	scratch []byte
	label   string // the property rdfs:label
	rdfs    bool   // the document must declare the prefix rdfs
}

func newTurtleWriter(out *bufio.Writer, g *Graph) *turtleWriter {
	t := &turtleWriter{out: out, label: "rdfs:label"}
	switch g.iri("rdfs") {
	case "":
		t.rdfs = true
	case iriRDFS:
	default:
		t.label = "<" + iriRDFS + "label>"
	}
	return t
}

func (t *turtleWriter) document(g *Graph) {
	for _, ns := range g.Namespaces() {
		fmt.Fprintf(t.out, "@prefix %s: <%s> .\n", ns.Prefix, ns.IRI)
	}
	if t.rdfs {
		fmt.Fprintf(t.out, "@prefix rdfs: <%s> .\n", iriRDFS)
	}
	for st := range g.stream(Entity, lastKind) {
		t.out.WriteByte('\n')
		switch {
		case st.Kind.IsElement():
			t.name(st.ID)
			t.node(st)
		case signatures[st.Kind].isBare:
			t.name(st.Ref(0))
			t.direct(st)
		default:
			t.relation(st)
		}
		t.out.WriteString(" .\n")
	}
	for _, b := range g.bundles {
		t.bundle(b)
	}
}

// relation writes a relation in both ways.
func (t *turtleWriter) relation(st *Statement) {
	t.name(st.Ref(0))
	if !st.Ref(1).IsZero() {
		t.direct(st)
		t.out.WriteString(" ;\n   ")
	}
	t.out.WriteString(" prov:qualified")
	t.out.WriteString(provO[st.Kind].class)
	t.out.WriteByte(' ')
	if st.ID.IsZero() {
		t.out.WriteByte('[')
		t.node(st)
		t.out.WriteString(" ]")
		return
	}
	t.name(st.ID)
	t.out.WriteString(" .\n")
	t.name(st.ID)
	t.node(st)
}

// direct writes the unqualified property of a relation and its object.
func (t *turtleWriter) direct(st *Statement) {
	t.out.WriteString(" prov:")
	t.out.WriteString(signatures[st.Kind].name)
	t.out.WriteByte(' ')
	t.name(st.Ref(1))
}

// node writes class, formal attributes and attributes of the node of a statement.
func (t *turtleWriter) node(st *Statement) {
	terms := &provO[st.Kind]
	t.out.WriteString(" a prov:")
	t.out.WriteString(terms.class)
	for i, property := range terms.references {
		if q := st.Ref(i + 1); !q.IsZero() {
			t.property(provTerm(property))
			t.name(q)
		}
	}
	for i, property := range terms.times {
		if at := st.times()[i]; !at.IsZero() {
			t.property(provTerm(property))
			t.scratch = at.AppendFormat(append(t.scratch[:0], '"'), time.RFC3339Nano)
			t.out.Write(t.scratch)
			t.out.WriteString(`"^^xsd:dateTime`)
		}
	}
	for _, a := range placedAttrs(st) {
		t.attribute(a)
	}
}

// next starts another property of the same subject.
func (t *turtleWriter) next() { t.out.WriteString(" ;\n    ") }

// property writes the name of another property of the same subject.
func (t *turtleWriter) property(q QName) {
	t.next()
	t.name(q)
	t.out.WriteByte(' ')
}

func (t *turtleWriter) attribute(a Attr) {
	isName := a.Value.Type() == typeQualifiedName
	switch {
	case a.Name == nameType && isName:
		t.next()
		t.out.WriteString("a ")
	case a.Name == nameLabel:
		t.next()
		t.out.WriteString(t.label)
		t.out.WriteByte(' ')
	case a.Name == nameLocation:
		t.property(provTerm("atLocation"))
		if a.Value.Type() == xsdTerm("anyURI") && validIRI(a.Value.text) {
			t.iri(a.Value.text)
			return
		}
	case a.Name == nameRole:
		t.property(provTerm("hadRole"))
		if !isName {
			t.out.WriteString("[ a prov:Role ; ")
			t.out.WriteString(t.label)
			t.out.WriteByte(' ')
			t.value(a.Value)
			t.out.WriteString(" ]")
			return
		}
	default:
		t.property(a.Name)
	}
	t.value(a.Value)
}

// name writes a qualified name. Names of the graph need no escapes.
func (t *turtleWriter) name(q QName) {
	t.out.WriteString(q.Prefix)
	t.out.WriteByte(':')
	t.out.WriteString(q.Local)
}

func (t *turtleWriter) iri(s string) {
	t.out.WriteByte('<')
	t.out.WriteString(s)
	t.out.WriteByte('>')
}

func (t *turtleWriter) value(v Value) {
	if v.Type() == typeQualifiedName {
		t.out.WriteString(v.text)
		return
	}
	t.scratch = appendTurtle(t.scratch[:0], v.text)
	t.out.Write(t.scratch)
	switch {
	case v.Lang() != "":
		t.out.WriteByte('@')
		t.out.WriteString(v.Lang())
	case v.Type() != typeString:
		t.out.WriteString("^^")
		t.name(v.Type())
	}
}

// bundle writes a bundle with its statements as text.
func (t *turtleWriter) bundle(b bundle) {
	t.out.WriteByte('\n')
	t.name(b.id)
	fmt.Fprintf(t.out, " a prov:Entity, prov:Bundle, <%sContentAsText> ;\n", iriContent)
	fmt.Fprintf(t.out, "    <%sformat> \"text/turtle\" ;\n", iriTerms)
	fmt.Fprintf(t.out, "    <%schars> \"", iriContent)
	out := bufio.NewWriter(&turtleText{t.out})
	newTurtleWriter(out, b.graph).document(b.graph)
	out.Flush() // its error stays in t.out
	t.out.WriteString("\" .\n")
}

// turtleText writes a Turtle document into a string of another one.
type turtleText struct{ out *bufio.Writer }

func (s *turtleText) Write(p []byte) (int, error) {
	for _, c := range p {
		switch c {
		case '\n':
			s.out.WriteString(`\n`)
		case '"', '\\':
			s.out.WriteByte('\\')
			s.out.WriteByte(c)
		default:
			s.out.WriteByte(c)
		}
	}
	return len(p), nil
}

// appendTurtle appends a STRING_LITERAL_QUOTE. It escapes control characters and the line separators of Unicode.
func appendTurtle(b []byte, s string) []byte {
	const hex = "0123456789ABCDEF"
	b = append(b, '"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r == '\n':
			b = append(b, '\\', 'n')
		case r == '\r':
			b = append(b, '\\', 'r')
		case r == '\t':
			b = append(b, '\\', 't')
		case r < ' ' || r >= 0x7f && r < 0xa0 || r == 0x2028 || r == 0x2029:
			b = append(b, '\\', 'u', hex[r>>12&15], hex[r>>8&15], hex[r>>4&15], hex[r&15])
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return append(b, '"')
}
