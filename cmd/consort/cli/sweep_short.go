package cli

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"consort/shared/siteapi"
	"consort/shared/sweep"
	"consort/shared/table"
	"consort/shared/ticks"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// shownColumn is a column of the table of a sweep, for a person.
type shownColumn struct {
	table.Column
	cells []string
}

// printShortTable prints what varies and what was returned. Columns for which the terminal has no room follow below.
func (a *App) printShortTable(ctx context.Context, c *userapi.Client, name string, q userapi.TableQuery) error {
	var file bytes.Buffer
	q.Format = "ecsv"
	notes, err := c.SweepTable(ctx, name, q, &file)
	if err != nil {
		return err
	}
	columns, err := readShownColumns(&file)
	if err != nil {
		return err
	}
	if q.Columns == nil {
		columns = shortColumns(columns)
	}

	for rest := columns[1:]; ; fmt.Fprintln(a.Out) {
		if rest, err = a.printColumns(columns[0], rest); err != nil || len(rest) == 0 {
			break
		}
	}
	a.warnAll(siteapi.JoinNotes(notes, nil).Without(siteapi.NoteUnits).Texts())
	if q.Columns == nil {
		a.notify("This table is shortened. For all columns and digits, pipe the output or use --to FILE.")
	}
	return err
}

// printColumns prints the first column with as many others as fit, and returns the rest.
func (a *App) printColumns(first shownColumn, others []shownColumn) (rest []shownColumn, _ error) {
	var heading []string
	rows, room := make([][]string, len(first.cells)), cmp.Or(a.terminalWidth(a.Out), math.MaxInt)
	for i, column := range append([]shownColumn{first}, others...) {
		title := strings.TrimSuffix(column.Name+" ["+column.Unit+"]", " []")
		width := utf8.RuneCountInString(title)
		for _, cell := range column.cells {
			width = max(width, utf8.RuneCountInString(cell))
		}
		if column.Name == "reason" && i == len(others) { // a reason can be cut, and a number cannot
			width = min(width, leastReason)
		}
		if width > room && i > 1 {
			break
		}
		heading, room = append(heading, title), room-width-2
		for n, cell := range column.cells {
			rows[n] = append(rows[n], cell)
		}
	}
	return others[len(heading)-1:], a.printTable(heading, rows)
}

func readShownColumns(file io.Reader) (columns []shownColumn, _ error) {
	r, err := table.NewReader(file, table.Options{})
	if err != nil || len(r.Columns) == 0 {
		return nil, cmp.Or(err, table.ErrNoTable)
	}
	for _, c := range r.Columns {
		columns = append(columns, shownColumn{Column: c})
	}
	for {
		row, err := r.Next()
		if err == io.EOF {
			return columns, nil
		} else if err != nil {
			return nil, err
		}
		for i, cell := range row.Cells {
			columns[i].cells = append(columns[i].cells, cell)
		}
	}
}

// shortColumns leaves out the columns about jobs and files, and shortens names and numbers.
func shortColumns(all []shownColumn) (columns []shownColumn) {
	isAboutJob := false
	for _, c := range all {
		isAboutJob = isAboutJob || c.Name == "phase"
		isNews := func(cell string) bool { return cell != "" && cell != string(uws.Completed) }
		switch {
		case c.Name == sweep.RowColumn:
			c.cells = sweep.ShortNames(c.cells)
		case c.Name == "phase" || c.Name == "reason" || c.UCD == "meta.unit":
			if !slices.ContainsFunc(c.cells, isNews) {
				continue
			}
		case isAboutJob:
			continue
		case c.Datatype == "float64":
			c.cells = ticks.Short(c.cells, 6)
		}
		columns = append(columns, c)
	}
	return columns
}
