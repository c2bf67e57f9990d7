package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/sweeps"
	"consort/shared/config"
	"consort/shared/lazyregexp"
	"consort/shared/meter"
	"consort/shared/returned"
	"consort/shared/table"
	"consort/shared/units"
	"consort/shared/usertext"
)

// Limits of a stack.
const (
	maxColumns   = 2000
	maxFileNotes = 3
	maxDescribed = 4 << 20 // bytes of the names, units and descriptions of all columns

	// The size of a stack is that of its cells, with cellSize for each. Compression and missing columns can make it far
	// larger than the files.
	cellSize  = 8
	freeSize  = 64 << 20
	maxGrowth = 100 // for each byte of the files
)

var (
	errColumns   = fmt.Errorf("the tables have more than %d different columns", maxColumns)
	errDescribed = fmt.Errorf("the names, units and descriptions of the columns exceed %s in total, or %s for one "+
		"column",
		config.Size(maxDescribed), config.Size(maxDescribed/4))
)

var ucdPattern = lazyregexp.New(`^[\w.:;-]+$`)

// stack joins the tables that the rows of a sweep have made.
type stack struct {
	Table
	ctx    context.Context
	hold   *meter.Hold // of the reader, in the first pass
	jobs   *jobs.Service
	result string
	parts  []part

	places    map[columnKey]int // in columns
	origins   []origin          // of each column
	tables    int               // parts that have rows
	fileNotes []fileNote

	described     int
	text, maxSize int64 // bytes in all cells, and the limit of the size
}

// part is the table of one row.
type part struct {
	row        string
	job, phase string
	output     *command.Output
}

const partMemory = 160 // bytes

// columnKey identifies a column among all files. One file can have a name several times.
type columnKey struct {
	name       string
	occurrence int
}

// origin is where a column was found. Tables without rows do not count.
type origin struct {
	firstRow string
	tables   int
	isArray  bool
}

// fileNote is a note about the files of some rows.
type fileNote struct {
	text string
	rows []string
}

// Stack returns the tables that some rows have as a result, one below the other, with the column row. Columns are
// matched by their names. It reads all files, and fails if one is no table, or if the units of a column differ.
// Both passes end with ctx.
func Stack(
	ctx context.Context, service *jobs.Service, p auth.Principal, sheet *sweeps.Sheet, rows []int, result string,
) (*Table, error) {
	rows, notes, err := RowsWith(sheet, rows, result)
	if err != nil {
		return nil, err
	}
	s := newStack(ctx, service, result)
	s.notes, s.origin = append(sheet.Doubts(), notes...), originOf(sheet)
	if err := meter.From(ctx).Take(partMemory * len(rows)); err != nil {
		return nil, err
	}

	var unsent []state.Staying
	for _, i := range rows {
		if o := resultOf(sheet.Row(i), result); !o.Collection {
			unsent = append(unsent, jobs.Unsent(sheet.Row(i).Job, o)...)
			s.maxSize += maxGrowth * o.Size
		}
	}
	if err := service.Fetch(ctx, unsent); err != nil {
		return nil, err
	}

	for _, i := range rows {
		head, err := service.Head(ctx, p, "", sheet.Row(i).Job)
		if err != nil {
			return nil, fmt.Errorf("the job of row %s: %w", sheet.Name(i), err)
		}
		one := part{sheet.Name(i), head.Id, head.Phase, resultOf(sheet.Row(i), result)}
		if err := s.survey(one); err != nil {
			return nil, err
		}
		s.parts = append(s.parts, one)
	}
	return s.finish(), nil
}

func newStack(ctx context.Context, service *jobs.Service, result string) *stack {
	return &stack{
		Table: Table{name: result, columns: []column{rowColumn()}},
		ctx:   ctx, jobs: service, result: result, places: map[columnKey]int{}, origins: make([]origin, 1),
		hold: meter.NewHold(ctx), maxSize: freeSize,
	}
}

// finish ends the first pass.
func (s *stack) finish() *Table {
	s.addNotes()
	s.hold, s.rows = nil, s.eachRow
	s.memory += partMemory*len(s.parts) + s.described
	return &s.Table
}

// open calls read with the table of a part. An error that the content has caused wraps command.ErrInvalid.
func (s *stack) open(p part, read func(*table.Reader) error) error {
	if p.output.Collection {
		return fmt.Errorf("%w: result %s of row %s is a collection or a folder; only single files can be stacked",
			command.ErrInvalid, s.result, p.row)
	}
	file, err := s.jobs.OpenResult(&jobs.Job{Job: &state.Job{Id: p.job, Phase: p.phase}}, p.output)
	if err != nil {
		return fmt.Errorf("result %s of row %s: %w", s.result, p.row, err)
	}
	defer file.Close()

	r, err := table.NewReader(untilDone{s.ctx, file}, table.Options{
		IsCSV: table.NamesCSV(file.Name, file.ContentType), Hold: s.hold,
	})
	if err == nil && r.Name == "LDAC_IMHEAD" { // Source-Extractor has the header of its image before the catalogue
		err = r.NextTable()
	}
	if err == nil {
		err = read(r)
	}
	if stopped := cmp.Or(s.ctx.Err(), s.hold.Err()); stopped != nil {
		return stopped
	}
	if _, isLimit := errors.AsType[*meter.LimitError](err); err == nil || isLimit || content.IsUnreadable(err) || errors.Is(err, content.ErrAway) {
		return err
	}
	if p.row == "" {
		return fmt.Errorf("%w: %w", command.ErrInvalid, err)
	}
	return fmt.Errorf("%w: result %s of row %s: %w", command.ErrInvalid, s.result, p.row, err)
}

// untilDone reads until its context ends.
type untilDone struct {
	ctx context.Context
	in  io.Reader
}

// Read implements io.Reader.
func (r untilDone) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.in.Read(p)
}

func (s *stack) readRows(r *table.Reader, visit func(cells []string) error) error {
	for {
		row, err := r.Next()
		if err == io.EOF {
			return nil
		}
		if err := cmp.Or(err, s.ctx.Err()); err != nil {
			return err
		}
		for i, cell := range row.Cells {
			row.Cells[i] = validText(cell)
		}
		if err := visit(row.Cells); err != nil {
			return err
		}
	}
}

func validText(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// survey is the first pass over a part.
func (s *stack) survey(p part) error {
	defer func() {
		s.memory = max(s.memory, s.hold.Bytes())
		s.hold.Release()
	}()
	need := s.hold.Peak()
	return s.open(p, func(r *table.Reader) error {
		places, err := s.place(r.Columns)
		if err != nil {
			return err
		}

		before := s.length
		err = s.readRows(r, func(cells []string) error {
			if err := s.count(p.row, cells, need); err != nil {
				return err
			}
			for i, cell := range cells {
				text, t := returned.ParseCell(r.Columns[i], cell)
				s.columns[places[i]].observe(cell, text, t)
			}
			return nil
		})
		if err == nil && s.length > before {
			err = s.addTable(p.row, r.Columns, places)
		}
		if err == nil {
			s.noteFile(p.row, r, s.length == before)
		}
		return err
	})
}

// count adds a row to the size of the stack. need counts the memory for it in any format.
func (s *stack) count(row string, cells []string, need func(int) error) error {
	bytes, escapes := len(row), 0
	for _, cell := range cells {
		if bytes += len(cell); len(cell) > 100 {
			escapes += escapeBytes(cell)
		}
	}
	s.length, s.text = s.length+1, s.text+int64(bytes)
	if s.text+cellSize*s.length*int64(len(s.columns)) > s.maxSize {
		return meter.Limitf("with row %s, the stacked table exceeds the limit: it would be larger than %s, and "+
			"more than %d times the size of its source files; select fewer rows, or download the files",
			row, config.Size(freeSize), maxGrowth)
	}
	return need(3 * (bytes + escapes))
}

// escapeBytes returns how much a format can add to a text.
func escapeBytes(text string) (bytes int) {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '"' || c == '&' || c == '<' || c == '>' {
			bytes += 5
		}
	}
	return bytes
}

// place returns where the columns of a file are in the stack, and adds those that are new.
func (s *stack) place(columns []table.Column) ([]int, error) {
	if len(columns) > maxColumns {
		return nil, errColumns
	}
	places, seen := make([]int, len(columns)), map[string]int{}
	for i, c := range columns {
		size := len(c.Name) + len(c.Unit) + len(c.UCD) + len(c.Description)
		if size > maxDescribed/4 {
			return nil, errDescribed
		}
		name := cmp.Or(oneLine(validText(c.Name)), fmt.Sprint("col", i+1))
		key := columnKey{name, seen[name]}
		seen[name]++
		if s.places[key] == 0 {
			if len(s.columns) > maxColumns {
				return nil, errColumns
			}
			if s.described += size; s.described > maxDescribed {
				return nil, errDescribed
			}
			name = strings.Clone(name) // else it would keep its whole line in memory
			key.name = name
			s.places[key] = len(s.columns)
			s.columns, s.origins = append(s.columns, newColumn(name, c)), append(s.origins, origin{})
		}
		places[i] = s.places[key]
	}
	return places, nil
}

func newColumn(name string, from table.Column) column {
	c := column{
		name: name, unit: strings.Clone(validText(from.Unit)), ucd: strings.Clone(ucdPattern.FindString(from.UCD)),
		description: strings.Clone(validText(from.Description)), declared: returned.Text,
	}
	if from.Numeric {
		c.declared = returned.Number
	}
	return c
}

// addTable counts a table with rows for its columns, whose units must be those of the tables before it.
func (s *stack) addTable(row string, columns []table.Column, places []int) error {
	s.tables++
	s.columns[0].observeDeclared(row)
	for i, from := range columns {
		c, o, unit := &s.columns[places[i]], &s.origins[places[i]], validText(from.Unit)
		if o.tables++; o.tables == 1 {
			if s.described += len(unit) - len(c.unit); s.described > maxDescribed {
				return errDescribed
			}
			o.firstRow, c.unit = row, strings.Clone(unit)
		}
		if !units.Same(c.unit, unit) {
			return fmt.Errorf("column %.70s has the unit %.70q, but %.70q in row %s; select rows with the same units",
				c.name, unit, c.unit, o.firstRow)
		}
		o.isArray = o.isArray || isArray(from)
	}
	return nil
}

// isArray reports whether a column of a VOTable or FITS file has several numbers in each cell.
func isArray(c table.Column) bool {
	return !c.Numeric && slices.Contains([]string{"unsignedByte", "short", "int", "long", "float", "double"}, c.Datatype)
}

const noLines = "the table has no lines"

// noteFile collects the notes about a file that was read. Of those from the reader, the first few kinds are enough.
func (s *stack) noteFile(row string, r *table.Reader, isEmpty bool) {
	add := func(text string) {
		i := slices.IndexFunc(s.fileNotes, func(n fileNote) bool { return n.text == text })
		if i < 0 {
			i, s.fileNotes = len(s.fileNotes), append(s.fileNotes, fileNote{text: text})
		}
		if rows := s.fileNotes[i].rows; len(rows) == 0 || rows[len(rows)-1] != row {
			s.fileNotes[i].rows = append(rows, row)
		}
	}
	for _, text := range r.FinalNotes() {
		text = strings.Clone(usertext.Clip(text, maxNote))
		isKnown := slices.ContainsFunc(s.fileNotes, func(n fileNote) bool { return n.text == text })
		if !isKnown && len(s.fileNotes) >= maxFileNotes {
			text = "some lines or parts of the file were skipped or may be misread; see the file's preview"
		}
		add(text)
	}
	if isEmpty {
		add(noLines)
	}
}

func (s *stack) addNotes() {
	for _, n := range s.fileNotes {
		s.notes = append(s.notes, listed("row", n.rows)+": "+validText(n.text))
	}

	var partial, arrays, mixed []string
	for i, o := range s.origins[1:] {
		c := &s.columns[i+1]
		if o.tables < s.tables {
			partial = append(partial, fmt.Sprintf("%s (in %d of %d)", c.name, o.tables, s.tables))
		}
		if o.isArray {
			arrays = append(arrays, c.name)
		} else if c.found == returned.Text && c.declared == returned.Number {
			mixed = append(mixed, c.name)
		}
	}
	add := func(text string, names []string) {
		if len(names) > 0 {
			s.notes = append(s.notes, fmt.Sprintf(text, listed("column", names)))
		}
	}
	add("only some tables have %s; the cells are empty for the other tables", partial)
	add("the arrays in %s are written as text, with spaces between the numbers", arrays)
	add("some cells of %s are not numbers, so all cells are written as text", mixed)
}

// eachRow is the second pass.
func (s *stack) eachRow(visit func(cells []string) error) error {
	all := make([]string, len(s.columns))
	for _, p := range s.parts {
		clear(all)
		all[0] = p.row
		err := s.open(p, func(r *table.Reader) error {
			places, err := s.place(r.Columns)
			if err != nil {
				return err
			}
			return s.readRows(r, func(cells []string) error {
				for i, cell := range cells {
					if !s.columns[places[i]].isText() {
						cell, _ = returned.ParseCell(r.Columns[i], cell)
					}
					all[places[i]] = cell
				}
				return visit(all)
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}
