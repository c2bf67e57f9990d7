package preview

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"consort/shared/meter"
	"consort/shared/table"
)

// Table is the beginning of a table. Each row has one cell for each column.
type Table struct {
	Columns   []Column
	Rows      [][]string // an empty cell has no value
	Total     int64      // number of rows of the whole table; -1 if unknown
	More      bool       // the table has more rows
	Hidden    int        // number of further columns
	Shortened bool       // a cell shows only its beginning
}

// Column describes a column. All fields but Name can be empty.
type Column struct {
	Name, Unit, Description string
	Numeric                 bool
}

const (
	maxColumns = 300

	// maxTables is the memory of all cells of a preview in bytes. FITS tables can describe many cells with few bytes.
	maxTables  = 2 << 20
	cellMemory = 16 // of an empty cell

	maxCSV = 512 << 10 // bytes read of a table of text
	maxXML = 1 << 20   // bytes read of a VOTable

	// maxCounted is the number of cells after which rows are not counted any more: a row of many empty cells can be tiny.
	maxCounted = 1_000_000

	maxNamed = 10 // further tables that a note names
)

// room is the memory in bytes that the cells of a preview may still use.
type room int

// newTable returns a table without rows.
func newTable(r *table.Reader) *Table {
	t := &Table{Total: r.Total}
	for _, c := range r.Columns {
		t.addColumn(Column{cleanLine(c.Name), cleanLine(c.Unit), cleanLine(c.Description), c.Numeric})
	}
	return t
}

func (t *Table) addColumn(c Column) {
	if len(t.Columns) == maxColumns {
		t.Hidden++
		return
	}
	if c.Name == "" {
		c.Name = "column " + strconv.Itoa(len(t.Columns)+1)
	}
	t.Columns = append(t.Columns, c)
	for i := range t.Rows {
		t.Rows[i] = append(t.Rows[i], "")
	}
}

// add adds a row, or returns false if there is no room for it. Missing cells become empty, surplus ones get columns.
func (t *Table) add(r *room, cells []string) bool {
	for len(t.Columns)+t.Hidden < len(cells) {
		t.addColumn(Column{})
	}
	row := make([]string, len(t.Columns))
	size := room(0)
	for i := range row {
		if i < len(cells) {
			row[i] = cleanLine(cells[i])
			t.Shortened = t.Shortened || len(cells[i]) > maxCell && strings.HasSuffix(row[i], cutMark)
		}
		size += room(len(row[i]) + cellMemory)
	}
	if *r -= size; *r < 0 {
		t.More = true
		return false
	}
	t.Rows = append(t.Rows, row)
	return true
}

// fill adds at most the given number of rows. If count is set, it reads the others, too, for the total. It returns the
// first row with a wrong number of cells, and the error that has ended the rows.
func (t *Table) fill(r *table.Reader, free *room, rows int, count bool) (ragged, err error) {
	most := maxCounted / int64(len(r.Columns)+1)
	for n := int64(0); !t.More || count && n < most; n++ {
		row, err := r.Next()
		switch {
		case err == io.EOF:
			t.Total = n
			return ragged, nil
		case err != nil && !errors.Is(err, table.ErrCells):
			t.More = true
			return ragged, err
		case t.More || len(t.Rows) == rows || !t.add(free, row.Cells):
			t.More = true
		}
		if ragged == nil {
			ragged = err
		}
	}
	return ragged, nil
}

// previewTable shows the first table of a text or a VOTable. It counts the rows, because few files state their number.
func previewTable(in *input, limit int64, rows int) *Preview {
	r, err := table.NewReader(in.beginning(limit), in.file.tableOptions(in.hold))
	if err != nil {
		return &Preview{Note: noteOf(err)}
	}
	p := &Preview{Table: newTable(r), TableFormat: TextTable}
	if r.Format == table.VOTable {
		p.TableFormat = VOTable
	}
	free := room(maxTables)
	ragged, err := p.Table.fill(r, &free, rows, true)
	p.HasPlot = p.Table.isSpectrum(r.Columns)
	if ragged != nil {
		p.addNote(sentence(ragged.Error()))
	}
	if err != nil && (!errors.Is(err, errLimit) || len(p.Table.Rows) < rows) {
		p.addNote(noteOf(err))
	}
	if errors.Is(err, table.ErrUnsupported) {
		p.Table.More = false // asking for more rows would show none
	}

	if r.Format == table.VOTable && (err == nil || errors.Is(err, errLimit) || errors.Is(err, table.ErrUnsupported)) {
		p.noteFurtherTables(r, err)
	}
	for _, note := range r.Notes() {
		p.addNote(sentence(note))
	}
	return p
}

// noteFurtherTables names the tables after the first one, whose rows have ended with an error or nil.
func (p *Preview) noteFurtherTables(r *table.Reader, err error) {
	var names []string
	for !errors.Is(err, errLimit) {
		if err = r.NextTable(); err != nil {
			break
		}
		names = append(names, strconv.Quote(cleanLine(r.Name)))
	}

	if n := len(names); n > 0 {
		text := fmt.Sprintf("the file has %d more tables", n)
		if n == 1 {
			text = "the file has 1 more table"
		}
		if n <= maxNamed && !slices.Contains(names, `""`) {
			text += ": " + strings.Join(names, ", ")
		}
		p.addNote(sentence(text))
	}
	if errors.Is(err, errLimit) {
		p.addNote("The rest of the file may have more tables.")
	} else if err != io.EOF {
		p.addNote(noteOf(err))
	}
}

func (f File) tableOptions(hold *meter.Hold) table.Options {
	return table.Options{IsCSV: table.NamesCSV(f.Name, f.ContentType), Hold: hold}
}
