package fits

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Column is the place of a column in the rows of a table.
type Column struct {
	Number string // the n of its keywords, such as TTYPEn
	Code   byte   // the type of its values in TFORMn
	Length int64  // number of values, or of characters in a table of text
	Offset int64  // in the row
	Size   int64  // bytes in the row

	InHeap   bool // the row has only the length and place of the values: see Header.Array
	Decimals int  // in a table of text: digits after the decimal point of a number that has none
}

// bitsOf has the size of each type of a binary table (table 18).
var bitsOf = map[byte]int64{
	'L': 8, 'X': 1, 'B': 8, 'I': 16, 'J': 32, 'K': 64, 'A': 8, 'E': 32, 'D': 64, 'C': 64, 'M': 128, 'P': 64, 'Q': 128,
}

// IsTable reports whether the HDU is a table, and not a compressed image in the form of one.
func (h *Header) IsTable() bool {
	kind := h.Text("XTENSION")
	return (kind == "BINTABLE" || kind == "A3DTABLE" || kind == "TABLE") && h.Text("ZIMAGE") != "T"
}

// IsTextTable reports whether the HDU is an ASCII table.
func (h *Header) IsTextTable() bool { return h.Text("XTENSION") == "TABLE" }

// Columns returns the columns of a table. All are inside of its rows.
func (h *Header) Columns() ([]Column, error) {
	var columns []Column
	end := int64(0)
	for i := range min(h.Integer("TFIELDS", 0), 999) {
		c := Column{Number: strconv.FormatInt(i+1, 10), Offset: end}
		form, parse := h.Text("TFORM"+c.Number), c.parseBinaryForm
		if h.IsTextTable() {
			c.Offset, parse = h.Integer("TBCOL"+c.Number, 0)-1, c.parseTextForm
		}
		if !parse(strings.ToUpper(form)) {
			return nil, fmt.Errorf("TFORM%s has the unknown format %q", c.Number, form)
		}
		if end = c.Offset + c.Size; c.Offset < 0 || c.Offset > MaxSize || end > h.Integer("NAXIS1", 0) {
			return nil, fmt.Errorf("according to the header, column %d lies outside the table's rows", i+1)
		}
		columns = append(columns, c)
	}
	return columns, nil
}

// parseBinaryForm reads, for example, "D", "12A" or "1PE(100)".
func (c *Column) parseBinaryForm(form string) bool {
	codes := strings.TrimLeft(form, "0123456789")
	length, err := strconv.ParseInt(cmp.Or(form[:len(form)-len(codes)], "1"), 10, 32)
	if err != nil || codes == "" || bitsOf[codes[0]] == 0 {
		return false
	}
	c.Code, c.Length, c.Size = codes[0], length, (bitsOf[codes[0]]*length+7)/8
	if c.Code != 'P' && c.Code != 'Q' {
		return true
	}
	if len(codes) < 2 || length > 1 {
		return false
	}
	c.Code, c.InHeap = codes[1], true
	return bitsOf[c.Code] > 0 && c.Code != 'P' && c.Code != 'Q'
}

// parseTextForm reads, for example, "A8" or "F6.2".
func (c *Column) parseTextForm(form string) bool {
	if form == "" || !strings.Contains("AIFED", form[:1]) {
		return false
	}
	digits, decimals, _ := strings.Cut(form[1:], ".")
	width, err := strconv.ParseUint(digits, 10, 31)
	c.Code, c.Length, c.Size = form[0], int64(width), int64(width)
	c.Decimals, _ = strconv.Atoi(decimals)
	return err == nil
}

// Array returns the number of values of a cell in the heap, and their offset in the data of the HDU. The descriptor is
// what the row has for the cell.
func (h *Header) Array(descriptor []byte) (length, offset int64, err error) {
	if len(descriptor) == 8 {
		length, offset = int64(binary.BigEndian.Uint32(descriptor)), int64(binary.BigEndian.Uint32(descriptor[4:]))
	} else {
		length, offset = int64(binary.BigEndian.Uint64(descriptor)), int64(binary.BigEndian.Uint64(descriptor[8:]))
	}
	heap := h.Integer("THEAP", Multiply(h.Integer("NAXIS1", 0), h.Integer("NAXIS2", 0)))
	if min(length, offset, heap) < 0 || length > math.MaxInt32 || max(offset, heap) > MaxSize {
		return 0, 0, ErrSize
	}
	return length, heap + offset, nil
}
