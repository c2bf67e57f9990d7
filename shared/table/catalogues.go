package table

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/units"
)

// This file has the headers of text as VizieR, SIMBAD and IRSA send it, and as astropy and TOPCAT print it.

// textType is the Datatype of a column whose cells are text, even if they look like numbers.
const textType = "char"

// isRule is false for two hyphens, because astropy prints them for a missing value.
func isRule(line string) bool {
	return (strings.Contains(line, "---") || strings.Contains(line, "==")) && rule.MatchString(line)
}

// hasRuns reports whether a rule has a part for each of several columns.
func hasRuns(rule string) bool { return len(ruleRun.FindAllString(rule, 2)) > 1 }

// startsTable reports whether a line begins the description of a table of VizieR.
func startsTable(line string) bool {
	return strings.HasPrefix(line, "#RESOURCE=") || strings.HasPrefix(line, "#Table\t")
}

// findRuledHeader is findHeader for a header that is beyond doubt: near the top, with a rule that shows the columns.
func findRuledHeader(head []string) (header []string, first int) {
	isVizieR, seen := false, 0
	for at, line := range head {
		if isVizieR = isVizieR || startsTable(line); isComment(line) || strings.TrimSpace(line) == "" {
			continue
		}
		if seen++; seen > maxTitles {
			break
		}
		isMarkdown := line[0] == '|' && rule.MatchString(line)
		switch {
		case isVizieR && at > 2 && strings.Trim(line, "-\t;| ") == "" && strings.Contains(line, "-") && seen > 1 &&
			head[at-2] != "" && !isComment(head[at-2]):
			return head[at-2 : at], at + 1
		case !isRule(line) && !isMarkdown || !hasRuns(line) && line[0] != '+':
		case seen == 1 || line[0] == '+' && !strings.Contains(head[at-1], "|"): // the upper side of a frame
			header, first = findHeader(head[at:])
			return header, at + first
		default:
			return headerAbove(head[:at], line), at + 1
		}
	}
	return nil, 0
}

// headerAbove returns the last lines, if they can be the names, units and types of the columns of a rule.
func headerAbove(lines []string, rule string) []string {
	top := len(lines)
	if strings.HasPrefix(strings.TrimSpace(lines[top-1]), "#") { // SIMBAD's first column has this name
		if i := strings.IndexAny(rule, "|\t;"); i >= 0 &&
			strings.Count(lines[top-1], rule[i:i+1]) == strings.Count(rule, rule[i:i+1]) {
			return lines[top-1:]
		}
	}
	for top > 0 && strings.Trim(lines[top-1], " ") != "" && !isComment(lines[top-1]) {
		top--
	}
	isData := func(line string) bool { // then the hyphens are a row of missing values
		separators := " \t"
		if strings.ContainsAny(rule, "|\t;,") {
			separators = "|\t;,"
		}
		cells := collect(strings.FieldsFuncSeq(line, func(r rune) bool { return strings.ContainsRune(separators, r) }))
		return slices.ContainsFunc(cells, isNumber) && !strings.Contains(line, " / ") // astropy's unit 1 / d
	}
	if header := lines[top:]; len(header) > 0 && len(header) <= 3 && !slices.ContainsFunc(header, isData) {
		return header
	}
	return nil
}

// nameColumns reads a header. above has all lines before the rows.
func (f *fixedFile) nameColumns(r *Reader, header, above []string) {
	names, _ := f.cut(header[0])
	r.Columns = namedColumns(names)
	isSimbad := strings.Contains(above[0], "SIMBAD") || slices.Index(names, "#") == 0
	isVizieR := slices.ContainsFunc(above, startsTable)
	if isSimbad {
		f.nulls = slices.Repeat([]string{"~"}, len(names))
	}

	var titles occurrences
	for i, line := range above {
		switch number := f.lines.used + int64(i) + 1; {
		case len(header) > 1 && line == header[1]:
			if isKnown := f.readUnits(r, line); !isKnown && !isVizieR {
				f.remarks = append(f.remarks, fmt.Sprintf("line %d is read as the units of the columns", number))
			}
		case line != header[0] && f.isRow(line) && !isSimbad && !rule.MatchString(line):
			titles.add(number)
		}
	}
	f.remarks = append(f.remarks, titles.note("is skipped as a title")...)
}

// readUnits reports whether all cells of the line are units of a standard.
func (f *fixedFile) readUnits(r *Reader, line string) (areKnown bool) {
	cells, _ := f.cut(line)
	for i := range min(len(cells), len(r.Columns)) {
		r.Columns[i].Unit = cells[i]
	}
	return !slices.ContainsFunc(cells, func(cell string) bool { return cell != "" && units.FITS(cell) == "" })
}

// incomplete matches the comments with which VizieR ends a table that lacks rows.
var incomplete = lazyregexp.New(`(?i)^#(INFO|\+\+\+).*(overflow|truncated|error)`)

func (f *fixedFile) noteSkipped(line string, number int64) {
	switch {
	case incomplete.MatchString(line) && len(f.remarks) < maxTitles:
		f.remarks = append(f.remarks, fmt.Sprintf("line %d reports that rows may be missing: %.100s", number,
			strings.Join(strings.Fields(fmt.Sprintf("%.200s", line)), " ")))
	case isComment(line) && !strings.HasPrefix(line, "#INFO") && !strings.HasPrefix(line, "#END#"):
		f.comments.add(number)
	}
}

func (f *fixedFile) withoutNulls(cells []string) []string {
	for i := range min(len(cells), len(f.nulls)) {
		if cells[i] == f.nulls[i] {
			cells[i] = ""
		}
	}
	return cells
}

// ipacTypes matches the second line of the header of IPAC. The types can be abbreviated.
var ipacTypes = lazyregexp.New(
	`(?i)^(\|[ -]*(c|ch|cha|char|i|in|int|integer|l|long|d|do|doub|double|f|float|r|real|da|date)[ -]*)+\| *$`)

// findIPAC returns the lines with the names, types, units and null values, and the number of lines before the rows.
func findIPAC(head []string) (header []string, first int) {
	for first < len(head) && (strings.HasPrefix(head[first], `\`) || strings.TrimSpace(head[first]) == "") {
		first++
	}
	for ; first < len(head) && strings.HasPrefix(head[first], "|"); first++ {
		header = append(header, head[first])
	}
	hasOnlyNames := len(header) == 1 && strings.HasSuffix(strings.TrimSpace(header[0])[1:], "|") && first < len(head) &&
		strings.HasPrefix(head[first], " ") && !strings.Contains(head[first], "|")
	if !hasOnlyNames && (len(header) < 2 || len(header) > 4 || !ipacTypes.MatchString(header[1])) {
		return nil, 0
	}
	return header, first
}

// IsIPAC reports whether a file begins as a table of IPAC that states the types of its columns.
func IsIPAC(head []byte) bool {
	header, _ := findIPAC(strings.Split(strings.ReplaceAll(string(head), "\r", ""), "\n"))
	return len(header) > 1
}

// readIPAC reads the header of a table of IPAC, and returns the number of lines before its rows, or 0.
func (f *fixedFile) readIPAC(r *Reader, head []string) int {
	header, first := findIPAC(head)
	if header == nil {
		return 0
	}
	var parts [4][]string
	for i, line := range header {
		parts[i] = collect(strings.SplitSeq(strings.TrimSuffix(strings.TrimSpace(line)[1:], "|"), "|"))
	}
	part := func(line, column int, otherwise string) string {
		if column >= len(parts[line]) {
			return otherwise
		}
		return strings.TrimSpace(parts[line][column])
	}

	start := 0
	for i, name := range parts[0] {
		c := Column{Name: strings.Trim(name, "- "), Unit: strings.Trim(part(2, i, ""), "- ")}
		kind := strings.ToLower(strings.Trim(part(1, i, ""), "- "))
		if strings.HasPrefix(kind, "c") || strings.HasPrefix(kind, "da") {
			c.Datatype = textType
		}
		end := start + 1 + len([]rune(name))
		r.Columns = append(r.Columns, c)
		f.spans, f.nulls = append(f.spans, span{start + 1, end}), append(f.nulls, part(3, i, "null"))
		start = end
	}
	r.Format, f.isIPAC = Ruled, true
	return first
}
