package sweeps

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/shared/returned"
	"consort/shared/sweep"
	"consort/shared/units"
	"consort/shared/userapi"
	"consort/shared/usertext"
	"consort/shared/value"
)

// readChosen reads the columns of a request's table that it has chosen.
func (e *expansion) readChosen(r *userapi.SubmitSweep) {
	choice := sweep.Choice{
		Code: e.definition, Column: r.Rows.Column, Keep: r.Rows.Keep, Given: slices.Collect(maps.Keys(r.Values)),
	}
	for _, each := range r.Each {
		choice.Given = append(choice.Given, each.Name)
	}
	const cellMemory = 16
	if chosen := len(choice.Column) + len(choice.Keep); chosen > 0 &&
		!e.take(cellMemory*len(r.Rows.Rows)*(chosen+len(r.Rows.Columns))) {
		return
	}
	t, notes, err := choice.Apply(r.Rows)
	if err != nil {
		e.add("", "", err.Error())
		return
	}
	e.notes = append(e.notes, notes...)
	e.readTable(t)
}

// maxColumnProblems is small, because a catalogue has many columns that the code does not know.
const maxColumnProblems = 5

func (e *expansion) readTable(t *userapi.RowsTable) {
	if len(t.Rows) == 0 || len(t.Rows) > sweep.MaxRows {
		e.add("", "", fmt.Sprintf("the table has %d rows below its header; it must have 1 to %d",
			len(t.Rows), sweep.MaxRows))
		return
	}
	a := new(axis)
	var given, kept []int // the columns of the table for the code, and for the table of the sweep
	names := slices.IndexFunc(t.Columns, func(name string) bool { return strings.EqualFold(name, rowColumn) })
	isUsed := usedColumns(t)
	for i, typed := range t.Columns {
		if len(e.problems) >= maxColumnProblems {
			break
		}
		if i == names || typed == "" && !isUsed[i] {
			continue
		}
		if typed == "" {
			e.add(fmt.Sprint(userapi.ColumnPlace, i+1), "", "has no name; if it is a pandas or R index column, "+
				"save the table without it")
			continue
		}
		if slices.Contains(t.Keep, typed) {
			column := keptColumn{Name: usertext.Clip(typed, 200), Unit: usertext.Clip(unitOf(t, i), 200)}
			if slices.Contains(t.Text, typed) {
				column.Type = returned.Text
			}
			e.plan.Kept, kept = append(e.plan.Kept, column), append(kept, i)
			continue
		}
		a.columns, given = append(a.columns, e.varyingName(fmt.Sprint(userapi.ColumnPlace, i+1), typed)), append(given, i)
	}
	if width := len(given) + len(kept); len(t.Rows)*width > maxCells && len(e.problems) == 0 {
		e.stop(errTooManyCells(len(t.Rows), width))
	}
	if slices.Contains(a.columns, "") {
		e.add("", "", "to use only some columns of a table, select them with --column NAME=COLUMN")
	}
	if len(e.problems) > 0 || !e.addAxis(a, len(t.Rows)) {
		return
	}

	items, convert := make([]item, len(a.columns)), make([]func(string) string, len(a.columns))
	for k, name := range a.columns {
		convert[k] = e.fromUnit(name, unitOf(t, given[k]))
	}
	for n, line := range t.Rows {
		c := &a.choices[n]
		if c.place = line.Place(n); len(line.Cells) != len(t.Columns) {
			e.add(c.place, "", fmt.Sprintf("has %d cells, but the table has %d columns", len(line.Cells), len(t.Columns)))
			return
		}
		for k, name := range a.columns {
			items[k] = e.tableCell(c.place+", column "+name, name, line.Cells[given[k]], convert[k])
		}
		for k, i := range kept {
			e.plan.Kept[k].observe(line.Cells[i])
			c.kept += pack(item{Text: line.Cells[i]})
		}
		if !e.addCells(c, items...) || !e.take(len(c.kept)) {
			return
		}
		if names >= 0 {
			c.tag = usertext.Trim(line.Cells[names])
			if problem := rowNameProblem(c.tag); problem != "" {
				e.add(c.place+", column "+rowColumn, c.tag, problem)
			}
			e.noteLostDigits(c.place+", column "+rowColumn, c.tag)
		}
	}
	if a.isNamed = names >= 0; !a.isNamed {
		e.nameAfterValues(a, func(row, column int) string { return t.Rows[row].Cells[given[column]] })
	}
}

// usedColumns reports for each column whether it has a value.
func usedColumns(t *userapi.RowsTable) []bool {
	isUsed := make([]bool, len(t.Columns))
	for _, line := range t.Rows {
		for i, cell := range line.Cells[:min(len(line.Cells), len(isUsed))] {
			isUsed[i] = isUsed[i] || cell != ""
		}
	}
	return isUsed
}

func unitOf(t *userapi.RowsTable, column int) string {
	if column >= len(t.Units) || units.IsNone(t.Units[column]) {
		return ""
	}
	return t.Units[column]
}

// fromUnit returns a function that prepares the cells of a column with a unit. It adds another unit than the code's to
// the cell, so that the check refuses it.
func (e *expansion) fromUnit(name, unit string) func(cell string) string {
	p := e.definition.Parameter(name)
	if unit == "" || !isSize(name) && (p == nil || p.Unit == "" || !p.Type.Numeric() || units.Same(unit, p.Unit)) {
		return func(cell string) string { return cell }
	}
	isAngle := p != nil && units.Same(p.Unit, "deg")
	return func(cell string) string {
		if degrees, ok := value.Degrees(cell, unit); ok && isAngle {
			e.note(fmt.Sprintf("%s is converted from %s to degrees", name, unit))
			return degrees
		}
		return cell + " " + unit
	}
}

// tableCell is cell for a table, which a spreadsheet may have saved.
func (e *expansion) tableCell(place, name, text string, convert func(string) string) item {
	switch kind := typeOf(e.definition, name); {
	case text == "":
		return item{}
	case kind == returned.Whole && value.HasLostDigits(text):
		e.add(place, text, value.LostDigits)
	case kind == returned.Text:
		e.noteLostDigits(place, text)
	}
	return e.cell(place, name, convert(text))
}
