// Package returned reads the values that a code returns in an output with values = true: a flat JSON object, or a table
// of one row in any format of package table.
//
// Numbers keep all their digits. No content of a file is an error: what cannot be read is left out, with a note.
// Package definition has the units and descriptions that an author declares.
package returned

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/table"
	"consort/shared/units"
	"consort/shared/usertext"
)

const (
	// MaxBytes is the size of the names, values and units of one job together.
	MaxBytes = 8 << 10

	// maxFile is larger, because even the smallest table in FITS has more than MaxBytes.
	maxFile = 256 << 10

	maxNotes = 10
	maxNote  = 300 // characters
)

// Type is the type of a value.
type Type string

// The types of values.
const (
	Text    Type = "text"
	Whole   Type = "whole"  // fits into 64 bits
	Number  Type = "number" // as in JSON, or NaN, +Inf or -Inf
	Boolean Type = "boolean"
)

// IsNumber reports whether a type is Whole or Number.
func (t Type) IsNumber() bool { return t == Whole || t == Number }

// With returns the type of a column of type t after it gets a cell of another one. A column without cells has "".
func (t Type) With(other Type) Type {
	switch {
	case t == "" || t == other:
		return other
	case t.IsNumber() && other.IsNumber():
		return Number
	}
	return Text
}

// Value is one returned value.
type Value struct {
	Name string
	Text string // empty: null
	Type Type
	Unit string // if the file has one
}

// Set collects the values of one job.
type Set struct {
	Values  []Value
	Notes   []string // for the user: what was left out or is in doubt
	Problem error    // why the values of an output are left out altogether

	Hold *meter.Hold // counts the memory of Read; may be nil
}

// Read adds the values in the file of an output. It returns only errors of file itself, and of Hold.
func (s *Set) Read(d *definition.Definition, output string, file io.Reader) error {
	data, err := io.ReadAll(io.LimitReader(file, maxFile+1))
	if err != nil {
		return err
	}

	found, err := parse(d, data, s.Hold)
	if err := s.Hold.Err(); err != nil {
		return err
	}
	if err == nil {
		err = check(slices.Concat(s.Values, found.Values))
	}
	if err != nil {
		s.Unreadable(output, err)
		return nil
	}

	found.completeUnits(d)
	for i, v := range found.Values {
		if d.ReturnsText(v.Name) {
			found.Values[i].Type = Text
		}
	}
	s.Values = append(s.Values, found.Values...)
	for _, note := range found.Notes {
		s.notef("output %s: %s", output, note)
	}
	return nil
}

// Unreadable notes that the values of an output are left out.
func (s *Set) Unreadable(output string, why error) {
	s.Problem = fmt.Errorf("the values of output %s cannot be read: %w", output, why)
	s.notef("%v", s.Problem)
}

func (s *Set) notef(format string, args ...any) {
	switch note := fmt.Sprintf(format, args...); {
	case len(s.Notes) < maxNotes:
		s.Notes = append(s.Notes, strings.Join(strings.Fields(fmt.Sprintf("%.*s", maxNote, validText(note))), " "))
	case len(s.Notes) == maxNotes:
		s.Notes = append(s.Notes, "further notes about the values are not shown")
	}
}

func validText(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

func parse(d *definition.Definition, data []byte, hold *meter.Hold) (*Set, error) {
	in, err := table.Unpack(bufio.NewReader(bytes.NewReader(data)))
	if err == nil && len(data) <= maxFile {
		data, err = io.ReadAll(io.LimitReader(in, maxFile+1))
	}
	if err == nil {
		err = hold.Add(20 * len(data))
	}
	switch text := strings.TrimSpace(usertext.Decode(data)); {
	case err != nil:
		return nil, err
	case len(data) > maxFile:
		return nil, fmt.Errorf("the file is larger than %s; returned values are limited to %s", config.Size(maxFile),
			config.Size(MaxBytes))
	case text == "":
		return nil, errors.New("the file is empty")
	case text[0] == '{' || startsList.MatchString(text) || objectAfterRemarks.MatchString(text):
		return parseJSON(text)
	}
	return parseTable(d, data, hold)
}

// check tests the names and the limits.
func check(values []Value) error {
	if len(values) > definition.MaxReturned {
		return fmt.Errorf("there are %d values; the limit is %d", len(values), definition.MaxReturned)
	}
	size, seen := 0, map[string]bool{}
	for _, v := range values {
		if v.Name == "" || utf8.RuneCountInString(v.Name) > definition.MaxReturnedName ||
			strings.ContainsFunc(v.Name, unicode.IsControl) {
			return fmt.Errorf("the name %.70q must be one line of 1 to %d characters", v.Name, definition.MaxReturnedName)
		}
		if seen[v.Name] {
			return fmt.Errorf("two values have the name %q", v.Name)
		}
		size, seen[v.Name] = size+len(v.Name)+len(v.Text)+len(v.Unit), true
	}
	if size > MaxBytes {
		return fmt.Errorf("the names and values have %d bytes; the limit is %s", size, config.Size(MaxBytes))
	}
	return nil
}

// completeUnits gives each error the unit that the file has for its value, and notes units that are not as declared.
func (s *Set) completeUnits(d *definition.Definition) {
	for i, v := range s.Values {
		declared, _, _ := d.Returned(v.Name)
		if v.Unit != "" && declared != "" && !units.Same(v.Unit, declared) {
			s.notef("the value %s has the unit %s in the file, but the definition declares %s", v.Name, v.Unit, declared)
		}

		of := slices.IndexFunc(s.Values, func(other Value) bool { return other.Name+definition.ErrorSuffix == v.Name })
		if of < 0 || v.Unit != "" {
			continue
		}
		if inherited, _, _ := d.Returned(s.Values[of].Name); declared == "" || declared == inherited {
			s.Values[i].Unit = s.Values[of].Unit
		}
	}
}
