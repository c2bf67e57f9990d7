package sweep

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"consort/shared/meter"
	"consort/shared/table"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// ReadRows reads a table of rows in any format of package table. Its first line names the columns. Show the notes to
// the user: they say what was skipped or assumed. The meter of ctx counts the rows.
func ReadRows(ctx context.Context, file io.Reader, choice Choice) (rows *userapi.RowsTable, notes []string, err error) {
	hold := meter.NewHold(ctx)
	defer hold.Release()
	r, err := table.NewReader(file, table.Options{Header: true, IsName: choice.expects, Hold: hold})
	if err != nil {
		return nil, nil, err
	}
	rows = new(userapi.RowsTable)
	for _, c := range r.Columns {
		rows.Columns, rows.Units = append(rows.Columns, c.Name), append(rows.Units, c.Unit)
		if c.Datatype != "" && !c.Numeric && !strings.HasPrefix(c.Datatype, "bool") {
			rows.Text = append(rows.Text, c.Name)
		}
	}

	s, err := choice.choose(rows)
	if err != nil {
		return nil, nil, err
	}

	for tally := new(tableSize); ; {
		row, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return &s.table, append(r.FinalNotes(), s.finish()...), nil
		case err != nil:
			return nil, nil, err
		case len(s.table.Rows) == MaxRows:
			return nil, nil, errTooMany
		}
		cells := s.add(userapi.TableLine{Line: row.Line, Cells: row.Cells})
		if err := tally.add(meter.From(ctx), cells); err != nil {
			return nil, nil, err
		}
		for n, cell := range cells {
			cells[n] = strings.Clone(s.valueOf(r, r.Columns[s.places[n]], cell)) // else it would keep its whole line in memory
		}
	}
}

// valueOf returns a cell without what only its format needs.
func (s *selection) valueOf(r *table.Reader, c table.Column, cell string) string {
	const note = "the apostrophe before = + - or @ was removed; it only stops spreadsheets from treating the cell " +
		"as a formula"
	if c.Numeric && (c.Datatype != "" || len(s.Column) > 0) && (strings.EqualFold(cell, "nan") || cell == "null") {
		return ""
	}
	text, isMarked := strings.CutPrefix(cell, "'")
	if r.Format != table.Text || !isMarked || !usertext.IsFormula(text) || strings.HasSuffix(text, "'") {
		return cell
	}
	if !slices.Contains(s.notes, note) {
		s.notes = append(s.notes, note)
	}
	return text
}

// MaxTableBytes limits the text in the cells of a table of rows. A request to submit it cannot be larger.
const MaxTableBytes = 64 << 20

// tableSize is the size of the cells that were read, as a request has them.
type tableSize int

func (t *tableSize) add(counted *meter.Meter, cells []string) error {
	const rowMemory, cellMemory, separators = 64, 24, len(`"",`)
	bytes := 0
	for _, cell := range cells {
		bytes += len(cell)
	}
	if *t += tableSize(bytes + separators*len(cells)); *t > MaxTableBytes {
		return meter.Limitf("the table's cells hold more than %d MiB, which is the limit", MaxTableBytes>>20)
	}
	return counted.Take(rowMemory + cellMemory*len(cells) + bytes)
}
