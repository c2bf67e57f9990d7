package prov

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"time"
	"unicode/utf8"
)

// WriteJSON writes the graph as PROV-JSON (W3C member submission of 2013-04-24), in UTF-8, statement by statement. An
// End is written under the key wasEndedBy, as in the text of the submission and in other tools. The schema of the
// submission misspells that key.
func WriteJSON(w io.Writer, g *Graph) error {
	j := &jsonWriter{out: bufio.NewWriterSize(w, 1<<16)}
	j.openObject()
	j.memberLine("prefix")
	j.openObject()
	for _, ns := range g.Namespaces() {
		j.memberLine(ns.Prefix)
		j.text(ns.IRI)
	}
	j.closeObject()
	j.document(g, j.statements)
	if err := j.out.Flush(); err != nil {
		return fmt.Errorf("writing PROV-JSON: %w", err)
	}
	return nil
}

// jsonWriter writes JSON with one line for each statement. The errors of its buffer stay until Flush.
type jsonWriter struct {
	out     *bufio.Writer
	scratch []byte
	comma   bool // a comma must precede the next member or element
	unnamed int  // relations without id so far, whose keys are _:n1, _:n2, …
}

// document writes the statements of a document and of its bundles, and closes its object.
func (j *jsonWriter) document(g *Graph, writeStatements func(*Graph)) {
	writeStatements(g)
	if len(g.bundles) > 0 {
		j.memberLine("bundle")
		j.openObject()
		for _, b := range g.bundles {
			j.memberLine(b.id.String())
			j.openObject()
			writeStatements(b.graph)
			j.closeObject()
		}
		j.closeObject()
	}
	j.closeObject()
	j.out.WriteByte('\n')
}

func (j *jsonWriter) openObject() {
	j.out.WriteByte('{')
	j.comma = false
}

func (j *jsonWriter) closeObject() {
	j.out.WriteByte('}')
	j.comma = true
}

// startLine puts the next member of an object on a new line.
func (j *jsonWriter) startLine() {
	if j.comma {
		j.out.WriteByte(',')
		j.comma = false
	}
	j.out.WriteByte('\n')
}

// memberLine starts a member of an object on a new line.
func (j *jsonWriter) memberLine(key string) {
	j.startLine()
	j.text(key)
	j.out.WriteByte(':')
	j.comma = true
}

// memberName starts a member of an object whose key is a qualified name.
func (j *jsonWriter) memberName(key QName) {
	if j.comma {
		j.out.WriteByte(',')
	}
	j.name(key)
	j.out.WriteByte(':')
	j.comma = true
}

// name writes a qualified name, which needs no escapes.
func (j *jsonWriter) name(q QName) {
	j.out.WriteByte('"')
	j.out.WriteString(q.Prefix)
	j.out.WriteByte(':')
	j.out.WriteString(q.Local)
	j.out.WriteByte('"')
}

func (j *jsonWriter) text(s string) {
	j.scratch = appendJSON(j.scratch[:0], s)
	j.out.Write(j.scratch)
}

func (j *jsonWriter) statements(g *Graph) {
	for k := Entity; k <= lastKind; k++ {
		if len(g.statements[k]) == 0 {
			continue
		}
		j.memberLine(k.String())
		j.openObject()
		for st := range g.stream(k, k) {
			j.statement(st)
		}
		j.closeObject()
	}
}

func (j *jsonWriter) statement(st *Statement) {
	id := st.ID
	if id.IsZero() {
		j.unnamed++
		id = QName{"_", "n" + strconv.Itoa(j.unnamed)}
	}
	j.startLine()
	j.memberName(id)
	j.openObject()
	s := &signatures[st.Kind]
	for i := range s.references {
		if q := st.Ref(i); !q.IsZero() {
			j.memberName(provTerm(s.references[i].name))
			j.name(q)
		}
	}
	for i := range s.times {
		if t := st.times()[i]; !t.IsZero() {
			j.memberName(provTerm(s.times[i]))
			j.scratch = append(t.AppendFormat(append(j.scratch[:0], '"'), time.RFC3339Nano), '"')
			j.out.Write(j.scratch)
		}
	}
	j.attributes(placedAttrs(st))
	j.closeObject()
}

// attributes writes attributes that are grouped by name.
func (j *jsonWriter) attributes(attrs []Attr) {
	for len(attrs) > 0 {
		n := 1
		for n < len(attrs) && attrs[n].Name == attrs[0].Name {
			n++
		}
		j.attribute(attrs[:n])
		attrs = attrs[n:]
	}
}

// addAttribution writes all attributes of one name.
func (j *jsonWriter) attribute(same []Attr) {
	j.memberName(same[0].Name)
	if len(same) == 1 {
		j.value(same[0].Value)
		return
	}
	for i, a := range same {
		if i == 0 {
			j.out.WriteByte('[')
		} else {
			j.out.WriteByte(',')
		}
		j.value(a.Value)
	}
	j.out.WriteByte(']')
}

func (j *jsonWriter) value(v Value) {
	if v.Type() == typeString {
		j.text(v.text)
		return
	}
	j.out.WriteString(`{"$":`)
	j.text(v.text)
	if v.Lang() != "" {
		j.out.WriteString(`,"lang":`)
		j.text(v.Lang())
	} else {
		j.out.WriteString(`,"type":`)
		j.name(v.Type())
	}
	j.out.WriteByte('}')
}

// appendJSON appends a JSON string. It escapes control characters, U+2028 and U+2029.
func appendJSON(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	b = append(b, '"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b = append(b, '\\', byte(r))
		case r == '\n':
			b = append(b, '\\', 'n')
		case r < ' ' || r >= 0x7f && r < 0xa0 || r == 0x2028 || r == 0x2029:
			b = append(b, '\\', 'u', hex[r>>12&15], hex[r>>8&15], hex[r>>4&15], hex[r&15])
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return append(b, '"')
}
