package table

import (
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/usertext"
)

// The first lines of a text decide its layout.
const (
	sampleLines = 200
	sampleBytes = 256 << 10
	maxTitles   = 10 // lines above the header
)

// layout is one way to read the first lines of a text.
type layout struct {
	separator byte
	records   []record // without titles and comments
	titles    int      // records above the header
	fit       float64  // the share of the records, with titles, that have as many cells as the first
	isRegular bool     // nearly all records after the titles fit
	hasDoubt  bool     // it has one column, although most rows have separators
}

// chooseLayout returns the layout that fits the most rows. Among equals, tabs and semicolons come before commas,
// because they are used where numbers contain commas.
func chooseLayout(lines *Lines, separators string) layout {
	var best layout
	hasDoubt := false
	for _, separator := range []byte(separators) {
		l := newLayout(lines, separator)
		if len(separators) == 1 {
			return l
		}
		// Blanks are also inside of names, so they need to fit nearly all rows.
		if len(l.records) > 0 && len(l.records[0].cells) > 1 && l.fit > best.fit && (separator != blanks || l.isRegular) {
			best = l
		}
		width, records := l.usualWidth()
		hasDoubt = hasDoubt || 2*records > len(l.records) && (width > 2 || width == 2 && separator != blanks)
	}
	if best.fit == 0 {
		best = newLayout(lines, oneColumn)
		best.hasDoubt = hasDoubt
	}
	return best
}

func newLayout(lines *Lines, separator byte) layout {
	l := layout{separator: separator, records: sample(lines, separator)}
	l.titles = l.countTitles()
	l.records = l.records[l.titles:]
	if l.hasRowNames() {
		l.records[0].cells = slices.Insert(l.records[0].cells, 0, "")
	}
	fitting := 0
	for _, r := range l.records {
		if len(r.cells) == len(l.records[0].cells) {
			fitting++
		}
	}
	l.fit = float64(fitting) / float64(max(l.titles+len(l.records), 1))
	l.isRegular = 5*fitting > 4*len(l.records)
	return l
}

// sample returns the first records, without comments and empty ones. It leaves errors to the reading of the rows.
func sample(lines *Lines, separator byte) []record {
	var records []record
	width := 0
	for at, size := 0, 0; at < sampleLines && (size < sampleBytes || len(records) < 2 && size < 2*maxLine); {
		line, ok := lines.peek(at)
		if !ok {
			break
		}
		size += len(line)
		if strings.TrimSpace(line) == "" || isComment(line) || isLongRule(line) {
			at++
			continue
		}
		r, err := split(lines, at, separator, width)
		if err != nil {
			break
		}
		size += lines.size(at+1, r.lines-1)
		if at += r.lines; !r.isEmpty() {
			records, width = append(records, r), max(width, len(r.cells))
		}
	}
	return records
}

func isComment(line string) bool { return strings.HasPrefix(strings.TrimLeft(line, " "), "#") }

// isEmpty reports whether a record has only separators, as spreadsheets write their empty rows.
func (r *record) isEmpty() bool { return !r.isQuoted && !slices.ContainsFunc(r.cells, isFilled) }

func isFilled(cell string) bool { return cell != "" }

// usualWidth returns the most frequent number of cells, and how many records have it.
func (l *layout) usualWidth() (width, records int) {
	counts := map[int]int{}
	for _, r := range l.records {
		n := len(r.cells)
		if counts[n]++; counts[n] >= records {
			width, records = n, counts[n]
		}
	}
	return width, records
}

// countTitles returns the number of records above the header. There are none unless the header is beyond doubt.
func (l *layout) countTitles() int {
	if len(l.records) < 3 {
		return 0
	}
	width, _ := l.usualWidth()
	for i, r := range l.records[:min(maxTitles+1, len(l.records))] {
		filled := len(slices.DeleteFunc(slices.Clone(r.cells), func(cell string) bool { return cell == "" }))
		isTitle := len(r.cells) != width || r.cells[0] != "" && filled <= max(1, width/3) && r.cells[width-1] == ""
		if l.separator == blanks && i+1 < len(l.records) && !slices.ContainsFunc(l.records[i+1].cells, isNumber) {
			isTitle = true // a title can have as many words as the table has columns
		}
		if isTitle {
			continue
		}
		named := namedNumbers(l.records[i:])
		if named == 0 || l.separator == blanks && named < 2 || slices.ContainsFunc(r.cells, isNumber) {
			return 0
		}
		return i
	}
	return 0
}

// hasRowNames reports whether the rows have one cell more than the header, as R's write.table writes them, and
// pandas between blanks.
func (l *layout) hasRowNames() bool {
	if len(l.records) < 2 {
		return false
	}
	header := l.records[0]
	for i, r := range l.records[1:] {
		isIndex := l.separator == blanks && len(header.cells) > 1 && r.cells[0] == strconv.Itoa(i)
		if len(r.cells) != len(header.cells)+1 || !isIndex && (!header.isQuoted || !r.isQuoted) {
			return false
		}
	}
	return true
}

// width returns the number of columns. Those at the end that have neither a name nor values do not count.
func (l *layout) width() int {
	width := 1
	for _, r := range l.records {
		cells := r.cells[:min(len(r.cells), len(l.records[0].cells))]
		width = max(width, len(trimEmpty(cells, 0)))
	}
	return width
}

// trimEmpty removes the empty cells at the end that are beyond a width. Separators at the ends of lines cause them.
func trimEmpty(cells []string, width int) []string {
	for len(cells) > width && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	return cells
}

// hasHeader reports whether the first record has the names of the columns.
func (l *layout) hasHeader() bool {
	first := l.records[0].cells
	if catalogue, number, _ := strings.Cut(first[0], " "); slices.Contains(catalogues, catalogue) && isNumber(number) {
		return false
	}
	isNumbered := len(first) > 1 && first[0] == "" // by pandas, after its index
	for i, cell := range first[1:] {
		isNumbered = isNumbered && cell == strconv.Itoa(i)
	}
	return isNumbered || !slices.ContainsFunc(first, isNumber) || namedNumbers(l.records) > 0
}

// namedNumbers returns the number of columns that have text in the first record, and numbers below it.
func namedNumbers(records []record) int {
	n := 0
	for i, cell := range records[0].cells {
		if !isMissing(cell) && !isNumber(cell) && isNumeric(records[1:], i) {
			n++
		}
	}
	return n
}

// isNumeric reports whether a column has numbers and nothing else.
func isNumeric(records []record, column int) bool {
	numbers := 0
	for _, r := range records {
		if column >= len(r.cells) || isMissing(r.cells[column]) {
			continue
		}
		if !isNumber(r.cells[column]) {
			return false
		}
		numbers++
	}
	return numbers > 0
}

var number = lazyregexp.New(`(?i)^[-+]?((\d+[.,]?\d*|[.,]\d+)([ed][-+]?\d+)?|nan|inf|infinity)$`)

func isNumber(cell string) bool { return number.MatchString(strings.TrimSpace(usertext.Plain(cell))) }

var missingMarks = []string{"", "na", "n/a", "#n/a", "<na>", "null", "none", "indef", "-", "--", "...", "?", `"`}

// isMissing reports whether a cell has a usual mark for no value. Such cells stay as they are written.
func isMissing(cell string) bool { return slices.Contains(missingMarks, strings.ToLower(cell)) }

// isLongRule reports whether a line is one run of hyphens or equals signs that is too long for a missing value.
func isLongRule(line string) bool {
	line = strings.TrimSpace(line)
	return len(line) > 3 && strings.Trim(line, "-=") == ""
}

// catalogues are those whose numbers people write after a blank.
var catalogues = strings.Fields("M NGC IC UGC PGC ESO Mrk Arp Abell 3C 4C PKS PSR HD HR HIP SAO GJ Gl TYC TIC KIC EPIC " +
	"TOI KOI SN GRB")

// isListOfNames reports whether the blanks of a layout are inside of names, such as M 31. Two words above them, also in
// a comment, name two columns, unless the file is declared as CSV.
func (t *textFile) isListOfNames(l *layout, comments []string) bool {
	if l.separator != blanks || len(l.records) < 2 {
		return false
	}
	isOther := func(r record) bool { return len(r.cells) != 2 || !slices.Contains(catalogues, r.cells[0]) }
	if !t.options.IsCSV {
		return !slices.ContainsFunc(l.records, isOther) && !t.hasTwoNames(comments, l)
	}
	hasColumns := func(r record) bool { return r.inQuotes != nil || slices.ContainsFunc(r.cells, isNumber) && isOther(r) }
	return !slices.ContainsFunc(l.records, hasColumns)
}

// likeIdentifier matches what is a number to a parser, but is not written so by programs: 10E8.
var likeIdentifier = lazyregexp.New(`(?i)^\d{2,}[ed]\d+$`)

// markQuotedText declares columns as text whose numbers are in quotes, unless the program has quoted all numbers.
func markQuotedText(columns []Column, rows []record) {
	isBare, isIdentifier, hasComma := map[int]bool{}, map[int]bool{}, map[int]bool{}
	for _, r := range rows {
		for i, cell := range r.cells[:min(len(r.cells), len(columns))] {
			switch {
			case !columns[i].Numeric || isMissing(cell):
			case i >= len(r.inQuotes) || !r.inQuotes[i]:
				isBare[i] = true
			case strings.Contains(cell, ","): // a decimal comma needs the quotes
				hasComma[i] = true
			case likeIdentifier.MatchString(cell):
				isIdentifier[i] = true
			}
		}
	}
	for i, c := range columns {
		if c.Numeric && c.Name != "" && !isBare[i] && !hasComma[i] && (len(isBare) > 0 || isIdentifier[i]) {
			columns[i].Datatype, columns[i].Numeric = textType, false
		}
	}
}
