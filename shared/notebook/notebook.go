// Package notebook reads Jupyter notebooks of format 4. The coordinator's package preview shows them, and package
// starter makes a definition from one.
package notebook

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"consort/shared/usertext"
)

// ErrTooLarge is returned for a notebook whose parts would need too much memory.
var ErrTooLarge = errors.New("the notebook has too many cells or outputs")

// Notebook is the content of a file .ipynb.
type Notebook struct {
	Format   int `json:"nbformat"`
	Cells    []Cell
	Metadata struct {
		Kernel   struct{ Language string } `json:"kernelspec"`
		Language struct{ Name string }     `json:"language_info"`
	}
}

// Cell is a cell with its outputs.
type Cell struct {
	Type        string `json:"cell_type"` // "code", "markdown" or "raw"
	Source      Text
	Count       *int `json:"execution_count"` // nil if it has not run
	Metadata    struct{ Tags []string }
	Outputs     []Output
	Attachments map[string]Forms // by name
}

// Output is what a cell has printed, shown or raised.
type Output struct {
	Type      string `json:"output_type"` // "stream", "error", "display_data" or "execute_result"
	Name      string // of a stream
	Text      Text   // of a stream
	Traceback []string
	Data      Forms
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *Cell) UnmarshalJSON(data []byte) error {
	type fields Cell
	return unmarshalObject(data, (*fields)(c))
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *Output) UnmarshalJSON(data []byte) error {
	type fields Output
	return unmarshalObject(data, (*fields)(o))
}

// unmarshal is json.Unmarshal, except that it stops at the first value of a wrong type. Memory relies on that.
func unmarshal(data []byte, into any) error {
	return jsonv2.Unmarshal(data, into, stopEarly)
}

var stopEarly = jsonv2.JoinOptions(json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))

// unmarshalObject ends the reading at any other value. Else each would take the memory of an object.
func unmarshalObject(data []byte, into any) error {
	if data[0] != '{' {
		return errors.New("a cell or an output is not an object")
	}
	return unmarshal(data, into)
}

// Forms has one value in several forms, by media type.
type Forms map[string]Text

// Text is a text, which a file can have as a list of lines. Other values, such as the data of widgets, are empty.
type Text string

// UnmarshalJSON implements json.Unmarshaler.
func (t *Text) UnmarshalJSON(data []byte) error {
	var lines []string
	switch {
	case data[0] == '"':
		return unmarshal(data, (*string)(t))
	case data[0] == '[' && unmarshal(data, &lines) == nil:
		*t = Text(strings.Join(lines, ""))
	}
	return nil
}

const maxObjects, maxCommas = 200_000, 2_000_000

func count(data []byte, c byte) int { return bytes.Count(data, []byte{c}) }

// Memory returns at least how many bytes Parse needs.
func Memory(data []byte) int {
	objects, commas, text := count(data, '{'), count(data, ','), 3*len(data)
	if objects > maxObjects || commas > maxCommas {
		return 0
	}
	if !utf8.Valid(data) { // a byte can become a character of three
		text *= 3
	}
	return text + 400*objects + 36*commas + 80*min(count(data, ':'), objects+commas)
}

// Parse reads a notebook.
func Parse(data []byte) (*Notebook, error) {
	if count(data, '{') > maxObjects || count(data, ',') > maxCommas {
		return nil, ErrTooLarge
	}
	if usertext.Mark(data) != "" {
		data = []byte(usertext.Decode(data))
	}
	n := new(Notebook)
	if err := unmarshal(data, n); err != nil {
		return nil, notNotebook(err)
	}
	if n.Format != 4 {
		return nil, errors.New("this is not a Jupyter notebook in format 4; open it in Jupyter, and save it again")
	}
	return n, nil
}

func notNotebook(err error) error {
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return fmt.Errorf("this is not a Jupyter notebook: the file is not valid JSON near byte %d", e.ByteOffset)
	}
	if e, ok := errors.AsType[*jsonv2.SemanticError](err); ok && e.JSONPointer != "" {
		return fmt.Errorf("this is not a Jupyter notebook: the value at %.200s has the wrong type", e.JSONPointer)
	}
	return errors.New("this is not a Jupyter notebook: the file is not a JSON object")
}

// Language returns the language of the code in lower case. It is Python if the notebook names none.
func (n *Notebook) Language() string {
	for _, name := range []string{n.Metadata.Language.Name, n.Metadata.Kernel.Language} {
		if name != "" {
			return strings.ToLower(name)
		}
	}
	return "python"
}
