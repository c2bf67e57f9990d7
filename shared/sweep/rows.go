package sweep

import (
	"errors"
	"io"
	"slices"

	"consort/shared/table"
	"consort/shared/userapi"
)

// ReadRows reads a table of rows in any format of package table. Its first line names the columns. Show the notes to
// the user: they say what was skipped or assumed.
func ReadRows(file io.Reader) (rows *userapi.RowsTable, notes []string, err error) {
	r, err := table.NewReader(file, table.Options{Header: true})
	if err != nil {
		return nil, nil, err
	}
	rows = new(userapi.RowsTable)
	for _, c := range r.Columns {
		rows.Columns, rows.Units = append(rows.Columns, c.Name), append(rows.Units, c.Unit)
	}

	for {
		row, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return rows, r.Notes(), nil
		case err != nil:
			return nil, nil, err
		case len(rows.Rows) == MaxRows:
			return nil, nil, errTooMany
		}
		rows.Rows = append(rows.Rows, userapi.TableLine{Line: row.Line, Cells: slices.Clone(row.Cells)})
	}
}
