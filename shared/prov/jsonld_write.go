package prov

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// ContextJSONLD is the address of the JSON-LD context in the documents of WriteJSONLD.
const ContextJSONLD = "https://openprovenance.org/prov-jsonld/context.jsonld"

// WriteJSONLD writes the graph as PROV-JSONLD (W3C member submission of 2024-08-25), in UTF-8, statement by
// statement.
//
// The schema of the submission permits links only in its own attributes. In any other attribute a qualified name is a
// literal of the type prov:QUALIFIED_NAME. Labels may only be strings: any other label stays under the name
// prov:label.
func WriteJSONLD(w io.Writer, g *Graph) error {
	j := &jsonldWriter{jsonWriter: jsonWriter{out: bufio.NewWriterSize(w, 1<<16)}, long: map[string]string{}}
	for _, ns := range g.Namespaces() {
		if !compacts(ns) {
			j.long[ns.Prefix] = ns.IRI
		}
	}
	j.openObject()
	j.context(g)
	j.graph(g)
	j.closeObject()
	j.out.WriteByte('\n')
	if err := j.out.Flush(); err != nil {
		return fmt.Errorf("writing PROV-JSONLD: %w", err)
	}
	return nil
}

// contextTerms are the terms of the context. They have priority over prefixes of the same name.
var contextTerms = func() map[string]bool {
	terms := map[string]bool{"provext": true, "rdf": true, "rdfs": true, "role": true, "type": true, "label": true,
		"location": true, "value": true}
	for k := Entity; k <= lastKind; k++ {
		terms[provO[k].class] = true
		for _, r := range signatures[k].references {
			terms[r.name] = true
		}
		for _, t := range signatures[k].times {
			terms[t] = true
		}
	}
	return terms
}()

// compacts reports whether names of a namespace may be written with its prefix. The schema must accept them as keys,
// and JSON-LD 1.1 (section 4.1.5) must expand them in our context.
func compacts(ns Namespace) bool {
	return !contextTerms[ns.Prefix] && !strings.Contains(ns.Prefix, "-") &&
		strings.ContainsAny(ns.IRI[len(ns.IRI)-1:], ":/?#[]@")
}

// jsonldWriter writes statements, one on a line.
type jsonldWriter struct {
	jsonWriter
	long map[string]string // namespaces whose names are written in full
}

func (j *jsonldWriter) context(g *Graph) {
	j.key("@context")
	j.out.WriteByte('[')
	j.openObject()
	for _, ns := range g.Namespaces() {
		j.key(ns.Prefix)
		j.text(ns.IRI)
	}
	j.closeObject()
	j.out.WriteByte(',')
	j.text(ContextJSONLD)
	j.out.WriteByte(']')
}

func (j *jsonldWriter) graph(g *Graph) {
	j.key("@graph")
	j.out.WriteByte('[')
	j.comma = false
	for st := range g.stream(Entity, lastKind) {
		j.startLine()
		j.statement(st)
	}
	for _, b := range g.bundles {
		j.startLine()
		j.openObject()
		j.key("@type")
		j.text("prov:Bundle")
		j.id("@id", b.id)
		j.context(g)
		j.graph(b.graph)
		j.closeObject()
	}
	j.out.WriteString("\n]")
	j.comma = true
}

// key starts a member of an object.
func (j *jsonldWriter) key(name string) {
	if j.comma {
		j.out.WriteByte(',')
	}
	j.text(name)
	j.out.WriteByte(':')
	j.comma = true
}

// nodeName writes a member whose value is the name of a node.
func (j *jsonldWriter) id(key string, q QName) {
	j.key(key)
	j.link(q)
}

// link writes a qualified name, or its IRI if the prefix cannot be used.
func (j *jsonldWriter) link(q QName) {
	if iri, ok := j.long[q.Prefix]; ok {
		j.text(iri + q.Local)
		return
	}
	j.name(q)
}

func (j *jsonldWriter) statement(st *Statement) {
	j.openObject()
	j.key("@type")
	j.text(provO[st.Kind].class)
	if !st.ID.IsZero() {
		j.id("@id", st.ID)
	}
	s := &signatures[st.Kind]
	for i := range s.references {
		if q := st.Ref(i); !q.IsZero() {
			j.id(s.references[i].name, q)
		}
	}
	for i := range s.times {
		if t := st.times()[i]; !t.IsZero() {
			j.key(s.times[i])
			j.scratch = append(t.AppendFormat(append(j.scratch[:0], '"'), time.RFC3339Nano), '"')
			j.out.Write(j.scratch)
		}
	}
	attrs := placedAttrs(st)
	for len(attrs) > 0 {
		n := 1
		for n < len(attrs) && attrs[n].Name == attrs[0].Name {
			n++
		}
		j.attribute(attrs[:n])
		attrs = attrs[n:]
	}
	j.closeObject()
}

// readAttribute writes all attributes of one name.
func (j *jsonldWriter) attribute(same []Attr) {
	switch name := same[0].Name; name {
	case nameType, nameRole, nameLocation, nameValue:
		j.values(name, name.Local, same)
	case nameLabel:
		if !slices.ContainsFunc(same, notText) {
			j.values(name, name.Local, same)
			return
		}
		j.values(name, name.Local, slices.DeleteFunc(slices.Clone(same), notText))
		j.values(name, "", slices.DeleteFunc(slices.Clone(same), isText))
	default:
		j.values(name, "", same)
	}
}

// notText reports whether the schema forbids an attribute as a label.
func notText(a Attr) bool { return a.Value.Type() != typeString && a.Value.Type() != typeLangString }

func isText(a Attr) bool { return !notText(a) }

// values writes attributes as an array under a term of the context, or under their name.
func (j *jsonldWriter) values(name QName, term string, same []Attr) {
	if len(same) == 0 {
		return
	}
	if term != "" {
		j.key(term)
	} else {
		if j.comma {
			j.out.WriteByte(',')
		}
		j.link(name)
		j.out.WriteByte(':')
		j.comma = true
	}
	for i, a := range same {
		if i == 0 {
			j.out.WriteByte('[')
		} else {
			j.out.WriteByte(',')
		}
		j.value(a, term)
	}
	j.out.WriteByte(']')
}

// value writes a link if the context reads the strings of the term as links, or else a value object.
func (j *jsonldWriter) value(a Attr, term string) {
	links := term != "" && term != nameValue.Local && term != nameLabel.Local
	if links && a.Value.Type() == typeQualifiedName {
		prefix, local, _ := strings.Cut(a.Value.text, ":")
		j.link(QName{prefix, local})
		return
	}
	if a.Name == nameLocation && a.Value.Type() == xsdTerm("anyURI") && validIRI(a.Value.text) {
		// JSON-LD takes the text before ":" for a prefix unless "//" follows.
		if _, rest, _ := strings.Cut(a.Value.text, ":"); strings.HasPrefix(rest, "//") {
			j.text(a.Value.text)
			return
		}
	}
	j.literal(a.Value)
}

// readLiteral writes a value object.
func (j *jsonldWriter) literal(v Value) {
	j.out.WriteString(`{"@value":`)
	j.text(v.text)
	switch {
	case v.Lang() != "":
		j.out.WriteString(`,"@language":`)
		j.text(v.Lang())
	case v.Type() != typeString:
		j.out.WriteString(`,"@type":`)
		j.link(v.Type())
	}
	j.out.WriteByte('}')
}
