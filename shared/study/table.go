package study

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/userapi"
)

// Row is a line of the table of a sweep in ECSV.
type Row struct {
	columns map[string]int
	cells   []string          // with their quotes
	renamed map[string]string // columns by the names that they could not have
	Fixed   map[string]string // the first word of each value in the metadata
}

// ErrSkipRow makes EditTable leave a row out.
var ErrSkipRow = errors.New("skip this row")

var (
	renamedColumn = lazyregexp.New(`^# - \{name: ("(?:[^"\\]|\\.)*"),.*[{ ]original_name: ("(?:[^"\\]|\\.)*")\}\}$`)
	fixedNumber   = lazyregexp.New(`^#   - "(\w+) = ([^ "]+)`)
)

func (r Row) readComment(line string) {
	const most = 10_000
	if len(r.renamed)+len(r.Fixed) > most {
		return
	}
	if m := renamedColumn.FindStringSubmatch(line); m != nil {
		original, _ := strconv.Unquote(m[2])
		r.renamed[original], _ = strconv.Unquote(m[1])
	} else if m := fixedNumber.FindStringSubmatch(line); m != nil {
		r.Fixed[m[1]] = m[2]
	}
}

// EditTable calls edit for each row of a table that a coordinator has written. All that it does not change is copied
// byte for byte and line by line, which package table cannot do.
func EditTable(to io.Writer, from io.Reader, edit func(Row) error) error {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 16<<20)
	for row, width := (Row{renamed: map[string]string{}, Fixed: map[string]string{}}), 0; lines.Scan(); {
		line := lines.Text()
		switch row.cells = splitCells(line); {
		case strings.HasPrefix(line, "#"):
			row.readComment(line)
		case row.columns == nil:
			row.columns, width = map[string]int{}, len(row.cells)
			for i, name := range slices.Backward(row.cells) {
				row.columns[unquote(name)] = i
			}
		case len(row.cells) != width:
			return errors.New("a line of the table has the wrong number of cells")
		default:
			if err := edit(row); err == ErrSkipRow {
				continue
			} else if err != nil {
				return err
			}
			line = strings.Join(row.cells, " ")
		}
		if _, err := io.WriteString(to, line+"\n"); err != nil {
			return err
		}
	}
	return lines.Err()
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

// ValueColumns returns the columns between the row's name and its state, in any order.
func (r Row) ValueColumns() (names []string) {
	for name, i := range r.columns {
		if i > r.columns["row"] && i < r.columns["phase"] {
			names = append(names, name)
		}
	}
	return names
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
		if _, isTaken := j.Returned[p.Name]; len(p.Values) == 1 && len(p.Values[0]) < 50 && !isTaken &&
			p.Name != "row" && p.Name != "core_seconds" { // the table has these of its own
			all = append(all, Cell{Name: p.Name, Text: p.Values[0]})
		}
	}
	for name, text := range j.Returned {
		_, isTaken := j.Returned[returnedPrefix+name]
		all = append(all, Cell{name, text, true, !isTaken})
	}
	return all
}

// ColumnOf returns the column of a value, or "" if it has none.
func (r Row) ColumnOf(c Cell) string {
	names := []string{returnedPrefix + c.Name, c.Name}
	if !c.mayHavePrefix {
		names = names[1:]
	}
	for _, name := range names {
		if _, has := r.columns[cmp.Or(r.renamed[name], name)]; has {
			return cmp.Or(r.renamed[name], name)
		}
	}
	return ""
}

// AreOtherNumbers reports whether two texts are numbers, and differ as such.
func AreOtherNumbers(a, b string) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	return errX == nil && errY == nil && cmp.Compare(x, y) != 0
}

// HasKeys reports whether a cell has some.
func (r Row) HasKeys() bool { return slices.ContainsFunc(r.cells, HasKeys) }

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
		*cell = Quote(text)
	}
}

var inQuotes = strings.NewReplacer(`"`, `""`, "\n", `\n`, "\r", `\r`)

// Quote returns the cell with a text.
func Quote(text string) string { return `"` + inQuotes.Replace(text) + `"` }
