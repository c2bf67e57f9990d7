package batch

import (
	"errors"
	"fmt"
)

// UnreadableError means that a command of the batch system has answered in a format that its adapter does not know.
// It counts as ErrUnavailable, so that no job is taken for missing.
type UnreadableError struct {
	Command   string // such as "qstat"
	Output    string // what it printed
	Supported string // the versions that the adapter can read
}

// Error names the command and the supported versions, and quotes the beginning of the output.
func (e *UnreadableError) Error() string {
	return fmt.Sprintf("%s. The output begins with %.80q", e.problem(), e.Output)
}

// Unwrap returns ErrUnavailable.
func (*UnreadableError) Unwrap() error { return ErrUnavailable }

// problem is for the status of the site, which others read. The output could show them jobs that are not theirs.
func (e *UnreadableError) problem() string {
	return fmt.Sprintf("the agent cannot read the output of %s; supported: %s", e.Command, e.Supported)
}

// unreadable returns the problem of an UnreadableError, and "" for any other error.
func unreadable(err error) string {
	if e, ok := errors.AsType[*UnreadableError](err); ok {
		return e.problem()
	}
	return ""
}
