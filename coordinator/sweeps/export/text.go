package export

import (
	"bufio"
	"fmt"
	"strings"

	"consort/shared/returned"
	"consort/shared/usertext"
)

func prepareCSV(f *File) error {
	f.note("text in %s that begins with = + - or @ is prefixed with an apostrophe, so that spreadsheets do not "+
		"treat it as a formula; the other formats leave it unchanged", func(c *column) bool { return c.isText() && c.formula || usertext.IsFormula(c.name) })
	return nil
}

func writeCSV(f *File, w *bufio.Writer) error {
	var header []string
	for _, c := range f.columns {
		header = append(header, string(appendCSVText(nil, c.name)))
	}
	fmt.Fprintln(w, strings.Join(header, ","))

	return f.writeRows(w, ",", "\n", func(line []byte, c *column, cell string) []byte {
		if c.isText() {
			return appendCSVText(line, cell)
		}
		return appendNumber(line, cell)
	})
}

// appendNumber writes Infinity in full, the only spelling that STILTS and astropy both read.
func appendNumber(line []byte, number string) []byte {
	if strings.HasSuffix(number, "Inf") {
		number = strings.TrimPrefix(number, "+") + "inity"
	}
	return append(line, number...)
}

// appendCSVText also quotes semicolons and tabs, at which spreadsheets in some countries would begin a new cell.
func appendCSVText(line []byte, text string) []byte {
	if usertext.IsFormula(text) {
		text = "'" + text
	}
	if strings.ContainsAny(text, "\",;\t\r\n#") || strings.TrimSpace(text) != text {
		return appendQuoted(line, text)
	}
	return append(line, text...)
}

func appendQuoted(line []byte, text string) []byte {
	return append(append(append(line, '"'), strings.ReplaceAll(text, `"`, `""`)...), '"')
}

// isLineBreak is true for all at which Python splits lines.
func isLineBreak(r rune) bool {
	return strings.ContainsRune("\n\r\v\f\x1c\x1d\x1e\u0085\u2028\u2029", r)
}

func prepareECSV(f *File) error {
	f.note(`line breaks in %s are written as \n`, func(c *column) bool { return c.lines })
	return nil
}

var (
	ecsvTypes = map[returned.Type]string{
		returned.Text: "string", returned.Whole: "int64", returned.Number: "float64", returned.Boolean: "bool",
	}
	ecsvWords = map[string]string{"": `""`, "true": "True", "false": "False"}
)

func writeECSV(f *File, w *bufio.Writer) error {
	writeECSVHeader(f, w)
	return f.writeRows(w, " ", "\n", func(line []byte, c *column, cell string) []byte {
		if c.lines {
			cell = escapeWhere(cell, isLineBreak)
		}
		if c.isText() {
			return appendQuoted(line, cell)
		}
		if word, found := ecsvWords[cell]; found {
			cell = word
		}
		return appendNumber(line, cell)
	})
}

// writeECSVHeader writes YAML, whose strings in double quotes have the escapes of Go. STILTS reads only ASCII there.
func writeECSVHeader(f *File, w *bufio.Writer) {
	optional := func(format, text string) {
		if text != "" {
			fmt.Fprintf(w, format, text)
		}
	}
	var names []string
	w.WriteString("# %ECSV 1.0\n# ---\n# datatype:\n")
	for i, c := range f.columns {
		fmt.Fprintf(w, "# - {name: %+q, datatype: %s", c.name, ecsvTypes[c.kind()])
		optional(", unit: %+q", c.unit)
		optional(", description: %+q", c.description)
		var meta []string
		if c.ucd != "" {
			meta = append(meta, fmt.Sprintf("ucd: %+q", c.ucd))
		}
		if i < len(f.table.columns) && f.table.columns[i].name != c.name && f.table.columns[i].result == nil {
			meta = append(meta, fmt.Sprintf("original_name: %+q", f.table.columns[i].name))
		}
		optional(", meta: {%s}", strings.Join(meta, ", "))
		w.WriteString("}\n")
		names = append(names, string(appendQuoted(nil, c.name)))
	}

	fmt.Fprintf(w, "# meta:\n#   name: %+q\n", f.table.name)
	for _, fact := range f.table.origin {
		separator := " "
		if fmt.Fprintf(w, "#   %s:", fact.name); fact.isList {
			separator = "\n#   - "
		}
		for _, text := range fact.texts {
			fmt.Fprintf(w, "%s%+q", separator, text)
		}
		w.WriteString("\n")
	}
	if len(f.Notes) > 0 {
		w.WriteString("#   comments:\n")
	}
	for _, note := range f.Notes {
		fmt.Fprintf(w, "#   - %+q\n", note)
	}
	fmt.Fprintln(w, strings.Join(names, " "))
}
