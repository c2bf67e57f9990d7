package jobs

import (
	"errors"
	"fmt"
	"strings"

	"consort/coordinator/command"
	"consort/shared/definition"
)

// InvalidError has all wrong and missing values of a request. It wraps command.ErrInvalid.
type InvalidError struct{ Problems []definition.Problem }

// maxShownProblems is how many problems an answer names.
const maxShownProblems = 100

// Shown returns the first problems, and one that counts the others.
func (e *InvalidError) Shown() []definition.Problem {
	more := len(e.Problems) - maxShownProblems
	if more <= 1 {
		return e.Problems
	}
	rest := definition.Problem{Name: "request", Why: fmt.Sprint("and ", more, " more problems")}
	return append(e.Problems[:maxShownProblems:maxShownProblems], rest)
}

func (e *InvalidError) Error() string {
	var lines []string
	for _, p := range e.Shown() {
		lines = append(lines, p.Error())
	}
	return fmt.Sprintf("%v: %s", command.ErrInvalid, strings.Join(lines, "; "))
}

func (e *InvalidError) Unwrap() error { return command.ErrInvalid }

// invalidInput returns the error for one file of an input.
func invalidInput(name, format string, args ...any) error {
	return &InvalidError{[]definition.Problem{{Name: name, Why: fmt.Sprintf(format, args...)}}}
}

// hidden marks the problems of an error as those that a login might solve.
func hidden(err error) error {
	problems := problemsOf(err)
	for i := range problems {
		problems[i].Hidden = true
	}
	return err
}

// problemsOf returns the problems of an error, so that one error can report those of several values.
func problemsOf(err error) []definition.Problem {
	var invalid *InvalidError
	if errors.As(err, &invalid) {
		return invalid.Problems
	}
	return nil
}
