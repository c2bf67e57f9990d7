package returned

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/meter"
	"consort/shared/table"
	"consort/shared/usertext"
	"consort/shared/value"
)

var (
	errNames = errors.New("a table needs one line with column names, followed by one line with values")

	decimalComma = lazyregexp.New(`^[-+]?\d*,\d+([eE][-+]?\d+)?$`)
)

func parseTable(d *definition.Definition, data []byte, hold *meter.Hold) (*Set, error) {
	r, err := table.NewReader(bytes.NewReader(data), table.Options{Header: true, Hold: hold})
	if errors.Is(err, table.ErrFormat) {
		return nil, errors.New("the file is neither JSON nor a table; supported: JSON, CSV, TSV, ECSV, VOTable, FITS")
	} else if err != nil {
		return nil, err
	}
	cells, err := onlyRow(r)
	if err != nil {
		return nil, err
	}

	s := new(Set)
	for i, c := range r.Columns {
		if d.ReturnsText(usertext.Trim(c.Name)) {
			c.Datatype, c.Numeric = "char", false
		}
		if err := s.addCell(i, c, validText(cells[i])); err != nil {
			return nil, err
		}
	}
	for _, note := range r.FinalNotes() {
		s.notef("%s", note)
	}
	return s, nil
}

func onlyRow(r *table.Reader) ([]string, error) {
	row, err := r.Next()
	if err == io.EOF {
		return nil, fmt.Errorf("the file has no row; %w", errNames)
	} else if err != nil {
		return nil, err
	}
	if _, err := r.Next(); err == nil || errors.Is(err, table.ErrCells) {
		return nil, fmt.Errorf("the file has more than one row; %w", errNames)
	} else if err != io.EOF {
		return nil, err
	}
	return row.Cells, nil
}

func (s *Set) addCell(index int, c table.Column, cell string) error {
	name := usertext.Trim(validText(c.Name))
	if _, t := ParseNumber(name); t != Text && strings.ContainsAny(name, "0123456789") {
		return fmt.Errorf("column %d has the number %.30s as its name; %w", index+1, name, errNames)
	}
	if name == "" {
		if isRowNumber := index == 0 && (cell == "0" || cell == "1"); !isRowNumber { // of pandas and R
			s.notef("column %d is left out: it has no name", index+1)
		}
		return nil
	}

	v := Value{Name: name, Unit: validText(c.Unit)}
	v.Text, v.Type = ParseCell(c, cell)
	if c.Datatype == "" && decimalComma.MatchString(cell) {
		s.notef("%s is read as text: write the number %.30s with a decimal point and no commas", name, cell)
	}
	s.Values = append(s.Values, v)
	return nil
}

// ParseCell returns a cell of a table as a Value has it. The datatype of its column decides, or else the cell.
func ParseCell(c table.Column, cell string) (string, Type) {
	isDeclared := c.Datatype != ""
	if cell == "" || !isDeclared && cell == "NA" { // as R writes it
		return "", Text
	}
	if strings.HasPrefix(c.Datatype, "bool") || c.Datatype == "bit" || // astropy writes truth values as bits
		!isDeclared && (strings.EqualFold(cell, "true") || strings.EqualFold(cell, "false")) {
		if b, err := value.ParseBoolean(cell); err == nil {
			return strconv.FormatBool(b), Boolean
		}
	}
	if isDeclared && !c.Numeric || !isDeclared && isPadded(cell) {
		return cell, Text
	}

	text, t := ParseNumber(cell)
	if t == Whole && (strings.HasPrefix(c.Datatype, "float") || c.Datatype == "double") {
		t = Number
	}
	return text, t
}

// isPadded reports whether a cell has only digits and begins with a needless 0, as identifiers do.
func isPadded(cell string) bool {
	return len(cell) > 1 && cell[0] == '0' && strings.Trim(cell, "0123456789") == ""
}

var (
	jsonNumber  = lazyregexp.New(`^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?$`)
	otherNumber = lazyregexp.New(`(?i)^[-+]?((\d+\.?\d*|\.\d+)([ed][-+]?\d+)?|inf|infinity)$`)
)

// ParseNumber returns a number as a Value has it: as it is written, if JSON allows that. Anything else is Text.
func ParseNumber(text string) (string, Type) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return strconv.FormatInt(n, 10), Whole
	}
	if jsonNumber.MatchString(text) {
		return text, Number
	}

	plain := usertext.Plain(text)
	if strings.EqualFold(strings.TrimLeft(plain, "+-"), "nan") {
		return "NaN", Number
	}
	if !otherNumber.MatchString(plain) {
		return text, Text
	}
	if n, err := strconv.ParseInt(plain, 10, 64); err == nil {
		return strconv.FormatInt(n, 10), Whole
	}
	if n, err := value.ParseNumber(plain); err == nil {
		return n.String(), Number
	}
	return text, Text
}
