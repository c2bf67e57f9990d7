// Package yamlerror finds the line that a user has to correct in a YAML file.
package yamlerror

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Locate returns the line and the reason of an error that the library has reported for a text.
func Locate(text []byte, err error) (line int, why string) {
	e, isLoadError := errors.AsType[*yaml.LoadError](err)
	if !isLoadError {
		return 1, err.Error()
	}

	line, why = e.Mark.Line, e.Message
	switch {
	case e.Stage == yaml.ReaderStage: // it counts only bytes
		line = 1 + bytes.Count(text[:min(e.Mark.Index, len(text))], []byte("\n"))
	case e.ContextMsg == "while scanning a simple key", why == "found unexpected end of stream":
		line = e.ContextMark.Line // a missing colon or quote is noticed only in a later line
	case strings.HasPrefix(e.ContextMsg, "while parsing a flow") && e.ContextMark.Line < line:
		why += fmt.Sprintf(" for the bracket in line %d", e.ContextMark.Line)
	}

	number := 0
	for content := range bytes.Lines(text) {
		number++
		if number == line && bytes.HasPrefix(bytes.TrimLeft(content, " "), []byte("\t")) {
			why += "; indent with spaces, not with tabs"
		}
	}
	return max(1, min(line, number)), why // the library puts the end of the text in a further line
}

// Explain returns what Locate finds as an error, or nil for nil.
func Explain(text []byte, err error) error {
	if err == nil {
		return nil
	}
	line, why := Locate(text, err)
	return fmt.Errorf("line %d: %s", line, why)
}
