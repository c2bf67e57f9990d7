package table

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

// maxComments is the number of bytes of the comments before a table, which can describe its columns.
const maxComments = 1 << 20

// textFile reads a table whose cells are separated by a character or by blanks.
type textFile struct {
	lines   *Lines
	options Options

	separator byte // 0 before the table
	width     int
	hasHeader bool // a line that is not a comment has the names

	commentLines                                 []int64 // of the comments before the table
	remarks                                      []string
	comments, rules, hashRows, empty, loneQuotes occurrences
}

// occurrences counts the lines of one kind.
type occurrences struct{ count, first int64 }

func (o *occurrences) add(line int64) { o.count, o.first = o.count+1, cmp.Or(o.first, line) }

func (o *occurrences) note(what string) []string {
	switch o.count {
	case 0:
		return nil
	case 1:
		return []string{fmt.Sprintf("line %d %s", o.first, what)}
	}
	return []string{fmt.Sprintf("line %d %s (%d such lines)", o.first, what, o.count)}
}

func (t *textFile) notes() []string {
	return slices.Concat(t.remarks,
		t.comments.note("is skipped as a comment"),
		t.rules.note("is skipped as a separator line"),
		t.hashRows.note(`begins with # and is read as a row, not as a comment`),
		t.empty.note("is skipped: it has no values"),
		t.loneQuotes.note("has a quotation mark that does not enclose a cell, so the mark is read as text"))
}

func (t *textFile) nextTable(r *Reader) error {
	if t.separator != 0 {
		return io.EOF
	}
	r.Total = -1
	comments, err := t.readComments()
	if err != nil {
		return &Error{Line: t.lines.used + 1, Err: err}
	}
	separators := "\t;,| "
	if line, _ := t.lines.peek(0); len(line) == 5 && strings.HasPrefix(line, "sep=") && line[4] != 0 { // for Excel
		separators = line[4:]
		t.lines.skip(1)
	}
	var declared []Column
	if r.Format == ECSV {
		if declared, separators, err = parseECSV(comments, t.options.Hold); err != nil {
			return &Error{Line: 1, Err: err}
		}
	}

	l := chooseLayout(t.lines, separators)
	if r.Format != ECSV && t.isListOfNames(&l, comments) {
		l = newLayout(t.lines, oneColumn)
		if !t.options.IsCSV {
			t.remarks = append(t.remarks, "the file is read as one column of names")
		}
	}
	t.separator = l.separator
	if l.hasDoubt {
		t.remarks = append(t.remarks, "the file is read as one column, because no separator fits all its lines")
	}
	if len(l.records) == 0 {
		r.Columns, t.width = declared, len(declared)
		return nil
	}
	if err := t.readHeader(r, &l, comments); err != nil {
		return err
	}
	if r.Format == ECSV {
		return t.declare(r, declared)
	}
	return nil
}

// readComments returns the comments before the first other line.
func (t *textFile) readComments() ([]string, error) {
	var comments []string
	for size := 0; ; t.lines.skip(1) {
		line, ok := t.lines.peek(0)
		switch {
		case !ok && t.lines.err != io.EOF:
			return nil, t.lines.err
		case !ok || !isComment(line) && strings.TrimSpace(line) != "":
			return comments, nil
		case isComment(line):
			if err := t.options.Hold.Add(len(line) + 60); err != nil {
				return nil, err
			}
			comments = append(comments, strings.TrimLeft(line, " "))
			t.commentLines = append(t.commentLines, t.lines.used+1)
			if size += len(line); size > maxComments {
				return nil, fmt.Errorf("the comments before the table are longer than %d bytes", maxComments)
			}
		}
	}
}

// readHeader sets the columns, and reads the lines up to the first row.
func (t *textFile) readHeader(r *Reader, l *layout, comments []string) error {
	for range l.titles {
		_, line, err := t.next()
		if err != nil {
			return &Error{Line: line, Err: err}
		}
		t.remarks = append(t.remarks, fmt.Sprintf("line %d is skipped as a title", line))
	}

	first, rows := l.records[0].cells, l.records
	t.width = len(first)
	headers := commentedHeaders(comments, first, l.separator, t.options)
	isCertain := slices.ContainsFunc(headers, func(h commentedHeader) bool {
		return h.isCertain || h.known > t.options.countKnown(first...)
	})
	t.hasHeader = r.Format == ECSV || namedNumbers(rows) > 0 || !isCertain && l.hasHeader() ||
		t.options.Header && len(headers) == 0

	var columns []Column
	if t.hasHeader {
		t.hasHeader = false // until it is read, each line with # is a comment
		if _, line, err := t.next(); err != nil {
			return &Error{Line: line, Err: err}
		}
		columns, rows, t.hasHeader = namedColumns(first[:l.width()]), rows[1:], true
		t.width = len(columns)
		if len(rows) > 2 && namedNumbers(rows) > 0 {
			t.remarks = append(t.remarks, "the first row has text in columns of numbers, so that row may be part "+
				"of the header")
		}
	} else if len(headers) == 0 {
		columns = make([]Column, t.width)
		if slices.ContainsFunc(first, func(cell string) bool { return !isNumber(cell) && !isMissing(cell) }) {
			t.remarks = append(t.remarks, "the first line is read as data, not as column names")
		}
	} else {
		var err error
		if columns, err = t.chooseHeader(headers); err != nil {
			return err
		}
	}

	for i := range columns {
		columns[i].Numeric = isNumeric(rows, i)
	}
	markQuotedText(columns, rows)
	// The sample has no rows that begin with #.
	if t.hasHeader && slices.ContainsFunc(t.lines.ahead, isHashCell) {
		columns[0].Numeric = false
	}
	r.Columns = columns
	return nil
}

func namedColumns(names []string) []Column {
	columns := make([]Column, len(names))
	for i, name := range names {
		columns[i].Name = name
	}
	return columns
}

// declare replaces the columns by those of an ECSV header, which must have the same names.
func (t *textFile) declare(r *Reader, declared []Column) error {
	for i := range max(len(declared), len(r.Columns)) {
		inOnlyOne := i >= min(len(declared), len(r.Columns))
		if inOnlyOne || strings.TrimSpace(declared[i].Name) != strings.TrimSpace(r.Columns[i].Name) {
			return &Error{Line: t.lines.used, Column: i + 1, Err: errECSVNames}
		}
	}
	r.Columns = declared
	return nil
}

func (t *textFile) next() ([]string, int64, error) {
	for {
		number := t.lines.used + 1
		line, ok := t.lines.peek(0)
		if !ok {
			return nil, number, t.lines.err
		}
		if isBlank := strings.TrimSpace(line) == ""; isBlank || isComment(line) && !t.isRow(line) {
			if !isBlank {
				t.comments.add(number)
			}
			t.lines.skip(1)
			continue
		}

		if isLongRule(line) {
			t.rules.add(number)
			t.lines.skip(1)
			continue
		}
		if isComment(line) {
			t.hashRows.add(number)
		}

		r, err := split(t.lines, 0, t.separator, t.width)
		if err != nil {
			return nil, number, err
		}
		t.lines.skip(r.lines)
		if r.isEmpty() {
			t.empty.add(number)
			continue
		}
		if r.loneQuote {
			t.loneQuotes.add(number)
		}
		return trimEmpty(r.cells, t.width), number, nil
	}
}

// isRow reports whether the next line, which begins with #, is data: it follows a header and has all cells. With a
// blank after the #, only a number may follow in the first cell.
func (t *textFile) isRow(line string) bool {
	if !t.hasHeader {
		return false
	}
	r, err := split(t.lines, 0, t.separator, t.width)
	if err != nil || len(trimEmpty(r.cells, t.width)) != t.width {
		return false
	}
	return isHashCell(line) || t.separator != blanks && isNumber(strings.TrimPrefix(r.cells[0], "#")) && !t.options.Header
}

// isHashCell reports whether a line begins with a # that no blank follows.
func isHashCell(line string) bool {
	return isComment(line) && !strings.HasPrefix(strings.TrimSpace(line)+" ", "# ")
}
