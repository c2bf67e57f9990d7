package sweeps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/shared/returned"
	"consort/shared/sweep"
	"consort/shared/table"
	"consort/shared/units"
)

// keptColumn is a column of the user's table that goes into the table of the sweep, and not to the code.
type keptColumn struct {
	Name string        `json:"name"`
	Unit string        `json:"unit,omitempty"`
	Type returned.Type `json:"type,omitempty"` // fits all cells
}

// observe makes the type fit a cell.
func (k *keptColumn) observe(cell string) {
	if text, t := returned.ParseCell(table.Column{}, cell); text != "" {
		k.Type = k.Type.With(t)
	}
}

// alignKept gives next the kept columns of the sweep, and then the new ones of the request.
func (m *merger) alignKept() error {
	m.next.Kept = slices.Clone(m.old.plan.Kept)
	for _, k := range m.asked.Kept {
		i := slices.IndexFunc(m.next.Kept, func(old keptColumn) bool { return old.Name == k.Name })
		if i < 0 {
			i, m.next.Kept = len(m.next.Kept), append(m.next.Kept, k)
		}
		old := &m.next.Kept[i]
		if old.Unit != "" && k.Unit != "" && !units.Same(old.Unit, k.Unit) {
			return fmt.Errorf("%w: the sweep %s already has the kept column %s with the unit %s, but this "+
				"submission has the unit %s; use the same unit, or choose another name for the sweep",
				ErrDiffers, m.old.Record.Name, k.Name, old.Unit, k.Unit)
		}
		old.Type, old.Unit = old.Type.With(cmp.Or(k.Type, old.Type)), cmp.Or(old.Unit, k.Unit)
		m.keptPlaces = append(m.keptPlaces, i)
	}
	if len(m.next.Kept) > maxReturned {
		return fmt.Errorf("%w: a sweep keeps at most %d columns from its table of rows", command.ErrTooLarge, maxReturned)
	}
	return nil
}

// mergeKept returns the kept cells of a row in the columns of next. Other cells never run a row again.
func (m *merger) mergeKept(old, asked cells) cells {
	if m.keptPlaces == nil {
		return cmp.Or(old, asked)
	}
	row := make([]item, len(m.next.Kept))
	copy(row, old.items())
	for n, it := range asked.all() {
		row[m.keptPlaces[n]] = it
	}
	merged := pack(row...)
	m.hasNewKept = m.hasNewKept || merged != old
	return merged
}

// keptColumns returns the kept columns, with names that others do not have.
func (s *Sheet) keptColumns(others []Column) (all []Column) {
	for i, k := range s.plan.Kept {
		c := Column{Name: k.Name, Kind: Kept, Type: cmp.Or(k.Type, returned.Text), Unit: k.Unit}
		if hasColumn(others, k.Name) {
			c.Name, c.RenamedFrom = sweep.KeptPrefix+k.Name, k.Name
		}
		c.Cell = func(row int) string {
			text := s.plan.Rows[row].Kept.at(i).Text
			if k.Type != returned.Text {
				text, _ = returned.ParseCell(table.Column{}, text)
			}
			return s.veil.Value(text)
		}
		all = append(all, c)
	}
	return all
}

func hasColumn(all []Column, name string) bool {
	return slices.ContainsFunc(all, func(c Column) bool { return strings.EqualFold(c.Name, name) })
}
