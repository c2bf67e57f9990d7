package sweeps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// rowColumn is the column of a table that has the names of rows.
const rowColumn = "row"

// axis is one thing that varies: an Each, or a table. The rows of a sweep are all combinations of their choices.
type axis struct {
	columns    []string
	choices    []choice
	source     string // id of the sweep whose rows the choices are
	sourceRows []int  // of that sweep
	isNamed    bool   // the user has chosen the tags
}

type choice struct {
	cells []item
	tag   string // its part in the name of a row
	place string // in a table, such as "line 7"
}

// varyingName returns the declared name of something that varies, or "" after a problem.
func (e *expansion) varyingName(place, typed string) string {
	name := e.name(place, typed)
	if p := e.definition.Parameter(name); p != nil && p.Secret {
		e.add(cmp.Or(place, name), "", "a secret cannot vary, because the table would show it")
		return ""
	}
	return name
}

func (e *expansion) readEach(ctx context.Context, each userapi.Each) error {
	name := e.varyingName("", each.Name)
	if name == "" {
		return nil
	}
	isInput := e.definition.Input(name) != nil
	if ref, isSweep := strings.CutPrefix(usertext.Trim(each.Text), "sweep:"); isSweep && isInput {
		return e.readSource(ctx, name, ref, each.Where)
	}

	texts, err := each.Values, error(nil)
	switch {
	case each.Where != "":
		err = errors.New(`"where" is only for the rows of a sweep`)
	case each.Text != "" && len(texts) > 0:
		err = errors.New("give either a text or a list of values")
	case each.Text != "":
		texts, err = sweep.Expand(each.Text, typeOf(e.definition, name).IsNumber())
	case len(texts) == 0:
		err = errors.New("has no values")
	case len(texts) > sweep.MaxRows:
		return errTooManyRows(len(texts))
	}
	if err != nil {
		e.add(name, "", err.Error())
		return nil
	}

	a := &axis{columns: []string{name}}
	for _, text := range texts {
		a.choices = append(a.choices, choice{cells: []item{e.cell(name, name, text)}})
	}
	a.setTags(e.definition, func(row, _ int) string { return texts[row] })
	e.axes = append(e.axes, a)
	return nil
}

// readSource adds a row for each row of another sweep. Different results of one sweep stay together.
func (e *expansion) readSource(ctx context.Context, input, ref, where string) error {
	name, result, _ := strings.Cut(ref, "/")
	var source *outline
	record, err := e.service.find(ctx, e.caller, name, auth.ReadJob)
	if err == nil {
		source, err = e.service.outline(record.Id)
	}
	switch {
	case errors.Is(err, command.ErrNotFound):
		e.add(input, "sweep:"+ref, "you have no such sweep")
		return nil
	case err != nil:
		return err
	}
	if problem := e.sourceProblem(input, source, result); problem != "" {
		e.add(input, "sweep:"+ref, problem)
		return nil
	}

	rows, err := parsePositions(where, source.Len())
	if err != nil {
		e.add(input, where, err.Error())
		return nil
	}

	id := source.Record.Id
	i := slices.IndexFunc(e.axes, func(a *axis) bool {
		return a.source == id && !slices.ContainsFunc(a.choices[0].cells, func(it item) bool { return it.Result == result })
	})
	if i < 0 {
		i, e.axes = len(e.axes), append(e.axes, &axis{source: id, sourceRows: rows, choices: make([]choice, len(rows))})
	}
	a := e.axes[i]
	if !slices.Equal(slices.Sorted(slices.Values(a.sourceRows)), slices.Sorted(slices.Values(rows))) {
		e.add(input, "sweep:"+ref, "results of one sweep stay together, so it must have the same rows as "+a.columns[0])
		return nil
	}
	a.columns = append(a.columns, input)
	for n, row := range a.sourceRows {
		c := &a.choices[n]
		c.tag = source.Name(row)
		c.cells = append(c.cells, item{Text: c.tag, Sweep: id, Row: uint32(row), Result: result})
	}
	return nil
}

func (e *expansion) sourceProblem(input string, source *outline, result string) string {
	var outputs []string
	for _, o := range source.Definition.Outputs {
		outputs = append(outputs, o.Name)
	}
	output, _, _ := strings.Cut(result, "/")
	switch {
	case source.Record.Owner != e.caller.Owner():
		return "only your own sweeps can give inputs row by row"
	case !slices.Contains(outputs, output):
		return fmt.Sprintf("write sweep:NAME/RESULT; the results of %s are %s",
			source.Record.Name, strings.Join(outputs, ", "))
	case !e.definition.Input(input).Takes(definition.FromJob):
		return "this input does not take results of jobs"
	}
	return jobs.PathProblem(source.Definition, result)
}

func (e *expansion) readTable(t *userapi.RowsTable) {
	if len(t.Rows) == 0 || len(t.Rows) > sweep.MaxRows {
		e.add("", "", fmt.Sprintf("the table has %d rows below the names of its columns; give 1 to %d",
			len(t.Rows), sweep.MaxRows))
		return
	}
	a := new(axis)
	var kept []int // the columns of the table with values
	names := slices.IndexFunc(t.Columns, func(name string) bool { return strings.EqualFold(name, rowColumn) })
	for i, typed := range t.Columns {
		isEmpty := !slices.ContainsFunc(t.Rows, func(r userapi.TableLine) bool {
			return i < len(r.Cells) && r.Cells[i] != ""
		})
		if i == names || typed == "" && isEmpty {
			continue
		}
		if typed == "" {
			e.add(fmt.Sprint("column ", i+1), "", "has no name; if it is the index of pandas or R, save the table without it")
			continue
		}
		a.columns, kept = append(a.columns, e.varyingName(fmt.Sprint("column ", i+1), typed)), append(kept, i)
	}
	if len(e.problems) > 0 {
		return
	}

	for n, line := range t.Rows {
		c := choice{place: line.Place(n)}
		if len(line.Cells) != len(t.Columns) {
			e.add(c.place, "", fmt.Sprintf("has %d cells, and the table has %d columns", len(line.Cells), len(t.Columns)))
			return
		}
		for k, name := range a.columns {
			c.cells = append(c.cells, e.cell(c.place+", column "+name, name, e.withUnit(name, t, kept[k], line.Cells[kept[k]])))
		}
		if names >= 0 {
			c.tag = usertext.Trim(line.Cells[names])
			if problem := rowNameProblem(c.tag); problem != "" {
				e.add(c.place+", column "+rowColumn, c.tag, problem)
			}
		}
		a.choices = append(a.choices, c)
	}
	if a.isNamed = names >= 0; !a.isNamed {
		a.setTags(e.definition, func(row, column int) string { return t.Rows[row].Cells[kept[column]] })
	}
	e.axes = append(e.axes, a)
}

// withUnit adds the unit of a table's column to a cell, so that the check refuses another unit than the code's.
func (e *expansion) withUnit(name string, t *userapi.RowsTable, column int, cell string) string {
	p := e.definition.Parameter(name)
	hasUnit := isSize(name) || p != nil && p.Unit != "" && p.Type.Numeric()
	if !hasUnit || cell == "" || column >= len(t.Units) || t.Units[column] == "" {
		return cell
	}
	return cell + " " + t.Units[column]
}
