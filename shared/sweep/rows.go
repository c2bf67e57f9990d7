package sweep

import (
	"context"
	"errors"
	"io"
	"strings"

	"consort/shared/meter"
	"consort/shared/table"
	"consort/shared/userapi"
)

// ReadRows reads a table of rows in any format of package table. Its first line names the columns. Show the notes to
// the user: they say what was skipped or assumed. The meter of ctx counts the rows.
func ReadRows(ctx context.Context, file io.Reader) (rows *userapi.RowsTable, notes []string, err error) {
	hold := meter.NewHold(ctx)
	defer hold.Release()
	r, err := table.NewReader(file, table.Options{Header: true, Hold: hold})
	if err != nil {
		return nil, nil, err
	}
	rows = new(userapi.RowsTable)
	for _, c := range r.Columns {
		rows.Columns, rows.Units = append(rows.Columns, c.Name), append(rows.Units, c.Unit)
	}

	for tally := new(tableSize); ; {
		row, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return rows, r.Notes(), nil
		case err != nil:
			return nil, nil, err
		case len(rows.Rows) == MaxRows:
			return nil, nil, errTooMany
		}
		if err := tally.add(meter.From(ctx), row.Cells); err != nil {
			return nil, nil, err
		}
		cells := make([]string, len(row.Cells))
		for i, cell := range row.Cells {
			cells[i] = strings.Clone(cell) // else it would keep its whole line in memory
		}
		rows.Rows = append(rows.Rows, userapi.TableLine{Line: row.Line, Cells: cells})
	}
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
		return meter.Limitf("the cells of the table have more than %d MiB, which is the limit", MaxTableBytes>>20)
	}
	return counted.Take(rowMemory + cellMemory*len(cells) + bytes)
}
