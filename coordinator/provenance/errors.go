package provenance

import (
	"errors"
	"fmt"
	"strings"

	"consort/coordinator/command"
)

// ErrNotFound is returned for things that do not exist, and for those that the caller may not read.
var ErrNotFound = command.ErrNotFound

// ErrNeedsLogin marks an ErrNotFound for a guest who has named the job of a user, or a result of it. The text of the
// error does not show that.
var ErrNeedsLogin = errors.New("a login might reveal it")

type needsLogin struct{ error }

func (e needsLogin) Unwrap() []error { return []error{e.error, ErrNeedsLogin} }

// ErrNotRetracted is returned when a retraction should be withdrawn that does not exist. It is an ErrNotFound.
var ErrNotRetracted = fmt.Errorf("%w: not retracted", ErrNotFound)

// InvalidError is returned for a parameter with an invalid value. It is a command.ErrInvalid.
type InvalidError struct {
	Parameter string
	Value     string
	Problem   string   // what is wrong, unless Allowed explains it
	Allowed   []string // the allowed values, if there are few
}

// Error names the parameter, the problem and the allowed values.
func (e *InvalidError) Error() string {
	text := e.Parameter
	if e.Value != "" || e.Problem == "" {
		text += fmt.Sprintf(": %.100q", e.Value)
	}
	if e.Problem != "" {
		text += " " + e.Problem
	}
	if len(e.Allowed) > 0 {
		text += "; allowed: " + strings.Join(e.Allowed, ", ")
	}
	return text
}

// Unwrap returns command.ErrInvalid.
func (e *InvalidError) Unwrap() error { return command.ErrInvalid }

func invalidCursorError(cursor string) error {
	return &InvalidError{Parameter: "cursor", Value: cursor, Problem: "does not belong to this query; start again " +
		"from the first page"}
}
