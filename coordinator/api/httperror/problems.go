package httperror

import (
	"errors"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/userapi"
)

// MaxMessage is the greatest length in bytes of the message in the answer to an error.
const MaxMessage = 32 << 10

// Problems returns what a form shows of an error. A problem without a name is about the whole form.
func Problems(err error) []definition.Problem {
	var invalid *jobs.InvalidError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &invalid):
		return invalid.Shown()
	}
	text := strings.TrimPrefix(Classify(err).Message, command.ErrInvalid.Error()+": ")
	return []definition.Problem{{Why: text}}
}

// FieldProblems returns the problems of an error that are about one field of a request. They have at most MaxMessage
// bytes together.
func FieldProblems(err error) (all []userapi.FieldProblem) {
	bytes := 0
	for _, p := range Problems(err) {
		if bytes += len(p.Name) + len(p.Why); p.Name != "" && bytes <= MaxMessage {
			all = append(all, userapi.FieldProblem{Name: p.Name, Message: p.Why})
		}
	}
	return all
}
