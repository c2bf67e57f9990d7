package samedata

import (
	"encoding/xml"
	"errors"
	"fmt"
	"html"
	"io"
	"slices"
	"strings"

	"consort/shared/table"
)

// compareEvents reports whether two events differ only in numbers. The reader has returned p.
func (c *comparer) compareEvents(reader *eventReader, p, q event) (onlyNumbers bool) {
	if p.tag != q.tag {
		return false
	}

	switch p.endTag {
	case "TD":
		return c.compareWords(p.text, q.text)
	case "STREAM":
		return c.compareStreams(reader, p.text, q.text)
	}
	return p.text == q.text && slices.EqualFunc(p.attrs, q.attrs, func(a, b xml.Attr) bool {
		isValue := a.Name == b.Name && a.Name.Local == "value"
		return a == b || isValue && c.compareWords(a.Value, b.Value)
	})
}

// noteField keeps what is needed to decode the binary rows of the current table.
func (t *eventReader) noteField(e *event) {
	if e.startTag == "TABLE" {
		t.fields.Reset()
	}
	if e.startTag != "FIELD" || t.fields.Len() > maxTokenBytes {
		return
	}
	t.fields.WriteString("<FIELD")
	for _, a := range e.attrs {
		fmt.Fprintf(&t.fields, ` %s="%s"`, a.Name.Local, html.EscapeString(a.Value))
	}
	t.fields.WriteString("/>")
}

// rowsOf reads the STREAM that has just ended.
func (t *eventReader) rowsOf(stream string) (*table.Reader, error) {
	const document = `<VOTABLE><RESOURCE><TABLE>%s<DATA><%s><STREAM encoding="base64">%s</STREAM></%[2]s></DATA></TABLE></RESOURCE></VOTABLE>`
	if len(t.open) == 0 {
		return nil, errors.New("the stream is outside of a table")
	}
	text := fmt.Sprintf(document, t.fields.String(), t.open[len(t.open)-1], html.EscapeString(stream))
	return table.NewReader(strings.NewReader(text), table.Options{})
}

func (c *comparer) compareStreams(reader *eventReader, p, q string) (onlyNumbers bool) {
	a, errA := reader.rowsOf(p)
	b, errB := reader.rowsOf(q)
	if errA != nil || errB != nil || len(p) != len(q) {
		return false
	}
	for {
		x, errX := a.Next()
		y, errY := b.Next()
		if errX != nil || errY != nil {
			return onlyNumbers && errX == io.EOF && errY == io.EOF
		}
		if !slices.EqualFunc(x.Cells, y.Cells, c.compareWords) {
			return false
		}
		onlyNumbers = onlyNumbers || !slices.Equal(x.Cells, y.Cells)
	}
}
