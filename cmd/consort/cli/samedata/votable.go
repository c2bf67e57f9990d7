package samedata

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"consort/shared/usertext"
	"consort/shared/xmltext"
)

// maxTokenBytes limits one piece of text, or one tag, because each is kept in memory.
const maxTokenBytes = 64 << 20

// event is an XML tag with the text before it.
type event struct {
	tag
	attrs []xml.Attr
	text  string
}

// tag has one of its fields set, or none at the end of the document.
type tag struct{ startTag, endTag, directive string }

// compareVOTable compares two documents tag by tag, and returns where the first difference is. It ignores comments,
// processing instructions, prefixes of namespaces, the order of attributes, white space around text, and when and
// where the file was made. A piece of text may have up to maxBytes.
func (c *comparer) compareVOTable(x, y io.Reader, maxBytes int) (Result, error) {
	a, b := newEventReader(x, maxBytes), newEventReader(y, maxBytes)
	result := sameData
	for {
		p, err := a.next()
		if err != nil {
			return Result{}, err
		}
		q, err := b.next()
		if err != nil {
			return Result{}, err
		}
		if difference := p.difference(&q); difference != "" {
			result.worsen(changed(c.compareEvents(a, p, q), "%s: %s", a.position(), difference))
		}
		if p.tag != q.tag {
			return result, nil
		}
		if p.hasUnknownCharacter() {
			return bytesDiffer, nil
		}
		if p.tag == (tag{}) {
			return result, nil
		}
	}
}

// hasUnknownCharacter reports whether decoding has replaced bytes, which can have been different ones in each file.
func (e *event) hasUnknownCharacter() bool {
	return strings.ContainsRune(e.text, utf8.RuneError) ||
		slices.ContainsFunc(e.attrs, func(a xml.Attr) bool { return strings.ContainsRune(a.Value, utf8.RuneError) })
}

// difference returns "" for equal events.
func (e *event) difference(o *event) string {
	switch {
	case e.directive != o.directive:
		return "the document type declarations differ"
	case e.tag != o.tag:
		return "the elements differ"
	case e.text != o.text:
		return "the text differs"
	case !slices.Equal(e.attrs, o.attrs):
		return "the attributes of " + e.startTag + " differ"
	}
	return ""
}

// eventReader reads a document as events.
type eventReader struct {
	decoder *xml.Decoder
	limiter *tokenLimiter
	open    []string
	row     int             // in the current table, from 1
	fields  strings.Builder // its FIELD elements
}

func newEventReader(s io.Reader, maxBytes int) *eventReader {
	t := &eventReader{limiter: &tokenLimiter{source: s, maxBytes: maxBytes}}
	t.decoder = usertext.NewXMLDecoder(t.limiter)
	return t
}

// tokenLimiter fails when a token is too large to keep in memory.
type tokenLimiter struct {
	source   io.Reader
	maxBytes int
	bytes    int // of the current token so far
}

var errTokenTooLarge = errors.New("a piece of text is too large to be compared")

// Read returns small pieces, because the decoder reads ahead and bytes should count the current token only.
func (m *tokenLimiter) Read(p []byte) (int, error) {
	if m.bytes > m.maxBytes {
		return 0, errTokenTooLarge
	}
	n, err := m.source.Read(p[:min(len(p), 32<<10)])
	m.bytes += n
	return n, err
}

// next returns the next event.
func (t *eventReader) next() (event, error) {
	var text strings.Builder
	for skipped := 0; ; { // open elements that are not compared
		t.limiter.bytes = 0
		token, err := t.decoder.Token()
		if err != nil {
			return t.readError(err, text.String())
		}
		switch token := token.(type) {
		case xml.CharData:
			if skipped > 0 {
				continue
			}
			if text.Len()+len(token) > t.limiter.maxBytes {
				return event{}, errTokenTooLarge
			}
			text.Write(token)
		case xml.Directive:
			// A declaration that only names its DTD changes nothing. One with a part of its own can set attributes.
			if bytes.ContainsRune(token, '[') {
				return event{tag: tag{directive: string(token)}, text: t.trimText(text.String())}, nil
			}
		case xml.StartElement:
			if len(t.open)+skipped >= xmltext.MaxDepth {
				return event{}, xmltext.ErrDepth
			}
			if skipped > 0 || isCreationInfo(&token) {
				skipped++
				continue
			}
			e := event{
				tag: tag{startTag: token.Name.Local}, attrs: meaningfulAttributes(token.Attr), text: t.trimText(text.String()),
			}
			t.open = append(t.open, e.startTag)
			t.noteField(&e)
			if e.startTag == "TR" {
				t.row++
			}
			return e, nil
		case xml.EndElement:
			if skipped > 0 {
				skipped--
				continue
			}
			e := event{tag: tag{endTag: token.Name.Local}, text: t.trimText(text.String())}
			t.open = t.open[:len(t.open)-1]
			if token.Name.Local == "TABLE" {
				t.row = 0
			}
			return e, nil
		}
	}
}

func (t *eventReader) readError(err error, text string) (event, error) {
	var syntax *xml.SyntaxError
	switch {
	case err == io.EOF:
		return event{text: strings.TrimSpace(text)}, nil
	case errors.As(err, &syntax):
		return event{}, fmt.Errorf("line %d: %s", syntax.Line, syntax.Msg)
	}
	return event{}, err
}

// trimText removes white space that only makes a document readable. Base64 in a STREAM may contain it anywhere.
func (t *eventReader) trimText(text string) string {
	if len(t.open) > 0 && t.open[len(t.open)-1] == "STREAM" {
		return strings.Join(strings.Fields(text), "")
	}
	return strings.TrimSpace(text)
}

// position describes the current place in the document for people.
func (t *eventReader) position() string {
	where := strings.Join(t.open, "/")
	if n := t.row; n > 0 {
		return fmt.Sprintf("%s, row %d", where, n)
	}
	return cmp.Or(where, "outside of VOTABLE")
}

// meaningfulAttributes returns the attributes in order, without declarations of namespaces and schemas.
func meaningfulAttributes(attrs []xml.Attr) []xml.Attr {
	var kept []xml.Attr
	for _, a := range attrs {
		if a.Name.Space == "xmlns" || a.Name.Local == "xmlns" || a.Name.Local == "schemaLocation" ||
			a.Name.Local == "noNamespaceSchemaLocation" {
			continue
		}
		kept = append(kept, a)
	}
	slices.SortFunc(kept, func(a, b xml.Attr) int {
		return cmp.Or(cmp.Compare(a.Name.Space, b.Name.Space), cmp.Compare(a.Name.Local, b.Name.Local))
	})
	return kept
}

// isCreationInfo reports whether an element describes when, where or by whom the file was made. These are a PARAM or
// INFO with the UCD time.creation, the run time of a program (Source-Extractor: time.event.end;meta.software), and
// its User, Host and Path. A name without a UCD, such as "date", can be that of an observation.
func isCreationInfo(e *xml.StartElement) bool {
	if e.Name.Local != "PARAM" && e.Name.Local != "INFO" {
		return false
	}
	var name, ucd string
	for _, a := range e.Attr {
		switch a.Name.Local {
		case "name":
			name = strings.ToLower(a.Value)
		case "ucd":
			ucd = strings.ToLower(a.Value)
		}
	}
	first, second, _ := strings.Cut(ucd, ";")
	switch {
	case first == "time.creation":
		return true
	case strings.HasPrefix(first, "time.") && second == "meta.software":
		return true
	case ucd == "meta.curation" && (name == "user" || name == "host"), ucd == "meta.dataset" && name == "path":
		return true
	}
	return false
}
