package sweep

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// RowColumn is the column of a table that has the names of rows.
const RowColumn = "row"

// KeptPrefix begins the name of a kept column whose own name has another meaning in the sweep.
const KeptPrefix = "table_"

// maxChosen limits Column and Keep of a Choice together.
const maxChosen = 1000

// Choice says what a sweep takes from a table that was not made for its code. The zero value takes all columns.
type Choice struct {
	Code   *definition.Definition
	Column map[string]string // as in userapi.RowsTable; an empty column means that the table gives no value
	Keep   []string
	Given  []string // the names that get their values from elsewhere

	// IsUsed reports, in place of Code, whether a script uses the column with a name. It only helps to find the header.
	IsUsed func(name string) bool
}

// ParseColumns reads texts of the form NAME=COLUMN.
func ParseColumns(texts []string) (map[string]string, error) {
	columns := map[string]string{}
	for _, text := range texts {
		name, column, found := strings.Cut(text, "=")
		if name = usertext.Trim(name); !found || name == "" {
			return nil, fmt.Errorf("%.80q: expected NAME=COLUMN, such as ra=RA_ICRS", text)
		}
		if _, isKnown := columns[name]; isKnown {
			return nil, fmt.Errorf("%.80s is assigned two columns; choose only one", name)
		}
		columns[name] = usertext.Trim(column)
	}
	return columns, nil
}

// FindColumn returns the place of a column. Upper and lower case count only if the table needs them.
func FindColumn(columns []string, name string) (int, error) {
	name = usertext.Trim(name)
	for _, isSame := range []func(string) bool{
		func(c string) bool { return c == name }, func(c string) bool { return strings.EqualFold(strings.TrimSpace(c), name) },
	} {
		if i := slices.IndexFunc(columns, isSame); i >= 0 && slices.ContainsFunc(columns[i+1:], isSame) {
			return 0, fmt.Errorf("several columns have the name %.64q", name)
		} else if i >= 0 {
			return i, nil
		}
	}
	return 0, fmt.Errorf("there is no column %.64q; the columns are %s", name, listNames(columns))
}

func listNames(names []string) string {
	const most = 200
	var shown []string
	for _, name := range names[:min(len(names), most)] {
		shown = append(shown, cmp.Or(usertext.Shorten(name, 64), `""`))
	}
	if len(names) > most {
		shown = append(shown, fmt.Sprint("and ", len(names)-most, " more"))
	}
	return strings.Join(shown, ", ")
}

// Apply returns the table with only the chosen columns, under the names of the code, and notes for the user.
func (c Choice) Apply(t *userapi.RowsTable) (*userapi.RowsTable, []string, error) {
	if len(c.Column)+len(c.Keep) == 0 {
		return t, nil, nil
	}
	s, err := c.choose(t)
	if err != nil {
		return nil, nil, err
	}
	for n, line := range t.Rows {
		if len(line.Cells) != len(t.Columns) {
			return nil, nil, fmt.Errorf("%s has %d cells, but the table has %d columns", line.Place(n), len(line.Cells),
				len(t.Columns))
		}
		s.add(line)
	}
	return &s.table, s.finish(), nil
}

// selection is a table after a Choice.
type selection struct {
	Choice
	from   *userapi.RowsTable
	table  userapi.RowsTable
	places []int // of each column, in from
	notes  []string
}

func (c Choice) choose(from *userapi.RowsTable) (*selection, error) {
	if len(c.Column)+len(c.Keep) > maxChosen {
		return nil, fmt.Errorf("at most %d columns can be chosen", maxChosen)
	}
	s := &selection{Choice: c, from: from}
	if err := s.takeNamed(); err != nil {
		return nil, err
	}
	var kept []int
	for _, name := range c.Keep {
		i, err := FindColumn(from.Columns, name)
		if err != nil {
			return nil, err
		}
		kept = append(kept, i)
	}
	s.takeOthers(kept)
	for _, i := range kept {
		name := from.Columns[i]
		if at := slices.Index(s.table.Columns, name); at >= 0 && s.places[at] == i {
			continue
		}
		if s.isKnown(name) {
			name = KeptPrefix + name
			s.notes = append(s.notes, fmt.Sprintf("column %s is renamed to %s, because the code has a parameter "+
				"or input with that name", from.Columns[i], name))
		}
		s.take(i, name)
		s.table.Keep = append(s.table.Keep, name)
		if slices.Contains(from.Text, from.Columns[i]) {
			s.table.Text = append(s.table.Text, name)
		}
	}
	return s, nil
}

func (s *selection) take(place int, name string) {
	unit := ""
	if place < len(s.from.Units) {
		unit = s.from.Units[place]
	}
	s.places = append(s.places, place)
	s.table.Columns, s.table.Units = append(s.table.Columns, name), append(s.table.Units, unit)
}

// names returns those that a column can give.
func (c Choice) names() (names []string) {
	for _, p := range c.Code.Parameters {
		names = append(names, p.Name)
	}
	for _, in := range c.Code.Inputs {
		names = append(names, in.Name)
	}
	return append(names, RowColumn)
}

func (c Choice) isKnown(name string) bool {
	return c.Code.Parameter(name) != nil || c.Code.Input(name) != nil || strings.EqualFold(name, RowColumn) ||
		strings.HasPrefix(strings.ToLower(name), definition.ResourcePrefix)
}

// expects reports whether a table is meant to have a column with a name.
func (c Choice) expects(name string) bool {
	if c.Code == nil {
		return strings.EqualFold(name, RowColumn) || c.IsUsed != nil && c.IsUsed(name)
	}
	for _, column := range c.Column {
		if column != "" && strings.EqualFold(column, name) {
			return true
		}
	}
	return c.isKnown(name) || hasName(c.Keep, name)
}

func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name) })
}

// takeNamed takes the columns of Choice.Column, in the order of the table.
func (s *selection) takeNamed() error {
	names := map[int][]string{}
	for _, name := range slices.Sorted(maps.Keys(s.Column)) {
		if s.Given = append(slices.Clip(s.Given), name); !s.isKnown(name) {
			return fmt.Errorf("%.64s=%.64s: %s has no parameter or input %.64[1]q; available: %[4]s", name, s.Column[name],
				s.Code.Name, listNames(s.names()))
		}
		if s.Column[name] == "" {
			continue
		}
		i, err := FindColumn(s.from.Columns, s.Column[name])
		if err != nil {
			return err
		}
		names[i] = append(names[i], name)
	}
	for _, i := range slices.Sorted(maps.Keys(names)) {
		for _, name := range names[i] {
			s.take(i, name)
		}
	}
	return nil
}

// takeOthers takes the columns that have a name of the code. Without Choice.Column it also takes unknown columns, so
// that they are refused.
func (s *selection) takeOthers(kept []int) {
	named := slices.Clone(s.places)
	var taken, left []string
	for i, name := range s.from.Columns {
		switch isKept := slices.Contains(kept, i); {
		case slices.Contains(named, i):
		case len(s.Column) == 0 && !isKept, s.isKnown(name) && !hasName(s.Given, name):
			s.take(i, name)
			taken = append(taken, name)
		case !isKept:
			left = append(left, name)
		}
	}
	if len(s.Column) == 0 {
		return
	}
	if taken != nil {
		s.notes = append(s.notes, "these columns are also used although you did not choose them, because they "+
			"match the code's parameters or inputs: "+listNames(taken))
	}
	if left = append(left, s.from.Others...); left != nil {
		s.notes = append(s.notes, "these columns are left out: "+listNames(left))
	}
	for _, name := range s.names() {
		i := slices.IndexFunc(left[:min(len(left), maxChosen)], func(column string) bool { return isMisspelt(column, name) })
		if i >= 0 && !hasName(s.Given, name) && !hasName(taken, name) {
			s.notes = append(s.notes, fmt.Sprintf("%s gets no value from the table; if you meant column %s, "+
				"choose %[1]s=%[2]s",
				name, left[i]))
		}
	}
}

// isMisspelt reports whether two names differ only in a few letters at one place.
func isMisspelt(a, b string) bool {
	most := min(2, len(b)/3)
	if max(len(a)-len(b), len(b)-len(a)) > most {
		return false
	}
	for a, b = strings.ToLower(a), strings.ToLower(b); a != "" && b != "" && a[0] == b[0]; {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return max(len(a), len(b)) <= most || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}

// add adds the chosen cells of a line, and returns them.
func (s *selection) add(line userapi.TableLine) []string {
	cells := make([]string, len(s.places))
	for n, i := range s.places {
		cells[n] = line.Cells[i]
	}
	s.table.Rows = append(s.table.Rows, userapi.TableLine{Line: line.Line, Cells: cells})
	return cells
}

// finish returns the notes. In a catalogue, an empty cell means "not measured", and was not left for the default.
func (s *selection) finish() []string {
	for column, name := range s.table.Columns {
		if len(s.Column) == 0 || s.Code.Parameter(name) == nil || s.Code.Parameter(name).Default == nil {
			continue
		}
		empty, first := 0, ""
		for n, line := range s.table.Rows {
			if line.Cells[column] == "" {
				empty, first = empty+1, cmp.Or(first, line.Place(n))
			}
		}
		if empty > 0 {
			s.notes = append(s.notes, fmt.Sprintf("%d of %d rows have no value for %s and use its default; the "+
				"first is %s",
				empty, len(s.table.Rows), name, first))
		}
	}
	return s.notes
}
