package study

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"consort/shared/userapi"
)

// Row is a line of the table of a sweep in ECSV.
type Row struct {
	columns map[string]int
	cells   []string // with their quotes
}

// EditTable calls edit for each row of a table that a coordinator has written. All that it does not change is copied
// byte for byte, which package table cannot do.
func EditTable(to io.Writer, from io.Reader, edit func(Row) error) error {
	lines, out := bufio.NewScanner(from), bufio.NewWriter(to)
	lines.Buffer(nil, 16<<20)
	for row, width := (Row{}), 0; lines.Scan(); {
		line := lines.Text()
		switch row.cells = splitCells(line); {
		case strings.HasPrefix(line, "#"):
		case row.columns == nil:
			row.columns, width = map[string]int{}, len(row.cells)
			for i, name := range slices.Backward(row.cells) {
				row.columns[unquote(name)] = i
			}
		case len(row.cells) != width:
			return errors.New("a line of the table has a wrong number of cells")
		default:
			if err := edit(row); err != nil {
				return err
			}
			line = strings.Join(row.cells, " ")
		}
		out.WriteString(line + "\n")
	}
	return errors.Join(lines.Err(), out.Flush())
}

func splitCells(line string) (cells []string) {
	const most = 10_000
	start, isQuoted := 0, false
	for i := 0; i < len(line) && len(cells) < most; i++ {
		if isQuoted = isQuoted != (line[i] == '"'); line[i] == ' ' && !isQuoted {
			cells, start = append(cells, line[start:i]), i+1
		}
	}
	return append(cells, line[start:])
}

func unquote(cell string) string {
	if len(cell) < 2 || cell[0] != '"' {
		return cell
	}
	return strings.ReplaceAll(cell[1:len(cell)-1], `""`, `"`)
}

// Cell returns the text of a column, or "".
func (r Row) Cell(column string) string {
	if i, ok := r.columns[column]; ok {
		return unquote(r.cells[i])
	}
	return ""
}

// Cell is a value of a job that the table of its sweep can have.
type Cell struct {
	Name, Text string
	IsReturned bool

	mayHavePrefix bool
}

const returnedPrefix = "returned_"

// Cells returns the short values that a job was given, and those that it has returned.
func Cells(j *userapi.JobRecord) (all []Cell) {
	for _, p := range slices.Concat(j.Values, j.Defaults) {
		if _, isTaken := j.Returned[p.Name]; len(p.Values) == 1 && len(p.Values[0]) < 50 && !isTaken {
			all = append(all, Cell{Name: p.Name, Text: p.Values[0]})
		}
	}
	for name, text := range j.Returned {
		_, isTaken := j.Returned[returnedPrefix+name]
		all = append(all, Cell{name, text, true, !isTaken})
	}
	return all
}

// ColumnOf returns the column of a value, or "" if it has none, or one with a number in its name.
func (r Row) ColumnOf(c Cell) string {
	name := strings.Map(func(r rune) rune {
		if r > '~' {
			return '_'
		}
		return r
	}, c.Name)
	if _, has := r.columns[returnedPrefix+name]; has && c.mayHavePrefix {
		return returnedPrefix + name
	}
	_, hasTwin := r.columns[name+"_2"]
	if _, has := r.columns[name]; !has || hasTwin && name != c.Name {
		return ""
	}
	return name
}

// AreOtherNumbers reports whether two texts are numbers, and differ as such.
func AreOtherNumbers(a, b string) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	return errX == nil && errY == nil && cmp.Compare(x, y) != 0
}

// RemoveKeys is WithoutKeys for all cells. A row that had one loses its name, which is made of its values.
func (r Row) RemoveKeys() {
	for i, cell := range r.cells {
		if r.cells[i] = WithoutKeys(cell); r.cells[i] != cell {
			r.Set("row", "hidden")
		}
	}
}

// Set gives a column that exists a returned value.
func (r Row) Set(column, text string) {
	cell := &r.cells[r.columns[column]]
	_, notNumber := strconv.ParseFloat(text, 64)
	switch {
	case (*cell == "True" || *cell == "False") && (text == "true" || text == "false"):
		*cell = strings.ToUpper(text[:1]) + text[1:]
	case notNumber == nil:
		*cell = text
	default:
		*cell = `"` + strings.NewReplacer(`"`, `""`, "\n", `\n`, "\r", `\r`).Replace(text) + `"`
	}
}
