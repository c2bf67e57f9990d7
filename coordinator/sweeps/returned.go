package sweeps

import (
	"cmp"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/returned"
	"consort/shared/units"
)

// maxReturned limits the columns of returned values. A job has at most 100, but each could have other names.
const maxReturned = 500

// returnedPrefix begins the name of the column of a value whose own name is that of another column.
const returnedPrefix = "returned_"

// returnedColumn is what the values with one name have in common.
type returnedColumn struct {
	name       string
	position   int           // among the values of the first row that had it
	kind       returned.Type // "" while all its cells are empty
	unit       string
	mixedUnits bool
}

// returnedColumns are the columns of the values that some rows have returned.
type returnedColumns struct {
	all     []returnedColumn
	hasMore bool // the rows have returned more than maxReturned different names
}

// add adds the columns that the values of a row need. A column gets a type that fits all its cells.
func (columns *returnedColumns) add(row *Row) {
	for n, v := range row.Values {
		i := n // mostly, all rows have the same values
		if i >= len(columns.all) || columns.all[i].name != v.Name {
			i = slices.IndexFunc(columns.all, func(c returnedColumn) bool { return c.name == v.Name })
		}
		if i < 0 && len(columns.all) == maxReturned {
			columns.hasMore = true
			continue
		}
		if i < 0 {
			i, columns.all = len(columns.all), append(columns.all, returnedColumn{name: v.Name, position: n})
		}
		if v.Text != "" {
			columns.all[i].add(v.Type.Returned(), row.unitOf(v))
		}
	}
}

func (c *returnedColumn) add(kind returned.Type, unit string) {
	if c.kind == "" {
		c.unit = unit
	}
	c.kind = c.kind.With(kind)
	c.mixedUnits = c.mixedUnits || !units.Same(c.unit, unit)
}

func (r *Row) unitOf(v *command.Value) string {
	if v == nil || v.Unit != "" {
		return v.GetUnit()
	}
	unit, _, _ := r.definition.Returned(v.Name)
	return unit
}

// of returns the value of a row, or nil.
func (c *returnedColumn) of(r *Row) *command.Value {
	if c.position < len(r.Values) && r.Values[c.position].Name == c.name {
		return r.Values[c.position]
	}
	if i := slices.IndexFunc(r.Values, func(v *command.Value) bool { return v.Name == c.name }); i >= 0 {
		return r.Values[i]
	}
	return nil
}

// appendReturned adds the columns of the returned values to those of what varies.
func (s *Sheet) appendReturned(all []Column) []Column {
	taken := []string{rowColumn}
	for _, c := range slices.Concat(all, s.StateColumns()) {
		taken = append(taken, strings.ToLower(c.Name))
	}
	shown := s.shownReturned().all
	for _, r := range shown {
		c := s.columnOf(r)
		base := strings.TrimSuffix(r.name, definition.ErrorSuffix) // an error keeps the name of its value
		if slices.Contains(taken, strings.ToLower(r.name)) || slices.Contains(taken, strings.ToLower(base)) &&
			slices.ContainsFunc(shown, func(other returnedColumn) bool { return other.name == base }) {
			c.Name, c.RenamedFrom = returnedPrefix+r.name, r.name
		}
		all = append(all, c)
	}
	return all
}

func (s *Sheet) columnOf(r returnedColumn) Column {
	c := Column{Name: r.name, Kind: Returned, Type: cmp.Or(r.kind, returned.Number)}
	c.Cell = func(row int) string { return r.of(s.Row(row)).GetText() }
	c.Unit, c.UCD, c.Description = s.Definition.Returned(r.name)
	c.Unit = cmp.Or(r.unit, c.Unit)
	if r.mixedUnits {
		c.Unit, c.UnitOf = "", func(row int) string { return s.Row(row).unitOf(r.of(s.Row(row))) }
	}
	return c
}
