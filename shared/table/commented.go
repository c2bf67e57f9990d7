package table

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
)

// This file finds the names of the columns in the comments before a table. Remarks, units and rows that are commented
// out can stand before and after the names, and can have as many words.

// commentedHeader is a comment that may name the columns.
type commentedHeader struct {
	index   int // among the comments
	columns []Column
	known   int // names for which Options.IsName is true

	isLast    bool // no comment follows it
	isCertain bool // its form shows that it is not a remark
	isOther   bool // it repeats a name, as units do, or it looks like a row
}

// commentedHeaders returns the comments that are most likely to name the columns above a first row.
func commentedHeaders(comments, first []string, between byte, o Options) []commentedHeader {
	var best []commentedHeader
	add := func(h commentedHeader) {
		for _, c := range h.columns {
			h.known += o.countKnown(c.Name)
		}
		switch {
		case best == nil || h.isBetter(&best[0]):
			best = []commentedHeader{h}
		case best[0].isBetter(&h):
		case !slices.Equal(h.columns, best[len(best)-1].columns):
			best = []commentedHeader{best[len(best)-1], h} // two are enough to show the doubt
		default:
			best[len(best)-1] = h
		}
	}

	columns, numbered := numberedColumns(comments, len(first))
	if numbered > 0 {
		isAll := numbered == len(comments)
		add(commentedHeader{columns: columns, isLast: isAll, isCertain: isAll})
	}
	for i := numbered; i < len(comments); i++ {
		text := strings.TrimLeft(comments[i], "#")
		names, separator := splitComment(text, between, len(first))
		if names == nil {
			continue
		}
		isLast := i == len(comments)-1
		add(commentedHeader{
			index: i, columns: namedColumns(names), isLast: isLast,
			isCertain: isLast && separator != blanks && !strings.HasPrefix(text, " "),
			isOther:   hasRepeats(names) || isLikeRow(names, first),
		})
	}
	isUnlikely := func(h commentedHeader) bool { return h.isOther && h.known == 0 && !h.isLast }
	return slices.DeleteFunc(best, isUnlikely)
}

func (h *commentedHeader) isBetter(other *commentedHeader) bool {
	if h.known != other.known {
		return h.known > other.known
	}
	return !h.isOther && other.isOther
}

// countKnown returns the number of the names that the caller expects.
func (o Options) countKnown(names ...string) (known int) {
	for _, name := range names {
		if o.IsName != nil && o.IsName(name) {
			known++
		}
	}
	return known
}

// chooseHeader returns the last of several comments that could be the header, unless the caller needs the right names.
func (t *textFile) chooseHeader(headers []commentedHeader) ([]Column, error) {
	h := headers[len(headers)-1]
	line := t.commentLines[h.index]
	isInDoubt := len(headers) > 1
	if isInDoubt && t.options.IsName != nil {
		err := fmt.Errorf("both this comment and the one in line %d could name the columns; remove the # before the "+
			"names", line)
		return nil, &Error{Line: t.commentLines[headers[0].index], Err: err}
	}
	if isInDoubt || !h.isCertain && h.known == 0 && len(t.commentLines) > 1 {
		t.remarks = append(t.remarks, fmt.Sprintf("the column names are guessed from line %d", line))
	}
	return h.columns, nil
}

// hasTwoNames reports whether the comments name the two columns of a layout, which could also be a list such as M 31.
func (t *textFile) hasTwoNames(comments []string, l *layout) bool {
	headers := commentedHeaders(comments, l.records[0].cells, blanks, t.options)
	if len(headers) == 0 {
		return false
	}
	isKnownName := func(comment string) bool { return t.options.countKnown(strings.Trim(comment, "# \t")) > 0 }
	h := headers[len(headers)-1]
	return h.known > 0 || h.isLast && !slices.ContainsFunc(comments, isKnownName)
}

// splitComment returns the words of a comment and what separates them, if it has one for each column.
func splitComment(text string, separator byte, width int) (names []string, found byte) {
	for _, s := range []byte{separator, blanks} {
		r, err := splitLine(text, s)
		if err == nil && len(r.cells) == width && !r.isEmpty() && s != oneColumn {
			return r.cells, s
		}
	}
	return nil, 0
}

func hasRepeats(names []string) bool {
	return len(slices.Compact(slices.Sorted(slices.Values(names)))) < len(names)
}

// isLikeRow reports whether cells have numbers where a row has them.
func isLikeRow(cells, row []string) bool {
	for i, cell := range cells {
		if isNumber(row[i]) && !isNumber(cell) && !isMissing(cell) {
			return false
		}
	}
	return slices.ContainsFunc(cells, isNumber)
}

// numberedColumn is a line of the header of Source-Extractor: "#   2 X_IMAGE   Position along x   [pixel]".
var numberedColumn = lazyregexp.New(`^# +(\d+) (\S+) *(.*?) *(?:\[(.*)\])? *$`)

// numberedColumns reads the header of Source-Extractor at the start of the comments, and counts its lines. Its numbers
// rise from 1, and leave out the further columns of arrays.
func numberedColumns(comments []string, width int) (columns []Column, lines int) {
	columns = make([]Column, width)
	last := 0
	for _, comment := range comments {
		m := numberedColumn.FindStringSubmatch(comment)
		if m == nil {
			break
		}
		n, _ := strconv.Atoi(m[1])
		if n <= last || n > width || last == 0 && n != 1 {
			break
		}
		columns[n-1] = Column{Name: m[2], Description: m[3], Unit: m[4]}
		last = n
		lines++
	}
	if lines == 1 && len(comments) > 1 { // a remark can begin with a number
		return nil, 0
	}
	return columns, lines
}
