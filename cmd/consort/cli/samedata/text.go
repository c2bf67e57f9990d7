package samedata

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"consort/shared/lazyregexp"
	"consort/shared/table"
	"consort/shared/usertext"
)

// compareText compares two texts line by line. Only rows with separators are compared cell by cell: in a table of fixed
// width, blanks are data.
func (c *comparer) compareText(name string, x, y *source) (Result, error) {
	result := sameData
	before := c.gaps
	logs := [2]logForm{c.logFormOf(x, name, 0), c.logFormOf(y, name, 1)}

	var found remarks
	if usertext.Mark(x.head(3)) != usertext.Mark(y.head(3)) {
		found.add("the byte-order mark")
	}

	rowsA, rowsB := table.NewLineSplitter(x.head(table.SniffBytes)), table.NewLineSplitter(y.head(table.SniffBytes))
	hasOpenQuote := false // a cell has gone on in the next line, so lines are no longer rows
	a, b := table.NewLines(x), table.NewLines(y)
	inHead := true // so far, all lines are comments
	for n := 1; ; n++ {
		p, errA := a.Next()
		q, errB := b.Next()
		if a.End() != b.End() {
			found.add("line endings")
		}
		inHead = inHead && (p == "" || p[0] == '#')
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
		case p == q:
		case result.Verdict != Different && !hasOpenQuote && areSameRow(rowsA.Cells(p), rowsB.Cells(q)):
			found.add("the quoting or separators of cells")
		case c.isWritingTime(p, inHead) && c.isWritingTime(q, inHead) && withoutTimes(p) == withoutTimes(q):
			found.add(fmt.Sprintf("the date in the comment on line %d", n))
		default:
			result.worsen(c.compareLines(p, q, n, logs))
			found.add("the timestamps of log lines") // any other change is worse
		}
		hasOpenQuote = hasOpenQuote || strings.Count(p, `"`)%2 != 0
	}
}

// compareLines compares two lines whose bytes differ.
func (c *comparer) compareLines(p, q string, n int, logs [2]logForm) Result {
	messageP, okP := logs[0].withoutStamp(p)
	messageQ, okQ := logs[1].withoutStamp(q)
	if okP && okQ {
		p = messageP
		q = messageQ
	}
	if p == q {
		return sameData
	}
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

func areSameRow(a, b []string) bool { return len(a) > 1 && slices.Equal(a, b) }

// isPlain reports whether a line is text whose bytes were all decoded.
func isPlain(line string) bool {
	return table.IsText(line) && !strings.ContainsRune(line, utf8.RuneError)
}

const (
	clockPattern = `\d\d:\d\d(:\d\d(\.\d+|,\d{3,9})?)?(Z|[-+]\d\d:?\d\d)?`
	monthPattern = `(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)[a-z]*`
)

var (
	// times finds dates in the forms of ISO 8601, of the program date and of mail, each with or without its time.
	times = lazyregexp.New(`\b((Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*,? +)?(` +
		`\d{4}[-/]\d\d[-/]\d\d|\d\d?[./]\d\d?[./]\d{4}|\d\d?[ -]` + monthPattern + `[ -]\d{4}|` +
		monthPattern + ` +\d\d?,? +(` + clockPattern + ` ([AP]M )?([A-Z]+ )?)?\d{4})((T|,? +(at )?)` + clockPattern + `)?`)

	// writingLabel matches what is left of such a comment without its date: "# Created by fit 1.2 on", "# date:".
	writingLabel = lazyregexp.New(`(?i)^\W*(((this )?(file|table|output|catalog(ue)?) (was )?)?(automatically )?` +
		`(created|generated|written|produced|exported|processed|saved|made)( (by|with) .*| on| at)?|` +
		`(creation|run|processing)[ _-]?(date|time)|run (on|at)|date|timestamp|)\W*(UTC?|GMT)?\W*$`)

	// vagueLabel can also be that of a night of observations, and dataLabel that of a parameter.
	vagueLabel = lazyregexp.New(`(?i)^\W*(date|timestamp|)\W*(UTC?|GMT)?\W*$`)
	dataLabel  = lazyregexp.New(`(?i) (by|with) .*(=|\b(epoch|t0|for|from|of|since|until|start|observed( on| at)?))\W*$`)
)

// isWritingTime reports whether the date in a comment is about the writing of the file. Those of observations, and
// those that a code has computed, are data.
func (c *comparer) isWritingTime(line string, inHead bool) bool {
	if !inHead && !strings.HasPrefix(line, "# ") {
		return false
	}
	found := times.FindAllString(line, 2)
	if len(found) != 1 || !c.mayBeOfRun(found[0]) {
		return false
	}

	label := times.ReplaceAllString(line, "")
	if vagueLabel.MatchString(label) {
		return inHead && strings.Contains(found[0], ":")
	}
	return writingLabel.MatchString(label) && !dataLabel.MatchString(label)
}

func withoutTimes(comment string) string { return times.ReplaceAllString(comment, "\x00") }
