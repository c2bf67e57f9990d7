package table

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"consort/shared/fits"
	"consort/shared/meter"
	"consort/shared/votable"
)

// datatypes has the datatype for each code of TFORMn in a binary table.
var datatypes = map[byte]votable.Datatype{
	'L': votable.Boolean, 'X': votable.Bit, 'B': votable.UnsignedByte, 'I': votable.Short, 'J': votable.Int,
	'K': votable.Long, 'A': votable.Char, 'E': votable.Float, 'D': votable.Double, 'C': votable.FloatComplex,
	'M': votable.DoubleComplex,
}

// textDatatypes is datatypes for a table of text.
var textDatatypes = map[byte]votable.Datatype{
	'A': votable.Char, 'I': votable.Long, 'F': votable.Double, 'E': votable.Double, 'D': votable.Double,
}

// fitsTable reads the rows of one HDU.
type fitsTable struct {
	header      *fits.Header
	data        io.ReaderAt
	columns     []fitsColumn
	width, rows int64
	maxCell     int64 // bytes; 0: cells are whole

	row  int64           // the next one, from 0
	size int64           // bytes read of this row
	text int             // bytes of its cells so far
	need func(int) error // counts memory
}

type fitsColumn struct {
	fits.Column
	votable.Binary
	nullText string // in a table of text
}

// NewFITSReader returns a reader of one HDU, for callers that find HDUs themselves. Of each cell it reads at most
// maxCell bytes, a multiple of 16; the text of a longer cell ends with "…". With 0, cells are whole.
func NewFITSReader(h *fits.Header, data io.ReaderAt, maxCell int64, hold *meter.Hold) (*Reader, error) {
	r := &Reader{Format: FITS}
	t := &fitsTable{header: h, data: data, maxCell: maxCell, need: hold.Peak()}
	r.source = t
	return r, t.describe(r)
}

func (t *fitsTable) nextTable(*Reader) error { return io.EOF }

func (t *fitsTable) notes() []string { return nil }

func (t *fitsTable) describe(r *Reader) error {
	h := t.header
	if h.Text("ZTABLE") == "T" {
		return fmt.Errorf("%w: the table is compressed; unpack it with funpack", ErrUnsupported)
	}
	places, err := h.Columns()
	if err != nil {
		return err
	}
	if t.width = h.Integer("NAXIS1", 0); t.width > 0 {
		t.rows = h.Integer("NAXIS2", 0)
	}

	r.Name, r.Total, r.Columns = h.Text("EXTNAME"), t.rows, nil
	for _, place := range places {
		c := newFITSColumn(h, place)
		t.columns, r.Columns = append(t.columns, c), append(r.Columns, c.describe(h))
	}
	return nil
}

func newFITSColumn(h *fits.Header, place fits.Column) fitsColumn {
	c, n := fitsColumn{Column: place}, place.Number
	c.Datatype, c.Scale, c.Zero = datatypes[c.Code], h.Float("TSCAL"+n, 1), h.Float("TZERO"+n, 0)
	if h.IsTextTable() {
		c.Datatype, c.nullText = textDatatypes[c.Code], h.Text("TNULL"+n)
	} else if null, err := strconv.ParseInt(h.Text("TNULL"+n), 10, 64); err == nil {
		c.Null = &null
	}
	return c
}

// describe also uses the comment of the name, where Source-Extractor, for example, has its descriptions.
func (c *fitsColumn) describe(h *fits.Header) Column {
	n := c.Number
	name := h.Card("TTYPE" + n)
	if strings.HasPrefix(name.Comment, "label for") { // what libraries write for all columns
		name.Comment = ""
	}
	return Column{
		Name: name.Value, Unit: h.Text("TUNIT" + n), UCD: h.Text("TUCD" + n),
		Description: cmp.Or(h.Text("TCOMM"+n), name.Comment), Datatype: string(c.Datatype),
		Numeric: isNumberType(c.Datatype) && (h.IsTextTable() || c.Length == 1 && !c.InHeap),
	}
}

func (t *fitsTable) next() ([]string, int64, error) {
	if t.row >= t.rows {
		return nil, 0, io.EOF
	}
	t.size, t.text = 0, 0
	cells := make([]string, len(t.columns))
	for i := range cells {
		var err error
		if cells[i], err = t.cell(&t.columns[i]); err != nil {
			return nil, 0, &Error{Row: t.row + 1, Column: i + 1, Err: err}
		}
	}
	t.row++
	return cells, 0, nil
}

func (t *fitsTable) cell(c *fitsColumn) (string, error) {
	offset, length, size := t.row*t.width+c.Offset, c.Length, c.Size
	if c.InHeap && size > 0 {
		descriptor, err := t.read(offset, size)
		if err != nil {
			return "", err
		}
		if length, offset, err = t.header.Array(descriptor); err != nil {
			return "", err
		}
		size = c.Datatype.Size(length)
	}
	data, err := t.read(offset, min(size, cmp.Or(t.maxCell, size)))
	if err != nil {
		return "", err
	}

	if err := t.need(t.text + c.Memory(int64(len(data)))); err != nil {
		return "", err
	}
	var text string
	if t.header.IsTextTable() {
		text = c.textCell(data)
	} else {
		text = c.Text(data, length)
	}
	if t.text += len(text); len(text) > votable.MaxCellText || t.text > votable.MaxRowText {
		return "", votable.ErrLongRow
	}
	// A text that is shorter than its data has ended before the padding.
	if int64(len(data)) < size && (c.Datatype != votable.Char || len(text) >= len(data)-1) {
		text += " …"
	}
	return text, nil
}

func (t *fitsTable) read(offset, size int64) ([]byte, error) {
	if t.size += size; t.size > maxRow {
		return nil, errLongRow
	}
	if err := t.need(t.text + int(size)); err != nil {
		return nil, err
	}
	data := make([]byte, size)
	if size == 0 {
		return data, nil
	}
	if n, err := t.data.ReadAt(data, offset); n < len(data) {
		return nil, fits.Short(err)
	}
	return data, nil
}

// textCell returns a cell of a table of text. A number stays as it is written, unless the header changes its value.
func (c *fitsColumn) textCell(data []byte) string {
	text := strings.TrimSpace((&votable.Binary{Datatype: votable.Char}).Text(data, 0))
	if text == c.nullText {
		return ""
	}
	needsPoint := c.Decimals > 0 && c.Code != 'I' && !strings.Contains(text, ".") // FITS 4.0, section 7.2.5
	if c.Code == 'A' || !needsPoint && c.Scale == 1 && c.Zero == 0 {
		return text
	}

	digits, exponent, _ := strings.Cut(strings.Replace(strings.ToUpper(text), "D", "E", 1), "E")
	power, err := strconv.Atoi(cmp.Or(exponent, "0"))
	if needsPoint {
		power -= c.Decimals
	}
	if v, parseErr := strconv.ParseFloat(digits+"E"+strconv.Itoa(power), 64); err == nil && parseErr == nil {
		return c.Scaled(v)
	}
	return text
}
