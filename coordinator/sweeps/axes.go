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
	"consort/shared/meter"
	"consort/shared/returned"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// rowColumn is the column of a table that has the names of rows.
const rowColumn = sweep.RowColumn

// axis is one thing that varies: an Each, or a table. The rows of a sweep are all combinations of their choices.
type axis struct {
	columns    []string
	choices    []choice
	source     string // id of the sweep whose rows the choices are
	sourceRows []int  // of that sweep
	isNamed    bool   // the user has chosen the tags
	isPaired   bool   // it is joined with the other such axes by its tags
	// fileTags has the tags of each column of an input. It is nil if the choices have their tags.
	fileTags [][]string

	isOfScript bool
}

type choice struct {
	cells cells
	kept  cells
	tag   string // its part in the name of a row
	place string // in a table, such as "line 7"
}

// varyingName returns the declared name of something that varies, or "" after a problem.
func (e *expansion) varyingName(place, typed string) string {
	name := e.name(place, typed)
	if p := e.definition.Parameter(name); p != nil && p.Secret {
		e.add(cmp.Or(place, name), "", userapi.SecretCannotVary)
		return ""
	}
	if name != "" && (e.plan.Fixed[name] != nil || e.varies[name]) {
		e.add(name, "", "is given twice; it can either vary or have one value for all rows")
		return ""
	}
	e.varies[name] = true
	return name
}

// addAxis adds an axis that is to get so many choices, unless there would be too many rows.
func (e *expansion) addAxis(a *axis, choices int) bool {
	if !a.isPaired || !slices.ContainsFunc(e.axes, func(other *axis) bool { return other.isPaired }) {
		e.rows *= choices
	}
	if rows := max(e.rows, choices); rows > sweep.MaxRows {
		e.stop(errTooManyRows(rows))
	}
	if !e.take(choices * choiceMemory) {
		return false
	}
	a.choices, e.axes = make([]choice, choices), append(e.axes, a)
	return true
}

// choiceMemory is the memory of a choice in bytes, without its cells.
const choiceMemory = 80

// addCells adds cells to a choice, unless they are past a limit.
func (e *expansion) addCells(c *choice, items ...item) bool {
	for _, it := range items {
		e.bytes += it.size()
	}
	if e.bytes > maxValueBytes {
		e.stop(errValuesTooLarge)
	}
	more := pack(items...)
	c.cells += more
	return e.take(len(more) + len(more)/8)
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
		err = errors.New(`"where" applies only to values that come from the rows of a sweep`)
	case each.Text != "" && len(texts) > 0:
		err = errors.New("give either a string or a list of values")
	case isInput && strings.HasPrefix(usertext.Trim(each.Text), definition.EachScheme):
		if texts, err = e.readSplit(ctx, name, usertext.Trim(each.Text)); err != nil || texts == nil {
			return err
		}
	case each.Text != "":
		var list *sweep.List
		if list, err = sweep.ParseList(ctx, each.Text, typeOf(e.definition, name).IsNumber()); err != nil {
			break
		}
		if rows := e.rows * list.Len(); rows > sweep.MaxRows && !isInput { // before they are computed
			return errTooManyRows(rows)
		}
		if doubt := list.Doubt(); doubt != "" && typeOf(e.definition, name) == returned.Number {
			e.notes = append(e.notes, name+": "+doubt)
		}
		texts, err = list.Values(ctx)
	case len(texts) == 0:
		err = errors.New("has no values")
	}
	if meter.Stopped(err) {
		return err
	}
	if err != nil {
		e.add(name, "", err.Error())
		return nil
	}

	a := &axis{columns: []string{name}, isPaired: isInput && e.plan.IsPaired}
	if !e.addAxis(a, len(texts)) {
		return e.stopped
	}
	for row, text := range texts {
		if !e.addCells(&a.choices[row], e.cell(name, name, text)) {
			return e.stopped
		}
	}
	e.nameAfterValues(a, func(row, _ int) string { return texts[row] })
	return e.stopped
}

// readSource adds a row for each row of another sweep. Different results of one sweep stay together.
func (e *expansion) readSource(ctx context.Context, input, ref, where string) error {
	name, result, _ := strings.Cut(ref, "/")
	var source *outline
	record, err := e.service.find(ctx, e.caller, name, auth.ReadJob)
	if err == nil {
		source, err = e.service.openOutline(ctx, record)
	}
	switch {
	case errors.Is(err, command.ErrNotFound) && !auth.IsLapsed(err):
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
	e.followSweep(ref, source)
	i := slices.IndexFunc(e.axes, func(a *axis) bool {
		hasResult := func(it item) bool { return it.Result == result }
		return a.source == id && !slices.ContainsFunc(a.choices[0].cells.items(), hasResult)
	})
	if i < 0 {
		if i = len(e.axes); !e.addAxis(&axis{source: id, sourceRows: rows, isPaired: e.plan.IsPaired}, len(rows)) {
			return e.stopped
		}
	}
	a := e.axes[i]
	if !slices.Equal(slices.Sorted(slices.Values(a.sourceRows)), slices.Sorted(slices.Values(rows))) {
		e.add(input, "sweep:"+ref, "results from one sweep are paired row by row, so this input must select the "+
			"same rows as "+a.columns[0])
		return nil
	}
	a.columns = append(a.columns, input)
	for n, row := range a.sourceRows {
		c := &a.choices[n]
		c.tag = source.Name(row)
		if !e.addCells(c, item{Text: c.tag, Sweep: id, Row: uint32(row), Result: result}) {
			break
		}
	}
	return e.stopped
}

func (e *expansion) sourceProblem(input string, source *outline, result string) string {
	var outputs []string
	for _, o := range source.Definition.Outputs {
		outputs = append(outputs, o.Name)
	}
	output, _, _ := strings.Cut(result, "/")
	switch {
	case source.Record.Owner != e.caller.Owner():
		return "only your own sweeps can provide inputs row by row"
	case !slices.Contains(outputs, output):
		return fmt.Sprintf("write sweep:NAME/RESULT; the results of %s are %s",
			source.Record.Name, strings.Join(outputs, ", "))
	case !e.definition.Input(input).Takes(definition.FromJob):
		return "this input does not take results of jobs"
	}
	return jobs.PathProblem(source.Definition, result)
}
