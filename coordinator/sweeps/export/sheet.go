package export

import (
	"context"
	"fmt"
	"io"

	"consort/coordinator/auth"
	"consort/coordinator/sweeps"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/returned"
)

func rowColumn() column {
	return column{
		name: "row", ucd: "meta.id", description: "Name of the row of the sweep", isOurs: true, declared: returned.Text,
	}
}

// sheetTable makes the table of a sweep.
type sheetTable struct {
	Table
	sheet *sweeps.Sheet
	cells []func(row int) string // for each column
}

// OfSweep returns the table with one line for each of some rows. link returns the address of a job's result. Its errors
// are those of the meter.
func OfSweep(
	ctx context.Context, sheet *sweeps.Sheet, rows []int, link func(job, result string) string,
) (*Table, error) {
	t := &sheetTable{Table: Table{name: sheet.Record.Name, length: int64(len(rows)), origin: originOf(sheet)}, sheet: sheet}
	t.notes = append(sheet.Doubts(), sheet.Notes()...)
	t.add(rowColumn(), sheet.Name)
	t.addValues()
	t.addState()
	t.addLinks(link)
	t.addMixedUnits()

	for _, row := range rows { // row by row, because the cells of a row are near each other in memory
		if err := meter.From(ctx).Err(); err != nil {
			return nil, err
		}
		for i, cell := range t.cells {
			t.columns[i].observeDeclared(cell(row))
		}
	}
	t.rows = func(visit func([]string) error) error {
		cells := make([]string, len(t.cells))
		for _, row := range rows {
			for i, cell := range t.cells {
				cells[i] = cell(row)
			}
			if err := visit(cells); err != nil {
				return err
			}
		}
		return nil
	}
	return &t.Table, nil
}

// WriteInput writes the table of a sweep as a job gets it: as ECSV, with references in place of links.
func WriteInput(ctx context.Context, service *sweeps.Service, p auth.Principal, id string, to io.Writer) error {
	sheet, err := service.Open(ctx, p, id)
	if err != nil {
		return err
	}
	rows, _ := sheet.Select(nil) // only conditions can be wrong
	table, err := OfSweep(ctx, sheet, rows, func(job, result string) string {
		return definition.ResultScheme + job + "/" + result
	})
	if err != nil {
		return err
	}
	ecsv, _ := FormatNamed("ecsv")
	file, err := table.In(ecsv)
	if err != nil {
		return err
	}
	return file.Write(to)
}

func (t *sheetTable) add(c column, cell func(row int) string) {
	t.columns, t.cells = append(t.columns, c), append(t.cells, cell)
}

func columnOf(c sweeps.Column) column {
	return column{
		name: c.Name, unit: c.Unit, ucd: c.UCD, description: c.Description, declared: c.Type,
		hasMixedUnits: c.UnitOf != nil,
	}
}

func (t *sheetTable) addValues() {
	var renamed []string
	for _, c := range t.sheet.Columns() {
		t.add(columnOf(c), c.Cell)
		if c.RenamedFrom != "" {
			renamed = append(renamed, c.RenamedFrom+" to "+c.Name)
		}
	}
	if len(renamed) > 0 {
		t.notes = append(t.notes, "renamed, because another column has the same name: "+listed("value", renamed))
	}
}

func (t *sheetTable) addState() {
	for _, c := range t.sheet.StateColumns() {
		ours, cell := columnOf(c), c.Cell
		if ours.isOurs = true; c.Name == "reason" {
			cell = func(row int) string { return oneLine(c.Cell(row)) }
		}
		if c.Name == "job" {
			ours.jobOf = t.sheet.Record.Definition
		}
		if !c.IsForConditions {
			t.add(ours, cell)
		}
	}
}

func (t *sheetTable) addLinks(link func(job, result string) string) {
	for _, o := range t.sheet.Outputs() {
		c := column{name: o.Name + "_url", ucd: "meta.ref.url", description: "Result " + o.Name, declared: returned.Text}
		c.result = &o
		t.add(c, func(row int) string {
			if r := t.sheet.Row(row); !r.Expired && resultOf(r, o.Name) != nil {
				return link(r.Job, o.Name)
			}
			return ""
		})
	}
}

// addMixedUnits adds a column for the units of each value whose unit differs between rows.
func (t *sheetTable) addMixedUnits() {
	var names []string
	for _, c := range t.sheet.Columns() {
		if c.UnitOf != nil {
			t.add(unitColumn(c.Name), c.UnitOf)
			names = append(names, c.Name)
		}
	}
	if len(names) > 0 {
		t.notes = append(t.notes, fmt.Sprintf("the rows have different units in %s; each row's unit is in the "+
			"column NAME%s",
			listed("column", names), unitSuffix))
	}
}
