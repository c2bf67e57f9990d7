package table

import (
	"bufio"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/meter"
)

var (
	errNotFixed  = errors.New("the text has no fixed-width columns")
	errMisplaced = errors.New("the cells are not aligned with the columns")
)

// NewFixedReader reads a text whose columns have fixed places, so that cells can be empty or have blanks. The Format of
// the reader is Ruled or Aligned.
func NewFixedReader(file io.Reader, hold *meter.Hold) (*Reader, error) {
	in, err := Unpack(bufio.NewReader(file))
	if err != nil {
		return nil, err
	}
	r := &Reader{source: &fixedFile{lines: newLines(in, hold)}}
	if err := r.NextTable(); err != nil {
		return nil, err
	}
	return r, nil
}

// fixedFile reads tables as astropy, pandas, STILTS and Fortran print them, and the machine-readable tables of journals.
type fixedFile struct {
	lines *Lines
	width int

	separator string // "": the cells are in spans
	spans     []span
	isMRT     bool     // the spans are declared, and need not cover a line
	isFramed  bool     // lines begin and end with a bar
	isIPAC    bool     // it has no comments among its rows
	nulls     []string // of each column: the mark for no value

	remarks  []string
	comments occurrences
}

// span is the place of a column, in characters from 0.
type span struct{ start, end int }

func (f *fixedFile) notes() []string {
	return slices.Concat(f.remarks, f.comments.note("is skipped as a comment"))
}

// isRuled reports whether a text itself shows where its columns are. It uses no line.
func isRuled(lines *Lines) bool {
	head := lines.head()
	header, _ := findRuledHeader(head)
	return header != nil || new(fixedFile).readDescription(new(Reader), head) > 0
}

// head returns the next lines, enough for the longest header.
func (l *Lines) head() (head []string) {
	for size := 0; len(head) < 10*sampleLines && size < sampleBytes; {
		line, ok := l.peek(len(head))
		if !ok {
			break
		}
		head, size = append(head, line), size+len(line)
	}
	return head
}

// readDescription reads a header that declares the places of the columns. It returns the number of its lines, or 0.
func (f *fixedFile) readDescription(r *Reader, head []string) int {
	if first := f.readMRT(r, head); first > 0 {
		return first
	}
	return f.readIPAC(r, head)
}

// skipTable goes to the next table, which only the files of VizieR have.
func (f *fixedFile) skipTable() error {
	var err error
	for err == nil {
		_, _, err = f.next()
	}
	if err != io.EOF || !isRuled(f.lines) {
		return err
	}
	*f = fixedFile{lines: f.lines, remarks: f.remarks, comments: f.comments}
	return nil
}

func (f *fixedFile) nextTable(r *Reader) error {
	if f.width > 0 {
		if err := f.skipTable(); err != nil {
			return err
		}
	}
	head := f.lines.head()
	r.Columns = nil
	first := f.readDescription(r, head)
	if first == 0 {
		first = f.readHeader(r, head)
	}
	if f.width = len(r.Columns); f.width == 0 || f.width == 1 && r.Format != Ruled || f.width > maxColumns {
		return errNotFixed
	}
	f.lines.skip(first)

	var rows []record
	for _, line := range head[first:] {
		if startsTable(line) {
			break
		}
		if f.isRow(line) && len(rows)*f.width < sampleBytes {
			cells, _ := f.cut(line)
			rows = append(rows, record{cells: f.withoutNulls(cells)})
		}
	}
	for i := range r.Columns {
		r.Columns[i].Numeric = r.Columns[i].Datatype != textType && isNumeric(rows, i)
	}
	r.Total = -1
	return nil
}

var (
	rule     = lazyregexp.New(`^[-=+|:;, \t]*(--|==)[-=+|:;, \t]*$`)
	ruleRun  = lazyregexp.New(`[-=]+`)
	mrtField = lazyregexp.New(`^ {0,3}(\d{1,4})(?:- *(\d{1,4}))? +[AIFE][\d.]+ +(\S+) +(\S+) *(.*)`)
)

// readMRT reads the description of a machine-readable table, and returns the number of lines before its rows, or 0.
func (f *fixedFile) readMRT(r *Reader, head []string) (first int) {
	start := slices.IndexFunc(head, func(line string) bool { return strings.HasPrefix(line, "Byte-by-byte Description") })
	if start < 0 || !strings.HasPrefix(head[0], "Title:") {
		return 0
	}
	rules := 0
	for i := start; i < len(head); i++ {
		if strings.HasPrefix(head[i], strings.Repeat("-", 40)) {
			rules, first = rules+1, i+1
		} else if m := mrtField.FindStringSubmatch(head[i]); m != nil && rules == 2 {
			from, _ := strconv.Atoi(m[1])
			to, _ := strconv.Atoi(m[2])
			if n := len(f.spans); n > 0 && from <= f.spans[n-1].end { // overlapping columns would multiply a line
				r.Columns = nil
				return i
			}
			f.spans = append(f.spans, span{max(from-1, 0), max(from, to)})
			r.Columns = append(r.Columns, Column{
				Name: m[4], Unit: strings.TrimPrefix(m[3], "---"), Description: strings.TrimSpace(m[5]),
			})
		}
	}
	r.Format, f.isMRT = Ruled, true
	return max(first, start)
}

// findHeader returns the lines with the names and units, and the number of lines before the rows. A header is above a
// rule, or between two rules. Without a rule, it returns no header.
func findHeader(head []string) (header []string, first int) {
	at := slices.IndexFunc(head[:min(len(head), sampleLines)], rule.MatchString)
	if at < 0 {
		return nil, 0
	}
	below := head[at+1 : min(at+4, len(head))]
	if n := slices.IndexFunc(below, rule.MatchString); n > 0 && !hasNumber(below[0]) {
		return below[:n], at + n + 2
	}
	top := at
	for top > 0 && strings.TrimSpace(head[top-1]) != "" && !isComment(head[top-1]) {
		top--
	}
	if top == at || at-top > 3 || hasNumber(head[top]) { // the rule is not that of a header
		return nil, 0
	}
	return head[top:at], at + 1
}

func hasNumber(line string) bool {
	return slices.ContainsFunc(collect(strings.FieldsSeq(strings.ReplaceAll(line, "|", " "))), isNumber)
}

// readHeader sets the columns, and returns the number of lines before the rows.
func (f *fixedFile) readHeader(r *Reader, head []string) int {
	header, first := findRuledHeader(head)
	if r.Format = Ruled; header == nil {
		if header, first = findHeader(head); header == nil || !hasRuns(head[first-1]) {
			r.Format = Aligned
		}
	}
	rows := slices.DeleteFunc(slices.Clone(head[first:]), func(line string) bool { return !f.isRow(line) })
	if len(rows) == 0 && r.Format != Ruled {
		return 0
	}
	if header == nil && !hasNumber(rows[0]) {
		header, first = rows[:1], slices.Index(head, rows[0])+1
	}

	switch top := slices.Concat(header, rows)[0]; {
	case strings.Contains(top, "|"):
		if f.separator = "|"; strings.HasPrefix(strings.TrimSpace(top), "|") {
			r.Format, f.isFramed = Ruled, true
		}
	case strings.Contains(top, "\t"):
		f.separator = "\t"
	case r.Format == Ruled && strings.ContainsAny(head[first-1], ";,"):
		f.separator = string(head[first-1][strings.IndexAny(head[first-1], ";,")])
	case r.Format == Ruled && !hasRuns(head[first-1]):
		f.separator = string(oneColumn)
	case r.Format == Ruled:
		f.spans = filledSpans(head[first-1 : first])
	default:
		f.spans = filledSpans(slices.Concat(header, rows))
	}

	if header == nil {
		cells, _ := f.cut(rows[0])
		r.Columns = make([]Column, len(cells))
		above := slices.Clone(head[:max(slices.Index(head, rows[0]), 0)])
		comments := slices.DeleteFunc(above, func(line string) bool { return !isComment(line) })
		for _, h := range commentedHeaders(comments, cells, blanks, Options{}) {
			r.Columns = h.columns
		}
		return first
	}
	f.nameColumns(r, header, head[:first])
	return first
}

// filledSpans returns the places between those at which all lines have blanks.
func filledSpans(lines []string) (spans []span) {
	var filled []bool
	for _, line := range lines {
		for i, c := range []rune(line) {
			if i == len(filled) {
				filled = append(filled, false)
			}
			filled[i] = filled[i] || c != ' '
		}
	}
	for i, is := range filled {
		if len(spans) > maxColumns {
			break
		}
		if is && (i == 0 || !filled[i-1]) {
			spans = append(spans, span{start: i})
		}
		if is {
			spans[len(spans)-1].end = i + 1
		}
	}
	return spans
}

// isRow reports whether a line is neither empty, nor a comment, nor a rule, nor the end of a table of Starlink.
func (f *fixedFile) isRow(line string) bool {
	return strings.TrimSpace(line) != "" && (f.isMRT || f.isIPAC || !isComment(line) && !isRule(line) && line != "[EOD]")
}

// cut returns the cells of a line. ok is false if a part of the line fits no column.
func (f *fixedFile) cut(line string) (cells []string, ok bool) {
	if f.separator != "" {
		if trimmed := strings.TrimSpace(line); f.isFramed && strings.HasPrefix(trimmed, "|") {
			line = strings.TrimSuffix(trimmed[1:], "|")
		}
		r, err := splitLine(line, f.separator[0])
		return r.cells, err == nil
	}

	text, fits, end := []rune(line), true, 0
	part := func(from, to int) string {
		return strings.TrimSpace(string(text[min(from, to, len(text)):min(to, len(text))]))
	}
	for _, s := range f.spans {
		cells = append(cells, part(s.start, s.end))
		fits, end = fits && part(end, s.start) == "", s.end
	}
	if f.isMRT || fits && part(end, len(text)) == "" {
		return cells, true
	}
	words := collect(strings.FieldsSeq(line)) // a value that is too wide shifts those after it
	return words, len(words) == len(f.spans)
}

func (f *fixedFile) next() ([]string, int64, error) {
	for {
		number := f.lines.used + 1
		if line, _ := f.lines.peek(0); startsTable(line) {
			return nil, number, io.EOF
		}
		line, err := f.lines.Next()
		if err != nil {
			return nil, number, err
		}
		if !f.isRow(line) {
			f.noteSkipped(line, number)
			continue
		}
		cells, ok := f.cut(line)
		if !ok {
			return nil, number, errMisplaced
		}
		return f.withoutNulls(cells), number, nil
	}
}
