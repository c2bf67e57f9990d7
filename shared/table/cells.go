package table

import (
	"bytes"
)

// LineSplitter splits single lines of a table with separators other than blanks. It is for callers that also need
// what a Reader skips, such as comments.
type LineSplitter struct{ separator byte }

// NewLineSplitter finds the separator of the file that begins with head.
func NewLineSplitter(head []byte) LineSplitter {
	l := chooseLayout(NewLines(bytes.NewReader(head)), "\t;,|")
	if len(l.records) < 2 || !l.isRegular {
		return LineSplitter{oneColumn}
	}
	return LineSplitter{l.separator}
}

// Cells returns the cells of a line. It returns nil if the file is no such table, or the line is not a whole row.
func (s LineSplitter) Cells(line string) []string {
	if s.separator == oneColumn || isComment(line) {
		return nil
	}
	r, err := splitLine(line, s.separator)
	if err != nil || r.loneQuote {
		return nil
	}
	return r.cells
}
