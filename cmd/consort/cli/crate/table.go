package crate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// writeTable writes the table of a sweep, with the rows of the study and those that have not completed.
func (e *Export) writeTable(ctx context.Context, step int, to io.Writer) error {
	fields := map[study.Cell]bool{}
	isUsed, found := map[string]bool{}, 0
	for j, err := range e.study.Jobs(step) {
		if err != nil {
			return err
		}
		isUsed[j.ID] = true
		addFields(fields, j)

		for _, p := range j.Values {
			if j.Redacted && slices.Contains(p.Values, "") { // a whole cell is a key, which keyFilter cannot recognise
				return e.writeRecordedTable(step, to, "has a column of keys")
			}
		}
	}
	f, err := e.Files.Write(func(to io.Writer) error {
		_, err := e.Client.SweepTable(ctx, e.study.Steps[step].ID, userapi.TableQuery{Format: "ecsv"}, to)
		return err
	})
	if err != nil {
		return err
	}
	defer f.Close()

	hasKeys := false // also in rows that have failed, which the study lacks
	var unreceived set
	choose := func(row study.Row) error {
		if unreceived == nil {
			unreceived = otherColumns(row, fields)
		}
		hasKeys = hasKeys || strings.Contains(row.Cell("row"), study.KeyTag+"~")
		if isUsed[row.Cell("job")] {
			found++
		} else if row.Cell("phase") == string(uws.Completed) {
			return study.ErrSkipRow
		}
		return nil
	}
	if err := study.EditTable(io.Discard, f.Reader(), choose); err != nil {
		return err
	} else if hasKeys {
		return e.writeRecordedTable(step, to, "has a column of keys")
	} else if e.withoutValues[step] || len(unreceived) > 0 {
		e.reportColumns(&e.study.Steps[step], unreceived)
		return e.writeRecordedTable(step, to, "has private columns")
	} else if e.hidesRows(step) {
		return e.writeRecordedTable(step, to, "has rows that were not used")
	} else if found < len(isUsed) {
		return e.writeRecordedTable(step, to, "has got newer jobs since")
	}
	return study.EditTable(keyFilter{to}, f.Reader(), choose)
}

func (e *Export) reportColumns(step *userapi.Step, private set) {
	isItsTable := func(en *entry) bool { return en.Input != nil && en.Input.IsTable() && en.Input.Sweep == step.ID }
	if !slices.ContainsFunc(e.chosen, isItsTable) {
		sayNames(e.Notef, "Left out: columns of the sweep "+step.Sweep+" that are excluded, or that no job has received", private.sorted())
		return
	}
	e.Warnf("Warning: a job received the table of the sweep %s, so the crate contains all its values and columns, "+
		"including excluded and unused ones.", step.Sweep)
	e.Report.Copies = append(e.Report.Copies, definition.SweepScheme+step.Sweep)
}

// hidesRows reports whether a step has other rows, whose names and values can be private. They belong into the crate only
// if it is made for the whole sweep.
func (e *Export) hidesRows(step int) bool {
	about := &e.study.Steps[step]
	return about.Unused > 0 && !slices.Contains(e.asked, definition.SweepScheme+about.ID)
}

// addFields adds the names of what a job has received and returned.
func addFields(fields map[study.Cell]bool, j *userapi.JobRecord) {
	for _, cell := range study.Cells(j) {
		cell.Text = ""
		fields[cell] = true
	}
	for _, p := range slices.Concat(j.Values, j.Defaults) {
		fields[study.Cell{Name: p.Name}] = true
	}
	for _, in := range j.Inputs {
		fields[study.Cell{Name: in.Name}] = true
	}
}

// otherColumns returns the columns that a sweep has only kept from the user's table, such as remarks.
func otherColumns(row study.Row, fields map[study.Cell]bool) set {
	others := set{}
	for _, name := range row.ValueColumns() {
		isOfConsort := name == "version" || name == "run_limit" || strings.HasPrefix(name, definition.ResourcePrefix)
		if !isOfConsort {
			others[name] = true
		}
	}
	for cell := range fields {
		delete(others, row.ColumnOf(cell))
	}
	return others
}

// keyFilter gets whole lines.
type keyFilter struct{ io.Writer }

func (f keyFilter) Write(line []byte) (int, error) {
	_, err := io.WriteString(f.Writer, study.WithoutKeys(string(line)))
	return len(line), err
}

// writeRecordedTable is for a sweep whose own table has newer jobs than the study, or a column that must stay private.
func (e *Export) writeRecordedTable(step int, to io.Writer, reason string) error {
	var rows []map[string]string
	isText := map[string]bool{"row": true, "job": true}
	for j, err := range e.study.Jobs(step) {
		if err != nil {
			return err
		}
		row := map[string]string{"row": j.Row, "job": j.ID}
		for _, cell := range study.Cells(j) {
			for _, isTaken := row[cell.Name]; isTaken; _, isTaken = row[cell.Name] {
				cell.Name = "returned_" + cell.Name
			}
			_, notNumber := strconv.ParseFloat(cmp.Or(cell.Text, "0"), 64)
			isLongID := len(cell.Text) > 15 && !strings.ContainsAny(cell.Text, ".eE")
			row[cell.Name], isText[cell.Name] = cell.Text, isText[cell.Name] || notNumber != nil || isLongID
		}
		rows = append(rows, row)
	}
	names, heading := slices.Sorted(maps.Keys(isText)), map[string]string{}
	io.WriteString(to, "# %ECSV 1.0\n# ---\n# datatype:\n")
	for _, name := range names {
		heading[name] = name
		fmt.Fprintf(to, "# - {name: %+q, datatype: %s}\n", name, map[bool]string{true: "string", false: "float64"}[isText[name]])
	}
	io.WriteString(to, "# meta: {comments: [\"made from the records, because the sweep "+reason+"\"]}\n")
	for _, row := range slices.Insert(rows, 0, heading) {
		var cells []string
		for _, name := range names {
			cells = append(cells, study.Quote(row[name]))
		}
		if _, err := fmt.Fprintln(to, strings.Join(cells, " ")); err != nil {
			return err
		}
	}
	return nil
}
