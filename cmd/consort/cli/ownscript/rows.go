package ownscript

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/script"
	"consort/shared/sweep"
	"consort/shared/userapi"
)

// Rows are what varies in a sweep. The client must know each row, because it signs them. The zero value is a single job.
type Rows struct {
	Each  []userapi.Each
	Table *userapi.RowsTable

	columns []*column
	lengths []int // of the axes; the rows are all their combinations
}

type kind int

const (
	ofValues  kind = iota
	ofFiles        // each cell is "@" and a path
	ofResults      // of other jobs; the only cell is their reference
	ofResources
)

type column struct {
	name, unit string
	axis       int
	kind       kind
	values     definition.Type
	cells      []string
	isAtSite   bool // its values are paths there
	isOfArray  bool // the script gets its values only as a variable
}

var placeholder = lazyregexp.New(`\{[A-Za-z]\w*(:[\w.+]+)?\}`)

func (r *Rows) column(name string) *column {
	name = strings.Trim(name, "{}")
	if i := slices.IndexFunc(r.columns, func(c *column) bool { return c.name == name && c.kind != ofResources }); i >= 0 {
		return r.columns[i]
	}
	return nil
}

// Len returns the number of rows. Those that follow the rows of another sweep count as one.
func (r *Rows) Len() int {
	rows := 1
	for _, n := range r.lengths {
		rows *= n
	}
	return rows
}

func (r *Rows) addAxis(length int, columns ...*column) error {
	for _, c := range columns {
		switch isFile := func(cell string) bool { return strings.HasPrefix(cell, "@") }; {
		case strings.HasPrefix(c.name, definition.ResourcePrefix):
			c.kind = ofResources
		case !ids.ValidField(c.name):
			return fmt.Errorf("the name %q must be a letter followed by letters, digits or _", c.name)
		case r.column(c.name) != nil:
			return fmt.Errorf("the name %s is given twice", c.name)
		case slices.Contains(c.cells, ""):
			return fmt.Errorf("the column %s has no value in row %d, and an argument needs one", c.name, slices.Index(c.cells, "")+1)
		case c.kind == ofValues && !slices.ContainsFunc(c.cells, func(cell string) bool { return !isFile(cell) }):
			c.kind = ofFiles
		}
		c.axis, c.values = len(r.lengths), wider(c.values, typeOf(c.cells))
		r.columns = append(r.columns, c)
	}
	if r.lengths = append(r.lengths, length); r.Len() > sweep.MaxRows || length == 0 {
		return fmt.Errorf("the command gives %d rows, but a sweep must have 1 to %d", r.Len(), sweep.MaxRows)
	}
	return nil
}

var number = lazyregexp.New(`^[+-]?((0|[1-9]\d{0,17})(\.\d*)?|\.\d+)([eE][+-]?\d{1,2})?$`)

// typeOf returns the type for the table of the sweep. The script gets each cell as it is written.
func typeOf(cells []string) definition.Type {
	found := definition.Long
	for _, cell := range cells {
		if n, err := strconv.ParseInt(cell, 10, 64); err == nil && strconv.FormatInt(n, 10) == cell {
			continue
		}
		if found = definition.Double; !number.MatchString(cell) {
			return definition.String
		}
	}
	return found
}

func wider(a, b definition.Type) definition.Type {
	order := []definition.Type{definition.Long, definition.Double, definition.String}
	return order[max(0, slices.Index(order, a), slices.Index(order, b))]
}

// KeepTypes takes the types of an earlier version where they fit, so that fewer rows are no edit of the script.
func (r *Rows) KeepTypes(earlier *definition.Definition) {
	for _, c := range r.columns {
		if p := earlier.Parameter(c.name); p != nil {
			c.values = wider(c.values, p.Type)
		}
	}
}

// AddFiles adds an axis of files or folders.
func (r *Rows) AddFiles(name string, paths []string) error {
	for i := range paths {
		paths[i] = "@" + paths[i]
	}
	r.Each = append(r.Each, userapi.Each{Name: script.Field(name), Values: paths})
	return r.addAxis(len(paths), &column{name: name, cells: paths})
}

// AddValues adds an axis of values, of ranges, or of the results of other jobs. It returns a doubt for the user.
func (r *Rows) AddValues(ctx context.Context, name, text string) (doubt string, _ error) {
	if strings.HasPrefix(text, definition.SweepScheme) || strings.HasPrefix(text, definition.EachScheme) {
		r.Each = append(r.Each, userapi.Each{Name: script.Field(name), Text: text})
		return "", r.addAxis(1, &column{name: name, kind: ofResults, cells: []string{text}})
	}
	c := &column{name: name}
	list, err := sweep.ParseList(ctx, text, true)
	if err == nil {
		c.cells, err = list.Values(ctx)
	}
	if err != nil {
		return "", err
	}
	if strings.Contains(text, ":") { // more steps of this range need not be whole numbers
		c.values = definition.Double
	}
	r.Each = append(r.Each, userapi.Each{Name: script.Field(name), Values: c.cells})
	return list.Doubt(), r.addAxis(len(c.cells), c)
}

// AddList adds an axis from a JSON list of texts. Each text means the same as a cell of a table.
func (r *Rows) AddList(name, list string) error {
	c := &column{name: name}
	if json.Unmarshal([]byte(list), &c.cells) != nil {
		return errors.New(`expected a JSON list of strings after :=, such as ["1,2", "3,4"]`)
	}
	r.Each = append(r.Each, userapi.Each{Name: script.Field(name), Values: c.cells})
	return r.addAxis(len(c.cells), c)
}

// AddTable adds the columns that some arguments use. The others only go into the table of the sweep.
func (r *Rows) AddTable(t *userapi.RowsTable, arguments []string) error {
	var columns []*column
	for i, name := range t.Columns {
		if !IsUsed(name, arguments) {
			if name != "" && !strings.EqualFold(name, sweep.RowColumn) {
				t.Keep = append(t.Keep, name)
			}
			continue
		}
		if strings.EqualFold(name, sweep.RowColumn) {
			return fmt.Errorf("the column %s only names the rows, and cannot be used in an argument; copy its "+
				"values into a column with another name", name)
		}
		c := &column{name: name, unit: t.Units[i]}
		for _, line := range t.Rows {
			c.cells = append(c.cells, line.Cells[i])
		}
		columns, t.Columns[i] = append(columns, c), script.Field(name)
	}
	if r.Table = t; columns == nil {
		return fmt.Errorf("no argument refers to a column; write {NAME} in an argument, where NAME is one of: %s", project.Some(t.Columns))
	}
	return r.addAxis(len(t.Rows), columns...)
}

// IsUsed reports whether the jobs of a script get the values of a column.
func IsUsed(name string, arguments []string) bool {
	return strings.HasPrefix(name, definition.ResourcePrefix) ||
		slices.ContainsFunc(arguments, func(word string) bool { return name != "" && strings.Contains(word, "{"+name+"}") })
}

func (r *Rows) checkUse(arguments []string, notef func(string, ...any)) error {
	for _, c := range r.columns {
		if c.isOfArray {
			return nil
		}
		if !IsUsed(c.name, arguments) {
			return fmt.Errorf("%s varies, but {%[1]s} appears in no argument of the script and in no --env, so "+
				"the script would not receive the values", c.name)
		}
	}
	for _, name := range placeholder.FindAllString(strings.Join(arguments, " "), -1) {
		if r.columns != nil && r.column(name) == nil {
			notef("Warning: %s does not match a name from --each or --rows, so it is passed to the script unchanged.", name)
		}
	}
	return nil
}

// template returns an argument as a definition has it.
func (r *Rows) template(argument string) string {
	var pairs []string
	for _, c := range r.columns {
		if c.isOfArray {
			continue
		}
		if c.kind == ofValues {
			pairs = append(pairs, "{"+c.name+"}", "{param."+script.Field(c.name)+"}")
		} else if c.kind != ofResources {
			pairs = append(pairs, "{"+c.name+"}", "{input."+script.Field(c.name)+"}")
		}
	}
	return strings.NewReplacer(append(pairs, "{", escape("{"))...).Replace(argument)
}

// canonical makes a cell comparable with the server's, which writes a number anew.
func (c *column) canonical(cell string) string {
	if x, err := strconv.ParseFloat(cell, 64); err == nil && c.values == definition.Double {
		return fmt.Sprint(x)
	}
	return cell
}

// cell returns the cell of a column in a row.
func (r *Rows) cell(c *column, row int) string {
	for _, n := range r.lengths[:c.axis] {
		row /= n
	}
	return c.cells[row%len(c.cells)]
}

// instances returns what a text with values is in all rows. Files and results have their own ways to the site.
func (r *Rows) instances(text string) map[string]bool {
	found, rows := map[string]bool{}, 1
	for _, name := range placeholder.FindAllString(text, -1) {
		if c := r.column(name); c != nil && (c.kind != ofValues || c.isAtSite) {
			return map[string]bool{text: true}
		} else if c != nil {
			rows = r.Len()
		}
	}
	for row := range rows {
		found[placeholder.ReplaceAllStringFunc(text, func(name string) string {
			if c := r.column(name); c != nil {
				return r.cell(c, row)
			}
			return name
		})] = true
	}
	return found
}

// setCell changes a cell, also for the server. The values of Each are the cells themselves.
func (r *Rows) setCell(c *column, row int, text string) {
	if c.cells[row] = text; r.Table != nil && c.axis == 0 {
		r.Table.Rows[row].Cells[slices.Index(r.Table.Columns, script.Field(c.name))] = text
	}
}

// Varies reports whether there is a column with a name.
func (r *Rows) Varies(name string) bool {
	return slices.ContainsFunc(r.columns, func(c *column) bool { return c.name == name })
}
