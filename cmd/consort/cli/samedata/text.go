package samedata

import (
	"cmp"
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"consort/shared/table"
	"consort/shared/usertext"
)

// compareText compares two texts line by line. Only their encoding and line endings may differ: nothing says that a text
// is a log or a table, or which of its words are data.
func (c *comparer) compareText(x, y *source) (Result, error) {
	result := sameData
	before := c.gaps

	var found remarks
	if usertext.Mark(x.head(3)) != usertext.Mark(y.head(3)) {
		found.add("the byte-order mark")
	}

	a, b := table.NewLines(x), table.NewLines(y)
	for n := 1; ; n++ {
		p, errA := a.Next()
		q, errB := b.Next()
		if a.End() != b.End() {
			found.add("line endings")
		}
		switch {
		case errA == io.EOF && errB == io.EOF:
			if len(found) == 0 {
				found.add("the encoding")
			}
			if result.Verdict == SameData {
				result = found.result()
			}
			return result, nil
		case errors.Is(errA, table.ErrLongLine) || errors.Is(errB, table.ErrLongLine) || !isPlain(p) || !isPlain(q):
			return bytesDiffer, nil
		case errA != nil && errA != io.EOF || errB != nil && errB != io.EOF:
			return Result{}, errors.Join(errA, errB)
		case cmp.Or(errA, errB) != nil:
			c.gaps = before // the lines may be shifted
			result.worsen(different("the bytes differ: one file ends before line %d", n))
			return result, nil
		case p != q:
			result.worsen(c.compareLines(p, q, n))
		}
	}
}

// compareLines compares two lines whose bytes differ.
func (c *comparer) compareLines(p, q string, n int) Result {
	if c.compareWords(p, q) { // Result.Largest shows the numbers
		return changed(true, "the bytes differ in line %d", n)
	}
	p, q = excerpts(p, q)
	return different("the bytes differ in line %d (%q, now %q)", n, p, q)
}

// excerpts shortens two lines to the part around their first difference.
func excerpts(p, q string) (string, string) {
	const before, most = 50, 80
	a, b := []rune(p), []rune(q)
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}

	start := max(0, same-before)
	cut := func(line []rune) string {
		end := min(len(line), start+most)
		text := string(line[start:end])
		if start > 0 {
			text = "…" + text
		}
		if end < len(line) {
			text += "…"
		}
		return text
	}
	return cut(a), cut(b)
}

// isPlain reports whether a line is text whose bytes were all decoded.
func isPlain(line string) bool {
	return table.IsText(line) && !strings.ContainsRune(line, utf8.RuneError)
}
