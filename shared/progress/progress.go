// Package progress reads what a code writes into its progress file, and formats it as text. Package attempt/live sends
// it to the coordinators, and coordinator/attempts keeps it.
package progress

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/terminal"
	"consort/shared/usertext"
)

// MaxText is the greatest length of Report.Text, in characters.
const MaxText = 200

// Report is how far a running code has come, by its own account. The zero value is no report.
type Report struct {
	Fraction *float64 `json:"fraction,omitempty"` // 0 to 1; absent if the code has written only text
	Text     string   `json:"text,omitempty"`     // what the code does: one line of plain text
}

// IsZero reports whether there is nothing to show.
func (r Report) IsZero() bool { return r.Fraction == nil && r.Text == "" }

// Equal reports whether two reports are the same.
func (r Report) Equal(other Report) bool {
	if r.Fraction == nil || other.Fraction == nil {
		return r == other
	}
	return *r.Fraction == *other.Fraction && r.Text == other.Text
}

// Clean returns the report with a fraction from 0 to 1, and with one short line without control characters.
func (r Report) Clean() Report {
	if r.Fraction != nil {
		r.Fraction = new(min(max(*r.Fraction, 0), 1))
	}
	r.Text = usertext.Shorten(terminal.Text([]byte(r.Text)), MaxText)
	return r
}

// Percent returns the fraction in whole per cent, 0 if there is none. It rounds down, so 100 means done.
func (r Report) Percent() int {
	if r.Fraction == nil {
		return 0
	}
	return int(*r.Fraction*100 + 1e-9) // 0.29 * 100 is less than 29
}

// String returns a text such as "40% fitting".
func (r Report) String() string {
	if r.Fraction == nil {
		return r.Text
	}
	return strings.TrimSpace(fmt.Sprintf("%d%% %s", r.Percent(), r.Text))
}

// Bar returns a text such as "[####------] 40% fitting".
func (r Report) Bar() string {
	if r.Fraction == nil {
		return r.Text
	}
	const width = 10
	done := min(max(r.Percent()*width/100, 0), width)
	return "[" + strings.Repeat("#", done) + strings.Repeat("-", width-done) + "] " + r.String()
}

// Parse reads the content of a progress file, or its end. The last line counts. If it has no amount, the amount of an
// earlier line stays. A last line without a line end may be half written, so it counts only if it is the only line, or
// if it has a carriage return: bars such as those of tqdm begin with one, and end no line until they are full.
func Parse(data []byte) Report {
	text := strings.ReplaceAll(usertext.Decode(data), "\x00", "") // a network file system shows unwritten parts as NUL
	if end := strings.LastIndexAny(text, "\r\n"); end >= 0 && text[end] == '\n' && strings.TrimSpace(text[:end]) != "" {
		text = text[:end]
	}

	var last Report
	for _, line := range slices.Backward(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })) {
		r := parseLine(terminal.Text([]byte(line)))
		if last.IsZero() {
			last = r
		}
		if last.Fraction = r.Fraction; r.Fraction != nil {
			break
		}
	}
	return last.Clean()
}

const (
	number    = `(?:\d+(?:[.,]\d*)?|\.\d+)(?:[eEdD][-+]?\d+)?`
	grouped   = `\d{1,3}(?:,\d{3})+` // 1,000,000
	count     = `(` + grouped + `|` + number + `)`
	wordStart = `(?:^|[\s(\[:=])`
	wordEnd   = `(?:$|[\s)\]]|[:,;.](?:\s|$))`
)

var (
	percentForm  = lazyregexp.New(wordStart + `(` + number + `)[\s\p{Zs}]*%`)
	ratioForm    = lazyregexp.New(wordStart + count + `(?:\s*/\s*|\s+of\s+)` + count + wordEnd)
	fractionForm = lazyregexp.New(`^(` + number + `)(?:$|[\s\p{Zs}:,;])`)
	countedForm  = lazyregexp.New(`^1\s+\pL`) // "1 file read"
	doneForm     = lazyregexp.New(`(?i)^1\s+(?:all |done|finished|complete|end\b|ready|ok\b)`)
	dateForm     = lazyregexp.New(`^[\[(]?(?:0?[1-9]|[12]\d|3[01])/(?:0?[1-9]|[12]\d|3[01]),? +\d\d?:\d\d`)
	groupedForm  = lazyregexp.New(`^` + grouped + `$`)

	numberSpelling = strings.NewReplacer(",", ".", "d", "e", "D", "e") // Fortran writes 0.4D+00
)

// parseLine reads one line. An amount at its start wins, and is not a part of the text. Percentages and ratios can also
// be within the text, as in "step 3/10". Then the first one counts.
func parseLine(line string) Report {
	if date := dateForm.FindString(line); date != "" {
		return Report{parseLine(line[len(date):]).Fraction, line}
	}
	within, withinAt := Report{Text: line}, len(line)
	for _, form := range []*lazyregexp.Regexp{percentForm, ratioForm, fractionForm} {
		found := form.FindStringSubmatch(line)
		if found == nil || form == fractionForm && countedForm.MatchString(line) && !doneForm.MatchString(line) {
			continue
		}
		done, total := readNumber(found[1]), 1.0
		switch form {
		case percentForm:
			total = 100
		case ratioForm:
			done, total = readRatio(found[1], found[2])
		}

		fraction, at := done/total, form.FindStringIndex(line)[0]
		switch {
		case !(fraction <= 1.001): // a sum of steps can be a little above 1. The comparison is also false for NaN
		case strings.HasPrefix(line, found[1]) && strings.HasPrefix(line, found[0]):
			return Report{&fraction, strings.TrimLeft(line[len(found[0]):], " :,;")}
		case at < withinAt:
			within.Fraction, withinAt = &fraction, at
		}
	}
	return within
}

// readRatio reads two counts. The total shows whether their commas group thousands, as in "500/1,000".
func readRatio(done, total string) (float64, float64) {
	if groupedForm.MatchString(total) {
		done, total = strings.ReplaceAll(done, ",", ""), strings.ReplaceAll(total, ",", "")
	}
	return readNumber(done), readNumber(total)
}

// readNumber reads what the pattern number matches. A number that is too large is infinite.
func readNumber(text string) float64 {
	n, _ := strconv.ParseFloat(numberSpelling.Replace(text), 64)
	return n
}
