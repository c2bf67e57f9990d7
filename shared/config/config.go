// Package config reads TOML files. Unknown keys and values of the wrong type are errors, which name file, line and key.
// The package also has the types Duration and Size, for values such as "2h30m" and "2 GiB".
//
// Defaults, flags and environment variables are up to the caller: it fills a struct with defaults, calls Load or
// Decode, applies flags, and validates the result.
package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"

	"consort/shared/usertext"
)

// MaxFile is the maximum size of a TOML file, in bytes.
const MaxFile = 1 << 20

// Error is one problem in a file.
type Error struct {
	File    string // as given by the caller
	Line    int    // from 1; 0: the whole file
	Column  int    // in bytes, from 1; 0: unknown
	Key     string // path of the key, such as "parameter[2].unit"; indices start at 0; may be empty
	Problem string // what is wrong, and what is supported
	Unknown bool   // the key is unknown; all known keys were decoded

	ignored bool // see SplitIgnored
}

// Error returns "file:line: key: problem". Unknown parts are omitted.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.File)
	if e.Line > 0 {
		fmt.Fprintf(&b, ":%d", e.Line)
	}
	b.WriteString(": ")
	if e.Key != "" {
		b.WriteString(e.Key + ": ")
	}
	b.WriteString(e.Problem)
	return b.String()
}

// Errors are all problems of a file, in the order of its lines.
type Errors []*Error

// Error returns one line per error.
func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i, err := range e {
		lines[i] = err.Error()
	}
	return strings.Join(lines, "\n")
}

// Warnings returns the errors of SplitIgnored as warnings.
func (e Errors) Warnings() []string {
	var all []string
	for _, err := range e {
		all = append(all, err.Error()+". The settings in this table may have no effect: correct or remove the table")
	}
	return all
}

// Unwrap returns the single errors, for errors.Is and errors.As.
func (e Errors) Unwrap() []error {
	all := make([]error, len(e))
	for i, err := range e {
		all[i] = err
	}
	return all
}

// Err returns the errors sorted by line, or nil if there are none.
func (e Errors) Err() error {
	if len(e) == 0 {
		return nil
	}
	slices.SortStableFunc(e, func(a, b *Error) int { return a.Line - b.Line })
	return e
}

// List returns the single errors in err, or nil if err is not from this package.
func List(err error) []*Error {
	var all Errors
	if errors.As(err, &all) {
		return all
	}
	var one *Error
	if errors.As(err, &one) {
		return []*Error{one}
	}
	return nil
}

// SplitIgnored separates unknown tables with dotted headers, such as [resource.memory], from the other errors of
// Decode. The first release ignored them. So they are only warnings for a file that must keep working.
func SplitIgnored(err error) (ignored Errors, others error) {
	all := List(err)
	if all == nil {
		return nil, err
	}
	var rest Errors
	for _, e := range all {
		if e.ignored {
			ignored = append(ignored, e)
		} else {
			rest = append(rest, e)
		}
	}
	return ignored, rest.Err()
}

// Load reads the TOML file at path into the struct that into points to. See Decode.
func Load(path string, into any) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("open configuration: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, MaxFile+1))
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return Decode(path, data, into)
}

// Decode decodes a TOML text into the struct that into points to. Fields without a key in the text do not change. The
// error is of type Errors, and file is the name of the text in it. It lists all unknown keys and wrong values; if the
// text is not TOML, only the first problem.
func Decode(file string, data []byte, into any) error {
	text, err := Parse(file, data)
	if err != nil {
		return err
	}
	return text.Decode(into)
}

// Parsed is a TOML text with valid syntax.
type Parsed struct {
	Positions *Positions

	file string
	data []byte
}

// Parse is the first step of Decode, for callers that need the positions too, or decode a text more than once.
func Parse(file string, data []byte) (*Parsed, error) {
	if len(data) > MaxFile {
		return nil, Errors{{File: file, Problem: fmt.Sprintf("the file is larger than %s", Size(MaxFile))}}
	}
	if usertext.Mark(data) == "UTF-16" {
		return nil, Errors{{File: file, Problem: "the file is in UTF-16; TOML must be saved as UTF-8"}}
	}
	if line, ok := invalidUTF8(data); !ok {
		return nil, Errors{{File: file, Line: line, Problem: "not UTF-8 text; save the file as UTF-8"}}
	}
	data = usertext.TrimMark(data)
	where, err := Locate(data)
	if err != nil {
		return nil, Errors{where.toError(file, err)}
	}
	return &Parsed{Positions: where, file: file, data: data}, nil
}

// Decode is the second step of the function Decode.
func (p *Parsed) Decode(into any) error {
	errs := check(p.file, p.Positions, reflect.TypeOf(into))
	err := toml.NewDecoder(bytes.NewReader(p.data)).Decode(into) // ignores unknown keys, which check has reported
	if err != nil && (len(errs) == 0 || onlyUnknown(errs)) {
		errs = append(errs, fromDecoder(p.file, p.Positions, err))
	}
	return errs.Err()
}

func onlyUnknown(errs Errors) bool {
	return !slices.ContainsFunc(errs, func(e *Error) bool { return !e.Unknown })
}

// fromDecoder converts an error of the decoder, which also finds problems that check does not, such as duplicate keys.
func fromDecoder(file string, where *Positions, err error) *Error {
	var de *toml.DecodeError
	if !errors.As(err, &de) {
		return &Error{File: file, Problem: strings.TrimPrefix(err.Error(), "toml: ")}
	}
	line, column := de.Position()
	key := where.keyAt(line, column)
	if key == "" {
		key = strings.Join(de.Key(), ".")
	}
	return &Error{File: file, Line: line, Column: column, Key: key, Problem: strings.TrimPrefix(de.Error(), "toml: ")}
}

// invalidUTF8 returns the first line that is not valid UTF-8. ok is true if there is none.
func invalidUTF8(data []byte) (line int, ok bool) {
	if utf8.Valid(data) {
		return 0, true
	}
	line = 1
	for len(data) > 0 {
		r, n := utf8.DecodeRune(data)
		if r == utf8.RuneError && n == 1 {
			return line, false
		}
		if r == '\n' {
			line++
		}
		data = data[n:]
	}
	return line, true
}
