package export

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"

	"consort/coordinator/command"
	"consort/shared/config"
	"consort/shared/fits"
	"consort/shared/meter"
	"consort/shared/returned"
)

const (
	maxFITSColumns = 999
	maxFITSRow     = 16 << 20 // bytes

	// All cells of a column are as wide as the longest. Above freeFITS bytes, that may not multiply a table by more.
	freeFITS   = 1 << 30
	maxPadding = 20

	maxCardText = 68 // characters of a string in one card

	// fitsNull is an empty cell in a column of whole numbers.
	fitsNull = math.MinInt64
)

// isFlagWithGaps reports whether a column has truth values and empty cells. astropy would read these as false.
func (f *File) isFlagWithGaps(c *column) bool {
	return c.kind() == returned.Boolean && c.filled < f.table.length
}

func prepareFITS(f *File) error {
	if len(f.columns) > maxFITSColumns {
		return fmt.Errorf("%w: the table has %d columns, and FITS allows %d; choose another format", command.ErrInvalid,
			len(f.columns), maxFITSColumns)
	}
	if err := f.checkPadding(); err != nil {
		return err
	}
	f.note(`FITS has only ASCII, so other characters in %s are written as escapes, such as \u00e9`,
		func(c *column) bool { return c.isText() && c.unicode })
	f.note("numbers in %s are rounded to 64 bits; the other formats have all digits",
		func(c *column) bool { return c.kind() == returned.Number && c.inexact })
	f.note("true and false in %s are written as 1 and 0, because some cells are empty", f.isFlagWithGaps)
	return nil
}

func (f *File) checkPadding() error {
	var width, content int64
	var widest *column
	most := 0
	for i := range f.columns {
		c := &f.columns[i]
		_, size := f.fitsForm(c)
		if width, content = width+int64(size), content+c.bytes+cellSize*f.table.length; size > most {
			widest, most = c, size
		}
	}
	if width > maxFITSRow || width*f.table.length > max(freeFITS, maxPadding*content) {
		return meter.Limitf("FITS pads each cell of column %.70s to the longest cell, which has %d bytes, so the "+
			"table would be too large. A row may have %s, and the file may have %s or %d times the size of its "+
			"unpadded data; choose another format",
			widest.name, most, config.Size(maxFITSRow), config.Size(freeFITS), maxPadding)
	}
	f.rowMemory = 2 * int(width)
	return nil
}

func writeFITS(f *File, w *bufio.Writer) error {
	var primary header
	primary.number("SIMPLE", "T")
	primary.number("BITPIX", 8)
	primary.number("NAXIS", 0)
	primary.number("EXTEND", "T")
	w.WriteString(primary.end())

	h, width := f.tableHeader()
	w.WriteString(h.end())
	if err := f.writeRows(w, "", "", f.appendFITSCell); err != nil {
		return err
	}
	_, err := w.Write(make([]byte, padding(int64(width)*f.table.length)))
	return err
}

func padding(size int64) int { return int((fits.BlockSize - size%fits.BlockSize) % fits.BlockSize) }

// fitsForm returns TFORMn of a column, and its bytes.
func (f *File) fitsForm(c *column) (form string, size int) {
	switch kind := c.kind(); {
	case kind == returned.Whole || f.isFlagWithGaps(c):
		return "K", 8
	case kind == returned.Number:
		return "D", 8
	case kind == returned.Boolean:
		return "L", 1
	}
	return fmt.Sprint(max(c.width, 1), "A"), max(c.width, 1)
}

// tableHeader returns the header of the table, and the bytes of a row.
func (f *File) tableHeader() (h *header, width int) {
	var columns header
	for i := range f.columns {
		c, n := &f.columns[i], strconv.Itoa(i+1)
		form, size := f.fitsForm(c)
		width += size
		columns.text("TTYPE"+n, c.name)
		columns.text("TFORM"+n, form)
		columns.text("TUNIT"+n, c.unit)
		columns.text("TUCD"+n, c.ucd)
		columns.text("TCOMM"+n, c.description)
		if form == "K" && c.filled < f.table.length {
			columns.number("TNULL"+n, int64(fitsNull))
		}
	}

	h = new(header)
	h.text("XTENSION", "BINTABLE")
	h.number("BITPIX", 8)
	h.number("NAXIS", 2)
	h.number("NAXIS1", width)
	h.number("NAXIS2", f.table.length)
	h.number("PCOUNT", 0)
	h.number("GCOUNT", 1)
	h.number("TFIELDS", len(f.columns))
	h.text("EXTNAME", f.table.name)
	h.text("LONGSTRN", "OGIP 1.0")
	h.cards.WriteString(columns.cards.String())
	for _, fact := range f.table.origin {
		for i, text := range fact.texts {
			if fact.isList {
				h.text(fmt.Sprint(fact.keyword, i+1), text)
			} else {
				h.text(fact.keyword, text)
			}
		}
	}
	for _, note := range f.Notes {
		h.comment(note)
	}
	return h, width
}

func (f *File) appendFITSCell(row []byte, c *column, cell string) []byte {
	switch kind := c.kind(); {
	case kind == returned.Text:
		if c.unicode {
			cell = escaped(cell)
		}
		return append(append(row, cell...), make([]byte, max(c.width, 1)-len(cell))...)
	case kind == returned.Number:
		number := math.NaN()
		if cell != "" {
			number, _ = strconv.ParseFloat(cell, 64) // a note names numbers that are too large
		}
		return binary.BigEndian.AppendUint64(row, math.Float64bits(number))
	case kind == returned.Boolean && !f.isFlagWithGaps(c):
		return append(row, strings.ToUpper(cell[:1])...)
	}

	whole, _ := strconv.ParseInt(cell, 10, 64) // 0 for false
	switch cell {
	case "":
		whole = fitsNull
	case "true":
		whole = 1
	}
	return binary.BigEndian.AppendUint64(row, uint64(whole))
}

// header collects the cards of a header (FITS 4.0, section 4).
type header struct{ cards strings.Builder }

func (h *header) card(text string) { fmt.Fprintf(&h.cards, "%-*s", fits.CardSize, text) }

func (h *header) number(key string, value any) { h.card(fmt.Sprintf("%-8s= %20v", key, value)) }

// text adds a string unless it is empty. A long one continues in further cards.
func (h *header) text(key, text string) {
	start, part := fmt.Sprintf("%-8s= ", key), ""
	for _, r := range escaped(oneLine(text)) {
		next := strings.ReplaceAll(string(r), "'", "''")
		if len(part)+len(next) >= maxCardText {
			h.card(start + "'" + part + "&'")
			start, part = "CONTINUE  ", ""
		}
		part += next
	}
	if part != "" {
		h.card(fmt.Sprintf("%s'%-8s'", start, part))
	}
}

func (h *header) comment(text string) {
	const start = "COMMENT "
	for text = escaped(text); text != ""; {
		n := min(len(text), fits.CardSize-len(start))
		h.card(start + text[:n])
		text = text[n:]
	}
}

func (h *header) end() string {
	h.card("END")
	return h.cards.String() + strings.Repeat(" ", padding(int64(h.cards.Len())))
}
