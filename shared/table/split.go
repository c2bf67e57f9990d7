package table

import (
	"fmt"
	"io"
	"iter"
	"strings"
)

// Separators that are not a character. Package encoding/csv has neither, and joins rows after a lone quote.
const (
	blanks    = ' '  // any number of blanks and tabs
	oneColumn = '\n' // nothing separates cells
)

const maxColumns = 100_000

var errManyColumns = fmt.Errorf("a row has more than %d cells", maxColumns)

// record is a row of a text, or its header.
type record struct {
	cells     []string
	lines     int    // how many it has
	isQuoted  bool   // its first cell is in quotes
	inQuotes  []bool // for each cell, up to the last one in quotes
	loneQuote bool   // a cell begins with a quote that does not enclose it
}

// splitter splits one record into cells.
type splitter struct {
	lines     *Lines
	separator byte
	width     int // the number of cells that rows have; 0: unknown

	at   int    // the current line, for Lines.peek
	rest string // of that line
	more int    // bytes of the lines after the first
}

// split returns the record that begins at a line which the caller has peeked at.
func split(lines *Lines, at int, separator byte, width int) (record, error) {
	s := splitter{lines: lines, separator: separator, width: width, at: at}
	s.rest, _ = lines.peek(at)
	var r record
	for len(r.cells) < maxColumns {
		s.trim()
		cell, isQuoted := "", false
		if strings.HasPrefix(s.rest, `"`) {
			var err error
			if cell, isQuoted, err = s.quoted(len(r.cells)); err != nil {
				return r, err
			}
			r.isQuoted = r.isQuoted || isQuoted && len(r.cells) == 0
			r.inQuotes = append(append(r.inQuotes, make([]bool, len(r.cells)-len(r.inQuotes))...), isQuoted)
			r.loneQuote = r.loneQuote || !isQuoted
		}
		if !isQuoted {
			cell = s.plain()
		}
		r.cells = append(r.cells, cell)

		if s.trim(); s.rest == "" {
			r.lines = s.at - at + 1
			return r, nil
		}
		if separator != blanks {
			s.rest = s.rest[1:]
		}
	}
	return r, errManyColumns
}

// splitLine splits a line that is a whole record.
func splitLine(line string, separator byte) (record, error) {
	return split(&Lines{ahead: []string{line}, err: io.EOF}, 0, separator, 0)
}

// trim removes the blanks before a cell or a separator.
func (s *splitter) trim() {
	for s.rest != "" && (s.rest[0] == ' ' || s.rest[0] == '\t' && s.separator != '\t') {
		s.rest = s.rest[1:]
	}
}

func (s *splitter) plain() string {
	end := strings.IndexByte(s.rest, s.separator)
	if s.separator == blanks {
		end = strings.IndexAny(s.rest, " \t")
	}
	if end < 0 {
		end = len(s.rest)
	}
	cell := strings.TrimRight(s.rest[:end], " \t")
	s.rest = s.rest[end:]
	return cell
}

// quoted reads a cell in quotes, after a number of other cells. It returns false and reads nothing if the quote is
// text: if no quote closes it at the end of a cell, or if it is a ditto mark.
func (s *splitter) quoted(before int) (string, bool, error) {
	after := *s
	after.rest = s.rest[1:]
	var cell strings.Builder
	for cell.Len() <= maxLine {
		text, rest, found := strings.Cut(after.rest, `"`)
		cell.WriteString(text)
		switch {
		case found && strings.HasPrefix(rest, `"`):
			cell.WriteByte('"')
			after.rest = rest[1:]
		case found:
			after.rest = rest
			if !after.isCellEnd() {
				return "", false, nil
			}
			*s = after
			return cell.String(), true, nil
		case after.at == s.at && s.isDitto(before):
			return "", false, nil
		default:
			cell.WriteByte('\n')
			after.at++
			if after.rest, found = s.lines.peek(after.at); !found && s.lines.err == io.EOF {
				return "", false, nil
			} else if !found {
				return "", false, s.lines.err
			}
			if after.more += len(after.rest) + lineBytes; after.more > maxRow {
				return "", false, errLongRow
			}
		}
	}
	return "", false, fmt.Errorf("the quote in column %d is not closed", before+1)
}

func (s splitter) isCellEnd() bool {
	length := len(s.rest)
	s.trim()
	return s.rest == "" || s.rest[0] == s.separator || s.separator == blanks && len(s.rest) < length
}

// isDitto reports whether the quote is a whole cell, in a line that has all cells of a row. At the end of a line, a
// quote more often opens a text that begins with a line break; only TSV seldom has such texts.
func (s *splitter) isDitto(before int) bool {
	cells := collect(strings.SplitSeq(s.rest, string(s.separator)))
	if s.separator == blanks {
		cells = collect(strings.FieldsSeq(s.rest))
	}
	return cells[0] == `"` && before+len(cells) == s.width && (len(cells) > 1 || s.separator == '\t')
}

// collect returns cells, or enough of them to show that they are too many.
func collect(all iter.Seq[string]) (cells []string) {
	for cell := range all {
		if cells = append(cells, cell); len(cells) > maxColumns {
			break
		}
	}
	return cells
}
