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
	"consort/shared/study"
	"consort/shared/sweep"
	"consort/shared/userapi"
)

// expansion turns a request into a plan of its own rows.
type expansion struct {
	reader
	service *Service
	caller  auth.Principal
	plan    *plan
	axes    []*axis
	varies  map[string]bool // by declared names
	rows    int             // that the axes give
	bytes   int             // of the cells of all choices
	secrets map[string][]string
	places  []string // of the rows in the table, if there is one

	old   *Sheet // nil for a new sweep
	split split

	allowsRetracted bool
}

func (e *expansion) expand(ctx context.Context, r *userapi.SubmitSweep) (*plan, error) {
	p := &plan{Format: planFormat, Fixed: map[string][]item{}, Settings: r.Settings, Reuse: r.Reuse, Key: r.Key}
	p.Sources = r.Sources
	e.plan, e.varies, e.rows = p, map[string]bool{}, 1
	p.IsPaired = r.Pair
	e.readFixed(p, r.Values)
	if err := e.markGathered(ctx, p); err != nil {
		return nil, err
	}
	if r.Rows != nil {
		e.readChosen(r)
	}
	for _, each := range r.Each {
		if err := cmp.Or(e.stopped, e.meter.Err()); err != nil {
			return nil, err
		}
		if err := e.readEach(ctx, each); err != nil {
			return nil, err
		}
	}
	if len(r.Each) == 0 && r.Rows == nil {
		e.add("", "", "nothing varies in this sweep; give values for each row, or a table of rows")
	}
	if r.Pair && e.err() == nil {
		e.pair()
	}
	for _, a := range e.axes {
		p.Columns = append(p.Columns, a.columns...)
	}
	if err := e.err(); err != nil {
		return nil, err
	}

	e.takeOldNumbers()
	if err := e.combine(p); err != nil {
		return nil, err
	}
	if p.Folders = e.folders; r.OnlyFirst || e.split.IsPending {
		p.Rows = slices.Clone(p.Rows[:1])
	}
	e.addSplit(p, r)
	return p, e.err()
}

func (e *expansion) readFixed(p *plan, given map[string][]string) {
	e.secrets = map[string][]string{}
	for _, typed := range slices.Sorted(maps.Keys(given)) {
		name := e.name("", typed)
		switch parameter := e.definition.Parameter(name); {
		case name == "":
		case p.Fixed[name] != nil:
			e.add(name, "", "is given twice, with different spellings")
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
			if err := e.meter.Err(); err != nil {
				return err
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

func errTooManyRows(n int) error {
	return fmt.Errorf("%w: this sweep would have %d rows or more; the limit is %d", command.ErrTooLarge, n, sweep.MaxRows)
}

// combine makes a row of every combination. The last axis changes fastest.
func (e *expansion) combine(p *plan) error {
	total, bytes, copied := e.rows, 0, 0
	for _, a := range e.axes {
		for _, c := range a.choices {
			bytes += (c.cells.size() + c.kept.size()) * (total / len(a.choices))
			if len(a.choices) < total { // else the row takes the place of the choice
				copied += len(c.cells) * (total / len(a.choices))
			}
		}
	}
	switch {
	case total*len(p.Columns) > maxCells:
		return errTooManyCells(total, len(p.Columns))
	case bytes > maxValueBytes:
		return errValuesTooLarge
	}
	if !e.take(total*rowMemory + copied) {
		return e.stopped
	}

	p.Rows, e.places = make([]planRow, total), make([]string, total)
	byName := make(map[string]int, total)
	tags, parts := make([]string, len(e.axes)), make([]string, len(e.axes))
	choices := make([]int, len(e.axes))
	for i := range p.Rows {
		step := total
		for n, a := range e.axes {
			step /= len(a.choices)
			chosen := i / step % len(a.choices)
			choices[n], parts[n] = chosen, string(a.choices[chosen].cells)
		}
		p.Rows[i].Cells = cells(strings.Join(parts, ""))

		keyColumns := study.KeyColumnsOfRow(e.definition, p.textsOf(i))
		for n, a := range e.axes {
			chosen := choices[n]
			tags[n] = a.tag(chosen, keyColumns)
			p.Rows[i].Kept += a.choices[chosen].kept
			if e.places[i] += a.choices[chosen].place; len(a.choices) == total {
				a.choices[chosen].cells = ""
			}
		}
		name := rowName(tags)
		if !e.take(len(name)) {
			return e.stopped
		}
		if first, isTaken := byName[name]; isTaken {
			e.add(e.places[i], "", e.sameNameProblem(p, first, i, name))
		}
		p.Rows[i].Name, byName[name] = name, i
	}
	return nil
}

// maxCells limits the values of all rows, which are in memory together.
const maxCells = 2_000_000

func errTooManyCells(rows, columns int) error {
	return fmt.Errorf("%w: this sweep would have %d rows with %d values each; the limit is %d values in total",
		command.ErrTooLarge, rows, columns, maxCells)
}

func (e *expansion) sameNameProblem(p *plan, first, second int, name string) string {
	if e.places[first] != e.places[second] {
		return fmt.Sprintf("the row %q also appears in %s; remove one of them, or give them different names in a "+
			"column %q (--column row=COLUMN)",
			name, e.places[first], rowColumn)
	}
	if p.Rows[first].Cells == p.Rows[second].Cells {
		return fmt.Sprintf("the row %q appears twice, because a value is repeated", name)
	}
	return fmt.Sprintf("two rows would have the name %q; use a table of rows with a column %q", name, rowColumn)
}
