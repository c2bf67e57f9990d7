package export

import (
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/returned"
	"consort/shared/usertext"
	"consort/shared/xmltext"
)

// column describes a column, and has what the first pass found in its cells.
type column struct {
	name, unit, ucd, description string
	isOurs                       bool          // it keeps its name if another column has the same
	declared                     returned.Type // its type if all cells are empty

	result *definition.Output // its cells are links to this result
	jobOf  string             // its cells are the ids of jobs of this code

	hasMixedUnits bool // another column has the unit of each row

	found   returned.Type // fits all cells; "" while all were empty
	filled  int64         // cells that are not empty
	width   int           // of the longest cell in FITS
	bytes   int64         // of all cells in FITS, without padding
	formula bool          // a spreadsheet would compute a cell
	lines   bool          // a cell has a line break
	control bool          // a cell has a character that XML does not allow
	unicode bool          // a cell has more than printable ASCII

	fraction bool // a number is not written as a whole one
	wide     bool // a whole number needs more than 64 bits
	inexact  bool // a number has more digits than a double
}

// kind returns the type of the column.
func (c *column) kind() returned.Type {
	switch {
	case c.found == "":
		return c.declared
	case c.isTooWide():
		return returned.Text
	}
	return c.found
}

func (c *column) isText() bool { return c.kind() == returned.Text }

// isTooWide reports whether a column has whole numbers, such as identifiers, that no type of numbers can hold.
func (c *column) isTooWide() bool { return c.found == returned.Number && c.wide && !c.fraction }

// observe adds a cell. It is written as raw if the column turns out to be text, and otherwise as value, of type t.
func (c *column) observe(raw, value string, t returned.Type) {
	c.observeText(raw)
	if value == "" {
		return
	}

	c.filled++
	c.found = c.found.With(t)
	if t.IsNumber() {
		c.observeNumber(value)
	}
}

// observeDeclared adds a cell that should have the declared type. Several values of a parameter, for example, do not.
func (c *column) observeDeclared(cell string) {
	t := c.declared
	if t.IsNumber() && cell != "" {
		if _, found := returned.ParseNumber(cell); found != returned.Whole {
			t = found
		}
	}
	if t == returned.Boolean && cell != "true" && cell != "false" {
		t = returned.Text
	}
	c.observe(cell, cell, t)
}

func (c *column) observeText(text string) {
	width := len(text)
	if !isASCII(text) {
		c.unicode, width = true, len(escaped(text))
		c.lines = c.lines || strings.ContainsFunc(text, isLineBreak)
		c.control = c.control || !xmltext.Legal(text)
	}
	c.bytes += int64(width)
	c.width, c.formula = max(c.width, width), c.formula || usertext.IsFormula(text)
}

func (c *column) observeNumber(text string) {
	const safeDigits, doubleDigits, exactWhole = 15, 17, 1 << 53
	isWhole := !strings.ContainsAny(text, ".eENI")
	c.fraction = c.fraction || !isWhole
	if len(text) <= safeDigits && !strings.ContainsAny(text, "eE") {
		return
	}

	if isWhole {
		n, err := strconv.ParseInt(text, 10, 64)
		c.wide = c.wide || err != nil || n == fitsNull
		c.inexact = c.inexact || n > exactWhole || n < -exactWhole
		return
	}
	mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
	digits := strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
	f, err := strconv.ParseFloat(text, 64)
	c.inexact = c.inexact || len(digits) > doubleDigits || err != nil || f == 0 && digits != ""
}

func isASCII(text string) bool {
	for i := range len(text) {
		if text[i] < ' ' || text[i] > '~' {
			return false
		}
	}
	return true
}

// escaped returns a text in printable ASCII, with the escapes of Python for all else: \n, \u00e9.
func escaped(text string) string {
	return escapeWhere(text, func(r rune) bool { return r < ' ' || r > '~' })
}

func escapeWhere(text string, needsEscape func(rune) bool) string {
	if !strings.ContainsFunc(text, needsEscape) {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		if needsEscape(r) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}
