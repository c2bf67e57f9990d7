package sweeppage

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"consort/coordinator/api/page"
	"consort/coordinator/sweeps"
	"consort/shared/returned"
)

// The groups of columns, in their order.
const (
	groupVaried   = "Varied"
	groupChanged  = "Changed by a retry"
	groupKept     = "Kept from the table"
	groupReturned = "Returned by the code"
	groupJob      = "Job"
)

// column is what the table can be sorted by, and what the plot can show.
type column struct {
	sweeps.Column
	id, group string  // id names it in an address
	err       *column // has its errors; nil if none does
}

func (c *column) isNumber() bool { return c.Type.IsNumber() }

// number returns the value of a row, or false if it has no finite number.
func (c *column) number(row int) (float64, bool) {
	if c == nil {
		return 0, false
	}
	x, err := strconv.ParseFloat(c.Cell(row), 64)
	return x, err == nil && !math.IsNaN(x) && !math.IsInf(x, 0)
}

// columns returns the columns of the sheet without those that only have the errors of another one, and then those of
// the jobs.
func (v *sweepView) columns() (all []*column) {
	groups := map[sweeps.Kind]string{
		sweeps.Varied: groupVaried, sweeps.Changed: groupChanged, sweeps.Kept: groupKept,
		sweeps.Returned: groupReturned,
	}
	numbers := map[string]*column{}
	for _, given := range v.Columns() {
		c := &column{Column: given, id: given.Name, group: groups[given.Kind]}
		if c.showUnits(); c.Kind == sweeps.Returned && c.isNumber() {
			numbers[c.Name] = c
		}
		all = append(all, c)
	}
	isError := map[*column]bool{}
	for _, c := range all {
		if err := numbers[c.Name+"_err"]; numbers[c.Name] == c && err != nil && !isError[c] {
			c.err, isError[err] = err, true
		}
	}
	all = slices.DeleteFunc(all, func(c *column) bool { return isError[c] })
	slices.SortStableFunc(all, func(a, b *column) int { return cmp.Compare(a.Kind, b.Kind) }) // the version comes last there

	ran := &column{id: "job.ran", group: groupJob, Column: sweeps.Column{
		Name: "run time", Unit: "s", Type: returned.Number, Cell: func(row int) string {
			if r := v.Row(row); r.StartedUs > 0 && r.EndedUs > 0 {
				return strconv.FormatFloat(r.RanSeconds, 'f', 3, 64)
			}
			return ""
		},
	}}
	site := &column{id: "job.site", group: groupJob, Column: sweeps.Column{
		Name: "site", Cell: func(row int) string { return v.Row(row).Site },
	}}
	return append(all, ran, site)
}

// showUnits writes the unit of a column as people do. Numbers in different units cannot be compared, so they become
// texts with their units.
func (c *column) showUnits() {
	c.Unit = page.Unit(c.Unit)
	if value := c.Cell; c.UnitOf != nil {
		c.Type = returned.Text
		c.Cell = func(row int) string { return strings.TrimSpace(value(row) + " " + page.Unit(c.UnitOf(row))) }
	}
}

func findColumn(columns []*column, id string) *column {
	if i := slices.IndexFunc(columns, func(c *column) bool { return c.id == id }); i >= 0 {
		return columns[i]
	}
	return nil
}

// sortRows sorts rows by a column. Rows without a value come last in both directions.
func sortRows(rows []int, c *column, descending bool) {
	type entry struct {
		row, isEmpty int
		number       float64
		text         string
	}
	entries := make([]entry, len(rows))
	for i, row := range rows {
		e, hasValue := entry{row: row}, false
		if c.isNumber() {
			e.number, hasValue = c.number(row)
		} else {
			e.text = c.Cell(row)
			hasValue = e.text != ""
		}
		if !hasValue {
			e = entry{row: row, isEmpty: 1}
		}
		entries[i] = e
	}
	slices.SortFunc(entries, func(a, b entry) int {
		order := cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.text, b.text))
		if descending {
			order = -order
		}
		return cmp.Or(a.isEmpty-b.isEmpty, order, a.row-b.row)
	})
	for i, e := range entries {
		rows[i] = e.row
	}
}
