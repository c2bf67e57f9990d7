package votable

import (
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"consort/shared/lazyregexp"
	"consort/shared/xmltext"
)

const (
	start = xmltext.Header + `<VOTABLE version="1.4" xmlns="` + Namespace + `">` + "\n"

	// flushAt is the number of buffered bytes at which they are written.
	flushAt = 32 << 10

	// timestamp is DALI's format, with microseconds.
	timestamp = "2006-01-02T15:04:05.000000Z"
)

// Writer writes a table, or several one after another, row by row. It is not safe for concurrent use.
type Writer struct {
	w        io.Writer
	columns  []column
	services []Service
	buf      []byte
	closed   bool
	err      error // first error of w, returned by all later calls
}

type column struct {
	Field
	maxLength int // in characters; -1: no limit
}

// NewWriter starts a document with QUERY_STATUS=OK and the table that m describes. Its errors wrap ErrField; nothing
// has been written to w then.
func NewWriter(w io.Writer, m Meta) (*Writer, error) {
	columns, err := newColumns(m.Fields)
	if err != nil {
		return nil, err
	}
	head := appendHead(make([]byte, 0, flushAt+4096), &m)
	return &Writer{w: w, columns: columns, services: m.Services, buf: head}, nil
}

// NextTable ends the current table and starts another one in the same RESOURCE. It ignores m.Infos and m.Utype,
// which belong to the RESOURCE. After an error that wraps ErrField, the current table continues.
func (w *Writer) NextTable(m Meta) error {
	if w.err != nil {
		return w.err
	}
	if w.closed {
		return ErrClosed
	}
	columns, err := newColumns(m.Fields)
	if err != nil {
		return err
	}
	w.columns, m.Services = columns, nil
	w.buf = appendTable(append(w.buf, tableEnd...), &m)
	if len(w.buf) >= flushAt {
		w.flush()
	}
	return w.err
}

const tableEnd = "</TABLEDATA></DATA></TABLE>\n"

func newColumns(fields []Field) ([]column, error) {
	if len(fields) == 0 {
		return nil, fmt.Errorf("%w: a table needs at least one column", ErrField)
	}
	var columns []column
	for _, f := range fields {
		c, err := newColumn(f)
		if err != nil {
			return nil, err
		}
		columns = append(columns, c)
	}
	return columns, nil
}

var sizePattern = lazyregexp.New(`^(?:([1-9][0-9]{0,8})?\*|[1-9][0-9]{0,8}|)$`)

func newColumn(f Field) (column, error) {
	c := column{Field: f, maxLength: 1}
	bad := func(format string, args ...any) (column, error) {
		return column{}, fmt.Errorf("%w %.80q: %s", ErrField, f.Name, fmt.Sprintf(format, args...))
	}
	if strings.TrimSpace(f.Name) == "" {
		return bad("the name is missing")
	}

	switch f.Datatype {
	case Char, UnicodeChar:
		if !sizePattern.MatchString(f.Arraysize) {
			return bad("arraysize %.80q must be *, a number, or a number followed by *", f.Arraysize)
		}
		if f.Arraysize == "*" {
			c.maxLength = -1
		} else if f.Arraysize != "" {
			c.maxLength, _ = strconv.Atoi(strings.TrimSuffix(f.Arraysize, "*")) // sizePattern has checked it
		}
	case Boolean, UnsignedByte, Short, Int, Long, Float, Double:
		if f.Arraysize != "" {
			return bad("arrays of %s are not supported", f.Datatype)
		}
	default:
		return bad("datatype %.80q is not supported", string(f.Datatype))
	}
	return c, nil
}

func appendHead(dst []byte, m *Meta) []byte {
	dst = append(dst, start+`<RESOURCE type="results"`...)
	dst = appendAttr(dst, "utype", m.Utype)
	dst = append(dst, ">\n"...)
	dst = appendInfo(dst, Info{Name: queryStatus, Value: string(OK)})
	for _, i := range m.Infos {
		dst = appendInfo(dst, i)
	}
	return appendTable(dst, m)
}

func appendTable(dst []byte, m *Meta) []byte {
	dst = append(dst, "<TABLE"...)
	dst = appendAttr(dst, "name", m.Name)
	dst = appendAttr(dst, "utype", m.TableUtype)
	dst = append(dst, ">\n"...)
	dst = appendDescription(dst, m.Description)
	for _, f := range m.Fields {
		dst = appendField(dst, new(f.Standard()), readsColumn(m.Services, f.Name))
	}
	return append(dst, "<DATA><TABLEDATA>\n"...)
}

// appendField writes a column. Its ID is its name, because astropy names columns by their ID.
func appendField(dst []byte, f *Field, withID bool) []byte {
	dst = appendFieldAttrs(append(dst, "<FIELD"...), f)
	if withID {
		dst = appendAttr(dst, "ID", f.Name)
	}
	dst = appendDescription(append(dst, '>'), f.Description)
	return append(dst, "</FIELD>\n"...)
}

func appendFieldAttrs(dst []byte, f *Field) []byte {
	dst = appendAttr(dst, "name", f.Name)
	dst = appendAttr(dst, "datatype", string(f.Datatype))
	dst = appendAttr(dst, "arraysize", f.Arraysize)
	dst = appendAttr(dst, "unit", f.Unit)
	dst = appendAttr(dst, "ucd", f.UCD)
	dst = appendAttr(dst, "utype", f.Utype)
	return appendAttr(dst, "xtype", f.XType)
}

func appendDescription(dst []byte, text string) []byte {
	if text == "" {
		return dst
	}
	dst = append(dst, "<DESCRIPTION>"...)
	dst = xmltext.AppendText(dst, text)
	return append(dst, "</DESCRIPTION>"...)
}

// appendInfo writes name and value even when they are empty: the schema requires both.
func appendInfo(dst []byte, i Info) []byte {
	dst = append(dst, `<INFO name="`...)
	dst = xmltext.AppendAttr(dst, i.Name)
	dst = append(dst, `" value="`...)
	dst = xmltext.AppendAttr(dst, i.Value)
	dst = append(dst, `">`...)
	dst = xmltext.AppendText(dst, i.Text)
	return append(dst, "</INFO>\n"...)
}

func appendAttr(dst []byte, name, value string) []byte {
	if value == "" {
		return dst
	}
	dst = append(dst, ' ')
	dst = append(dst, name...)
	dst = append(dst, `="`...)
	dst = xmltext.AppendAttr(dst, value)
	return append(dst, '"')
}

// Digits is a number that is written as it is, so that it keeps all its digits.
type Digits string

// Row writes one row, with one cell for each column. A cell is a string, bool, int, int64, float64, Digits, time.Time
// or nil (null). Times are written in UTC; a zero time is null. Readers cannot distinguish empty text from null.
//
// After an error that wraps ErrCell, nothing of the row is written and the next row may follow. Any other error is
// final.
func (w *Writer) Row(cells ...any) error {
	if w.err != nil {
		return w.err
	}
	if w.closed {
		return ErrClosed
	}
	if len(cells) != len(w.columns) {
		return fmt.Errorf("%w: %d cells for %d columns", ErrCell, len(cells), len(w.columns))
	}

	row := append(w.buf, "<TR>"...)
	for i, cell := range cells {
		row = append(row, "<TD>"...)
		var err error
		if row, err = w.columns[i].append(row, cell); err != nil {
			return err
		}
		row = append(row, "</TD>"...)
	}

	w.buf = append(row, "</TR>\n"...)
	if len(w.buf) >= flushAt {
		w.flush()
	}
	return w.err
}

func (w *Writer) flush() {
	if w.err != nil {
		return
	}
	if _, err := w.w.Write(w.buf); err != nil {
		w.err = fmt.Errorf("write VOTable: %w", err)
	}
	w.buf = w.buf[:0]
}

// Close ends the document. It does not close the underlying writer.
func (w *Writer) Close() error { return w.end(nil) }

// CloseOverflow ends the document and marks it as cut off at a limit.
func (w *Writer) CloseOverflow() error {
	return w.end(&Info{Name: queryStatus, Value: string(Overflow)})
}

// CloseError ends the document and marks it as incomplete: writing failed after the first rows had been sent.
func (w *Writer) CloseError(message string) error {
	return w.end(&Info{Name: queryStatus, Value: string(Failed), Text: message})
}

func (w *Writer) end(status *Info) error {
	if w.closed {
		return w.err
	}
	w.closed = true
	w.buf = append(w.buf, tableEnd...)
	if status != nil {
		w.buf = appendInfo(w.buf, *status)
	}
	w.buf = append(w.buf, "</RESOURCE>"...)
	for i := range w.services {
		w.buf = appendService(w.buf, &w.services[i])
	}
	w.buf = append(w.buf, "</VOTABLE>\n"...)
	w.flush()
	return w.err
}

func (c *column) append(dst []byte, cell any) ([]byte, error) {
	switch v := cell.(type) {
	case nil:
		return dst, nil
	case string:
		return c.appendText(dst, v)
	case Digits:
		if c.Datatype != Long && c.Datatype != Double {
			return nil, c.mismatch(cell)
		}
		return xmltext.AppendText(dst, string(v)), nil
	case time.Time:
		if v.IsZero() {
			return dst, nil
		}
		return c.appendText(dst, v.UTC().Format(timestamp))
	case bool:
		if c.Datatype != Boolean {
			return nil, c.mismatch(cell)
		}
		return strconv.AppendBool(dst, v), nil
	case int:
		return c.appendInt(dst, int64(v))
	case int64:
		return c.appendInt(dst, v)
	case float64:
		return c.appendFloat(dst, v)
	}
	return nil, c.mismatch(cell)
}

func (c *column) mismatch(cell any) error {
	return fmt.Errorf("%w: column %s of %s does not accept a %T", ErrCell, c.Name, c.Datatype, cell)
}

func (c *column) appendText(dst []byte, s string) ([]byte, error) {
	if c.Datatype != Char && c.Datatype != UnicodeChar {
		return nil, c.mismatch(s)
	}
	if !xmltext.Legal(s) {
		return nil, fmt.Errorf("%w: column %s: text %.80q has characters that XML does not allow", ErrCell, c.Name, s)
	}

	units := 0 // unicodeChar counts UTF-16 units
	for _, r := range s {
		if units++; r > 0xFFFF {
			units++
		}
		if r > 0x7F && c.Datatype == Char {
			return nil, fmt.Errorf("%w: column %s of char: text %.80q is not ASCII", ErrCell, c.Name, s)
		}
	}

	if c.maxLength >= 0 && units > c.maxLength {
		return nil, fmt.Errorf("%w: column %s: text %.80q is longer than %d characters", ErrCell, c.Name, s, c.maxLength)
	}
	return xmltext.AppendText(dst, s), nil
}

func (c *column) appendInt(dst []byte, v int64) ([]byte, error) {
	low, high := int64(math.MinInt64), int64(math.MaxInt64)
	switch c.Datatype {
	case UnsignedByte:
		low, high = 0, math.MaxUint8
	case Short:
		low, high = math.MinInt16, math.MaxInt16
	case Int:
		low, high = math.MinInt32, math.MaxInt32
	case Long:
	case Float, Double:
		return c.appendFloat(dst, float64(v))
	default:
		return nil, c.mismatch(v)
	}

	if v < low || v > high {
		return nil, fmt.Errorf("%w: column %s of %s: %d is out of range", ErrCell, c.Name, c.Datatype, v)
	}
	return strconv.AppendInt(dst, v, 10), nil
}

func (c *column) appendFloat(dst []byte, v float64) ([]byte, error) {
	bits := 64
	switch c.Datatype {
	case Float:
		bits = 32
		if math.Abs(v) > math.MaxFloat32 && !math.IsInf(v, 0) {
			return nil, fmt.Errorf("%w: column %s of float: %g is out of range", ErrCell, c.Name, v)
		}
	case Double:
	default:
		return nil, c.mismatch(v)
	}
	return strconv.AppendFloat(dst, v, 'g', -1, bits), nil // VOTable also writes NaN, +Inf and -Inf
}
