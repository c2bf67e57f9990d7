package preview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"consort/shared/meter"
	"consort/shared/returned"
	"consort/shared/table"
	"consort/shared/votable"
	"consort/shared/xmltext"
)

// MaxConverted is the size in bytes of the largest table of text that becomes a VOTable.
const MaxConverted = 256 << 20

// Conversion turns a table of text into a VOTable, which all programs of the virtual observatory read.
type Conversion struct {
	file   File
	format TableFormat
	fields []votable.Field

	Memory int64 // bytes that Write needs, besides small buffers
}

// ErrNoTable is returned for a file that cannot be converted.
var ErrNoTable = errors.New("the file cannot be read as a table")

func (c *Conversion) readTable(hold *meter.Hold) (*table.Reader, error) {
	file := io.NewSectionReader(c.file, 0, c.file.Size)
	if c.format == FixedTable {
		return table.NewFixedReader(file, hold)
	}
	return table.NewReader(file, c.file.tableOptions(hold))
}

// NewConversion reads the whole table, because each cell can change the type of its column.
func NewConversion(ctx context.Context, f File) (*Conversion, error) {
	p, err := Make(ctx, f, 0)
	if err != nil {
		return nil, err
	}
	c, hold := &Conversion{file: f, format: p.TableFormat}, meter.NewHold(ctx)
	defer hold.Release()
	r, err := c.readTable(hold)
	if err != nil {
		return nil, cmp.Or(hold.Err(), fmt.Errorf("%w: %w", ErrNoTable, err))
	}
	types := make([]returned.Type, len(r.Columns))
	for hold.Err() == nil {
		row, err := r.Next()
		if err == io.EOF {
			c.fields, c.Memory = fieldsOf(r.Columns, types), int64(hold.Bytes())
			return c, nil
		}
		if err != nil && (!errors.Is(err, table.ErrCells) || len(row.Cells) > len(types)) { // missing cells are empty
			return nil, cmp.Or(hold.Err(), fmt.Errorf("%w: %w", ErrNoTable, err))
		}
		for i, cell := range row.Cells {
			if text, t := parseCell(r.Columns[i], cell); text != "" {
				types[i] = types[i].With(t)
			}
		}
	}
	return nil, hold.Err()
}

// parseCell also reads a decimal comma in a column of numbers, unless the comma could separate thousands.
func parseCell(c table.Column, cell string) (string, returned.Type) {
	if whole, decimals, found := strings.Cut(cell, ","); found && c.Numeric && (len(decimals) != 3 || whole == "0") {
		if text, t := returned.ParseNumber(whole + "." + decimals); t == returned.Number {
			return text, t
		}
	}
	return returned.ParseCell(c, cell)
}

var datatypes = map[returned.Type]votable.Datatype{
	returned.Whole: votable.Long, returned.Number: votable.Double, returned.Boolean: votable.Boolean,
}

func fieldsOf(columns []table.Column, types []returned.Type) (fields []votable.Field) {
	for i, c := range columns {
		f := votable.Field{
			Name: cmp.Or(cleanLine(c.Name), "col"+strconv.Itoa(i+1)), Datatype: datatypes[types[i]], Unit: c.Unit,
			Description: c.Description, UCD: strings.ReplaceAll(c.UCD, " ", ""),
		}
		if f.Datatype == "" {
			f.Datatype, f.Arraysize = votable.UnicodeChar, "*"
		}
		fields = append(fields, f)
	}
	return fields
}

// Write writes the VOTable, row by row.
func (c *Conversion) Write(out io.Writer) error {
	r, err := c.readTable(nil)
	if err != nil {
		return err
	}

	w, err := votable.NewWriter(out, votable.Meta{Name: c.file.Name, Fields: c.fields})
	if err != nil {
		return err
	}
	for cells := make([]any, len(c.fields)); ; clear(cells) {
		row, err := r.Next()
		if err == io.EOF {
			return w.Close()
		} else if err != nil && !errors.Is(err, table.ErrCells) {
			return err
		}
		for i, cell := range row.Cells {
			cells[i] = c.cell(i, r.Columns[i], cell)
		}
		if err := w.Row(cells...); err != nil {
			return err
		}
	}
}

func (c *Conversion) cell(i int, column table.Column, cell string) any {
	text, _ := parseCell(column, cell)
	switch datatype := c.fields[i].Datatype; {
	case datatype == votable.UnicodeChar && !xmltext.Legal(cell):
		return strings.ToValidUTF8(strings.Map(visible, cell), "")
	case datatype == votable.UnicodeChar:
		return cell
	case text == "":
		return nil
	case datatype == votable.Boolean:
		return text == "true"
	}
	return votable.Digits(text)
}
