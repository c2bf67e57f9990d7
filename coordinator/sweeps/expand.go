package sweeps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/sweep"
	"consort/shared/userapi"
)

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
	if p.Folders = e.folders; r.OnlyFirst {
		p.Rows = p.Rows[:1]
	}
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
		var tags []string
		step := total
		for _, a := range e.axes {
			step /= len(a.choices)
			c := a.choices[i/step%len(a.choices)]
			if tags = append(tags, c.tag); len(e.axes) == 1 {
				p.Rows[i].Cells = c.cells
			} else {
				p.Rows[i].Cells = append(p.Rows[i].Cells, c.cells...)
			}
			e.places[i] += c.place
		}
		name := rowName(tags)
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
