package votable

import (
	"bufio"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"consort/shared/meter"
	"consort/shared/usertext"
	"consort/shared/xmltext"
)

// ErrDocument is returned for a document that is not a VOTable, is damaged, or is more complex than any real one.
var ErrDocument = errors.New("bad VOTable document")

const (
	maxToken   = 4 << 20 // bytes of one tag, one piece of text or one cell, because each is kept in memory
	maxColumns = 10_000
	maxInfos   = 20

	maxKept       = 32 << 20 // bytes of the open tags, the columns and the problems together
	maxAttributes = 100_000  // of one tag
	tokenCopies   = 5        // in the decoder and in the text of a cell, which both grow
	attributeSize = 150      // bytes of memory
)

var (
	errLongText   = fmt.Errorf("%w: a piece of text is longer than %d bytes", ErrDocument, maxToken)
	errLongRow    = fmt.Errorf("%w: %w", ErrDocument, ErrLongRow)
	errKept       = fmt.Errorf("%w: its tags and descriptions need more than %d bytes of memory", ErrDocument, maxKept)
	errAttributes = fmt.Errorf("%w: a tag has more than %d attributes", ErrDocument, maxAttributes)
)

// Reader reads the tables of a document, row by row. It supports TABLEDATA, BINARY and BINARY2 of all versions.
// The document may come from anybody: memory use is limited. It is not safe for concurrent use.
type Reader struct {
	in       *tokenReader
	xml      *xml.Decoder
	open     []string // names of the open elements
	text     []byte   // of the open cell, description or INFO
	info     Info     // the open INFO
	problems []Info
	table    readTable

	tagBytes     []int // for each open element, of its tag and those around it
	problemBytes int
	needKept     func(int) error // counts memory
}

// readTable is the table that a Reader is in.
type readTable struct {
	found  bool
	name   string
	fields []Field
	nulls  []string // the text that means "no value" in each column, or ""
	rows   int64
	line   int
	note   string
	stream *streamText
	binary *binaryRows // nil for TABLEDATA
	ended  bool
	bytes  int // of the name and the columns
}

// NewReader reads up to the first row. Its errors wrap ErrDocument, or are those of r.
func NewReader(r io.Reader) (*Reader, error) { return NewHeldReader(r, nil) }

// NewHeldReader is NewReader for a reader that counts its memory. It also has the errors of hold.
func NewHeldReader(r io.Reader, hold *meter.Hold) (*Reader, error) {
	in := &tokenReader{
		Reader: bufio.NewReaderSize(usertext.NewReader(r), 32<<10), needToken: hold.Peak(), needRow: hold.Peak(),
	}
	v := &Reader{in: in, xml: xml.NewDecoder(in), needKept: hold.Peak(), tagBytes: []int{0}}
	v.xml.CharsetReader = func(name string, in io.Reader) (io.Reader, error) {
		if _, err := usertext.XMLCharset(name, in); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrDocument, err)
		}
		return in, nil
	}
	if err := v.readHead(); err != nil {
		return nil, err
	}
	return v, nil
}

// HasTable reports whether the reader is in a table. A document that reports an error often has none.
func (v *Reader) HasTable() bool { return v.table.found }

// Name returns the name of the table, or "".
func (v *Reader) Name() string { return v.table.name }

// Fields returns the columns. Their datatypes and sizes can be ones that the Writer does not support.
func (v *Reader) Fields() []Field { return v.table.fields }

// Rows returns the number of rows that the document states, or -1.
func (v *Reader) Rows() int64 { return v.table.rows }

// Line returns the line on which the last row began, or 0 in a binary format.
func (v *Reader) Line() int { return v.table.line }

// Note returns why the reader cannot read the rows of this table, or "".
func (v *Reader) Note() string { return v.table.note }

// Problems returns the INFO elements so far that report an error, or rows that a service left out. Their Value is
// Failed or Overflow.
func (v *Reader) Problems() []Info { return v.problems }

// Next returns the cells of the next row as text, or io.EOF after the last row. A cell without value is empty. Values
// in a binary format become the text that TABLEDATA has for them. A damaged row can have more cells than columns.
func (v *Reader) Next() ([]string, error) {
	if v.table.ended {
		return nil, io.EOF
	}
	read := v.nextTextRow
	if v.table.binary != nil {
		read = v.table.binary.next
	}
	row, err := read()
	v.table.ended = err != nil
	return row, err
}

// NextTable skips to the first row of the next table, or returns io.EOF at the end of the document.
func (v *Reader) NextTable() error {
	if v.table.stream != nil {
		if _, err := io.Copy(io.Discard, v.table.stream); err != nil {
			return streamError(err, io.ErrUnexpectedEOF)
		}
	}
	if len(v.open) == 0 {
		return io.EOF
	}
	if err := v.readHead(); err != nil || v.table.found {
		return err
	}
	return io.EOF
}

// token returns the next token of the document and keeps track of the open elements.
func (v *Reader) token() (xml.Token, error) {
	v.in.bytes = 0
	token, err := v.xml.Token()
	var syntax *xml.SyntaxError
	switch {
	case err == io.EOF || errors.As(err, &syntax):
		return nil, fmt.Errorf("%w: %w", ErrDocument, err)
	case err != nil:
		return nil, err
	}

	switch t := token.(type) {
	case xml.StartElement:
		if len(v.open) == 0 && t.Name.Local != "VOTABLE" {
			return nil, fmt.Errorf("%w: its root is <%.80s>", ErrDocument, t.Name.Local)
		}
		if len(v.open) == xmltext.MaxDepth {
			return nil, fmt.Errorf("%w: %w", ErrDocument, xmltext.ErrDepth)
		}
		v.tagBytes = append(v.tagBytes, v.tagBytes[len(v.open)]+v.in.bytes+attributeSize*len(t.Attr))
		v.open = append(v.open, t.Name.Local)
		return token, v.countKept()
	case xml.EndElement:
		v.open, v.tagBytes = v.open[:len(v.open)-1], v.tagBytes[:len(v.open)]
	}
	return token, nil
}

// countKept counts what stays in memory while rows are read. The decoder keeps the names and namespaces of open tags.
func (v *Reader) countKept() error {
	bytes := v.tagBytes[len(v.open)] + v.table.bytes + v.problemBytes
	if bytes > maxKept {
		return errKept
	}
	return v.needKept(bytes)
}

// readHead reads up to the first row of the next table, to the end of a table without rows, or to the end.
func (v *Reader) readHead() error {
	v.table = readTable{rows: -1}
	for {
		token, err := v.token()
		if err != nil {
			return err
		}
		switch t := token.(type) {
		case xml.StartElement:
			if found, err := v.readHeadElement(&t); found || err != nil {
				return err
			}
		case xml.CharData:
			if n := len(v.open); n > 0 && (v.open[n-1] == "DESCRIPTION" || v.open[n-1] == "INFO") {
				if err := v.addText(t); err != nil {
					return err
				}
			}
		case xml.EndElement:
			v.finishHeadElement(t.Name.Local)
			if t.Name.Local == "TABLE" && v.table.found || len(v.open) == 0 {
				v.table.ended = true
				return nil
			}
		}
	}
}

func (v *Reader) finishHeadElement(name string) {
	switch fields := v.table.fields; {
	case name == "DESCRIPTION" && v.open[len(v.open)-1] == "FIELD" && len(fields) > 0:
		fields[len(fields)-1].Description = strings.TrimSpace(string(v.text))
		v.table.bytes += len(v.text)
	case name == "INFO" && len(v.problems) < maxInfos:
		info := Info{Name: v.info.Name, Value: strings.ToUpper(v.info.Value), Text: strings.TrimSpace(string(v.text))}
		if strings.EqualFold(info.Name, "Error") { // of Simple Cone Search, with the message as its value
			info.Value, info.Text = string(Failed), strings.TrimSpace(v.info.Value+" "+info.Text)
		} else if info.Name != queryStatus {
			return
		}
		if info.Value == string(Failed) || info.Value == string(Overflow) {
			v.problems, v.problemBytes = append(v.problems, info), v.problemBytes+len(info.Text)
		}
	}
}

// readHeadElement reports whether the rows begin after this start tag.
func (v *Reader) readHeadElement(e *xml.StartElement) (bool, error) {
	switch e.Name.Local {
	case "DESCRIPTION":
		v.text = v.text[:0]
	case "INFO":
		v.text, v.info = v.text[:0], Info{Name: attribute(e, "name"), Value: attribute(e, "value")}
	case "TABLE":
		v.table.found, v.table.name = true, attribute(e, "name")
		if n, err := strconv.ParseInt(attribute(e, "nrows"), 10, 64); err == nil && n >= 0 {
			v.table.rows = n
		}
	case "FIELD":
		if len(v.table.fields) == maxColumns {
			return false, fmt.Errorf("%w: more than %d columns", ErrDocument, maxColumns)
		}
		v.table.fields = append(v.table.fields, newField(e))
		v.table.nulls = append(v.table.nulls, "")
		v.table.bytes += v.in.bytes + 500
	case "VALUES":
		if n := len(v.open); v.open[n-2] == "FIELD" && len(v.table.nulls) > 0 {
			v.table.nulls[len(v.table.nulls)-1] = strings.TrimSpace(attribute(e, "null"))
			v.table.bytes += v.in.bytes
		}
	case "TABLEDATA":
		return true, nil
	case "STREAM":
		return true, v.openStream(e)
	}
	return false, nil
}

func newField(e *xml.StartElement) Field {
	return Field{
		Name: attribute(e, "name"), Datatype: Datatype(attribute(e, "datatype")), Arraysize: attribute(e, "arraysize"),
		Unit: attribute(e, "unit"), UCD: attribute(e, "ucd"), Utype: attribute(e, "utype"), XType: attribute(e, "xtype"),
	}
}

func attribute(e *xml.StartElement, name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name && a.Name.Space == "" {
			return a.Value
		}
	}
	return ""
}

// openStream prepares reading rows in a binary format. Rows in other files are never fetched.
func (v *Reader) openStream(e *xml.StartElement) error {
	v.table.stream = &streamText{in: v.in}
	format := v.open[max(len(v.open)-2, 0)]
	switch {
	case attribute(e, "href") != "":
		v.table.note = "the rows are in another file"
	case format != "BINARY" && format != "BINARY2":
		v.table.note = "the format of the rows is not supported: " + format
	case attribute(e, "encoding") != "base64":
		v.table.note = fmt.Sprintf("the encoding of the rows is not supported: %.80q", attribute(e, "encoding"))
	}
	if v.table.note != "" {
		v.table.ended = true
		return nil
	}
	var err error
	v.table.binary, err = newBinaryRows(v.table.stream, v.table.fields, v.table.nulls, format == "BINARY2")
	return err
}

// nextTextRow reads a TR element.
func (v *Reader) nextTextRow() ([]string, error) {
	row := make([]string, len(v.table.fields))
	column, bytes := -1, 0
	for {
		token, err := v.token()
		if err != nil {
			return nil, err
		}
		switch t := token.(type) {
		case xml.StartElement:
			switch t.Name.Local {
			case "TR":
				line, _ := v.xml.InputPos()
				v.table.line = line + v.in.streamLines
			case "TD":
				column++
				v.text = v.text[:0]
			}
		case xml.CharData:
			if v.open[len(v.open)-1] == "TD" {
				if err := v.addText(t); err != nil {
					return nil, err
				}
			}
		case xml.EndElement:
			switch t.Name.Local {
			case "TD":
				if bytes += len(v.text); bytes > MaxRowText {
					return nil, errLongRow
				}
				if err := v.in.needRow(bytes); err != nil {
					return nil, err
				}
				if column < len(v.table.fields) {
					v.finishCell(row, column)
				} else if column < maxColumns {
					row = append(row, string(v.text))
				}
			case "TR":
				return row, nil
			case "TABLEDATA":
				return nil, io.EOF
			}
		}
	}
}

// addText adds a piece of text to the open cell or description. Comments can split a text into very many pieces.
func (v *Reader) addText(piece []byte) error {
	if len(v.text)+len(piece) > maxToken {
		return errLongText
	}
	v.text = append(v.text, piece...)
	return v.in.needToken(tokenCopies * len(v.text))
}

func (v *Reader) finishCell(row []string, column int) {
	row[column] = string(v.text)
	switch t := v.table.fields[column]; {
	case t.Datatype == Char || t.Datatype == UnicodeChar:
	case t.Datatype == Boolean && len(strings.TrimSpace(row[column])) == 1:
		row[column] = string(appendBoolean(nil, strings.TrimSpace(row[column])[0])) // T, 1, F, 0 or ?
	default:
		row[column] = strings.TrimSpace(row[column])
	}
	if row[column] == v.table.nulls[column] {
		row[column] = ""
	}
}

// tokenReader fails when a token is too large to keep in memory. xml.Decoder reads single bytes of it and nothing
// ahead, so Reader.in can be read directly after any token.
type tokenReader struct {
	*bufio.Reader
	bytes       int // of the current token so far
	streamLines int // line ends in STREAM elements, which the decoder has not read

	attributes  int  // since the last "<"
	afterEquals bool // a quote begins the value of an attribute

	needToken, needRow func(int) error // count memory
}

// ReadByte implements io.ByteReader.
func (r *tokenReader) ReadByte() (byte, error) {
	if r.bytes++; r.bytes > maxToken {
		return 0, errLongText
	}
	if r.bytes%1024 == 0 {
		if err := r.needToken(tokenCopies*r.bytes + attributeSize*r.attributes); err != nil {
			return 0, err
		}
	}
	c, err := r.Reader.ReadByte()
	switch {
	case c == '<':
		r.attributes = 0
	case r.afterEquals && (c == '"' || c == '\''):
		if r.attributes++; r.attributes > maxAttributes {
			return 0, errAttributes
		}
	}
	r.afterEquals = c == '=' || r.afterEquals && c <= ' '
	return c, err
}
