package sweeps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// rowColumn is the column of a table that has the names of rows.
const rowColumn = "row"

// axis is one thing that varies: an Each, or a table. The rows of a sweep are all combinations of their choices.
type axis struct {
	columns []string
	choices []choice
	source  string // id of the sweep whose rows the choices are
	isNamed bool   // the user has chosen the labels
}

type choice struct {
	cells []item
	label string // its part in the name of a row
	place string // in a table, such as "line 7"
}

// expansion turns a request into a plan of its own rows.
type expansion struct {
	reader
	service *Service
	caller  auth.Principal
	axes    []*axis
	secrets map[string][]string
	places  []string // of the rows in the table, if there is one
}

func (e *expansion) expand(ctx context.Context, r *userapi.SubmitSweep) (*plan, error) {
	p := &plan{Format: planFormat, Fixed: map[string][]item{}, Settings: r.Settings, Reuse: r.Reuse, Key: r.Key}
	e.readFixed(p, r.Values)
	if err := e.markGathered(ctx, p); err != nil {
		return nil, err
	}
	if r.Rows != nil {
		e.readTable(r.Rows)
	}
	for _, each := range r.Each {
		if err := e.readEach(ctx, each); err != nil {
			return nil, err
		}
	}
	if len(r.Each) == 0 && r.Rows == nil {
		e.add("", "", "nothing varies; give values for each row, or a table of rows")
	}
	e.setColumns(p)
	if err := e.err(); err != nil {
		return nil, err
	}

	if err := e.combine(p); err != nil {
		return nil, err
	}
	p.Folders = e.folders
	return p, e.err()
}

func (e *expansion) readFixed(p *plan, given map[string][]string) {
	e.secrets = map[string][]string{}
	for _, typed := range slices.Sorted(maps.Keys(given)) {
		name := e.name("", typed)
		switch parameter := e.definition.Parameter(name); {
		case name == "":
		case p.Fixed[name] != nil:
			e.add(name, "", "is given in two spellings")
		case parameter != nil && parameter.Secret:
			e.secrets[name] = append(e.secrets[name], given[typed]...)
		default:
			if items := e.items(name, name, given[typed]); len(items) > 0 {
				p.Fixed[name] = items
			}
		}
	}
}

// markGathered sets item.Gathers of the fixed inputs. The check of the rows reports a sweep that does not exist.
func (e *expansion) markGathered(ctx context.Context, p *plan) error {
	for name, items := range p.Fixed {
		for i, it := range items {
			ref, gathers := definition.ParseReference(it.Text).Sweep()
			if !gathers || it.SHA256 != "" || e.definition.Input(name) == nil {
				continue
			}
			source, err := e.service.find(ctx, e.caller, ref.Sweep, auth.ReadJob)
			if err != nil && !errors.Is(err, command.ErrNotFound) {
				return err
			}
			items[i].Gathers = fmt.Sprint(source.GetId(), " ", source.GetRows())
		}
	}
	return nil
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
		return e.readSource(ctx, name, ref)
	}

	texts, err := each.Values, error(nil)
	switch {
	case each.Text != "" && len(texts) > 0:
		err = errors.New("give either a text or a list of values")
	case each.Text != "":
		texts, err = sweep.Expand(each.Text, isNumber(typeOf(e.definition, name)))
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
	a.setLabels(e.definition, func(row, _ int) string { return texts[row] })
	e.axes = append(e.axes, a)
	return nil
}

// readSource adds a row for each row of another sweep. Different results of one sweep stay together.
func (e *expansion) readSource(ctx context.Context, input, ref string) error {
	name, result, _ := strings.Cut(ref, "/")
	source, err := e.service.Open(ctx, e.caller, name)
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

	id := source.Record.Id
	i := slices.IndexFunc(e.axes, func(a *axis) bool {
		return a.source == id && len(a.choices) == source.Len() &&
			!slices.ContainsFunc(a.choices[0].cells, func(it item) bool { return it.Result == result })
	})
	if i < 0 {
		i, e.axes = len(e.axes), append(e.axes, &axis{source: id, choices: make([]choice, source.Len())})
	}
	a := e.axes[i]
	a.columns = append(a.columns, input)
	for row := range a.choices {
		c := &a.choices[row]
		c.label = source.Name(row)
		c.cells = append(c.cells, item{Text: c.label, Sweep: id, Row: uint32(row), Result: result})
	}
	return nil
}

func (e *expansion) sourceProblem(input string, source *Sheet, result string) string {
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
	case !slices.Contains(e.definition.Input(input).From, definition.FromJob):
		return "this input does not take results of jobs"
	}
	return ""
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
			c.label = usertext.Trim(line.Cells[names])
			if problem := rowNameProblem(c.label); problem != "" {
				e.add(c.place+", column "+rowColumn, c.label, problem)
			}
		}
		a.choices = append(a.choices, c)
	}
	if a.isNamed = names >= 0; !a.isNamed {
		a.setLabels(e.definition, func(row, column int) string { return t.Rows[row].Cells[kept[column]] })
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

func (e *expansion) setColumns(p *plan) {
	for _, a := range e.axes {
		for _, name := range a.columns {
			if p.Fixed[name] != nil || slices.Contains(p.Columns, name) {
				e.add(name, "", "is given twice; it can either vary or have one value for all rows")
			}
			p.Columns = append(p.Columns, name)
		}
	}
}

func errTooManyRows(n int) error {
	return fmt.Errorf("%w: these are %d rows or more; a sweep has at most %d", command.ErrTooLarge, n, sweep.MaxRows)
}

// combine makes a row of every combination. The last axis changes fastest.
func (e *expansion) combine(p *plan) error {
	total := 1
	for _, a := range e.axes {
		if total *= len(a.choices); total > sweep.MaxRows {
			return errTooManyRows(total)
		}
	}
	bytes := 0
	for _, a := range e.axes {
		for _, c := range a.choices {
			bytes += size(c.cells) * (total / len(a.choices))
		}
	}
	if total*len(p.Columns) > maxCells {
		return fmt.Errorf("%w: these are %d rows with %d values each; a sweep has at most %d such values",
			command.ErrTooLarge, total, len(p.Columns), maxCells)
	}
	if bytes > maxValueBytes {
		return errValuesTooLarge
	}

	p.Rows, e.places = make([]planRow, total), make([]string, total)
	byName := make(map[string]int, total)
	for i := range p.Rows {
		var labels []string
		step := total
		for _, a := range e.axes {
			step /= len(a.choices)
			c := a.choices[i/step%len(a.choices)]
			if labels = append(labels, c.label); len(e.axes) == 1 {
				p.Rows[i].Cells = c.cells
			} else {
				p.Rows[i].Cells = append(p.Rows[i].Cells, c.cells...)
			}
			e.places[i] += c.place
		}
		name := rowName(labels)
		if first, isTaken := byName[name]; isTaken {
			e.add(e.places[i], "", e.sameNameProblem(p, first, i, name))
		}
		p.Rows[i].Name, byName[name] = name, i
	}
	return nil
}

// maxCells limits the values of all rows, which are in memory together.
const maxCells = 2_000_000

func (e *expansion) sameNameProblem(p *plan, first, second int, name string) string {
	if e.places[first] != e.places[second] {
		return fmt.Sprintf("the row %q is in %s, too; remove one, or give them different names in a column %q",
			name, e.places[first], rowColumn)
	}
	if slices.Equal(p.Rows[first].Cells, p.Rows[second].Cells) {
		return fmt.Sprintf("the row %q comes twice, because a value does", name)
	}
	return fmt.Sprintf("two rows would have the name %q; use a table of rows with a column %q", name, rowColumn)
}
