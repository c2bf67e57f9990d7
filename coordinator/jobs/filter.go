package jobs

import (
	"errors"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

// filter returns the check for the parts of a query that no index answers, or nil if there are none. It sees a job as p
// does, so that users cannot search for secrets or hidden inputs.
func (s *Service) filter(v *state.View, p auth.Principal, q *Query) func(*state.Job) (bool, error) {
	needsSpec := q.Input != "" || len(q.Parameters) > 0
	needsRecord := q.Label != "" || q.Version != "" || q.scriptFile != ""
	if !needsSpec && !needsRecord && !q.Shared {
		return nil
	}
	return func(head *state.Job) (bool, error) {
		switch {
		case q.Label != "" && !matchesPattern(q.Label, s.recordFor(v, p, head).Label),
			q.Owner != "" && q.Owner != head.Owner,
			q.Version != "" && q.Version != head.DefinitionVersion,
			s.isOtherScript(q, head.Definition, head.DefinitionVersion):
			return false, nil
		case !needsSpec:
			return true, nil
		}

		j, err := s.GetInView(v, p, head.Id)
		if errors.Is(err, state.ErrNotFound) || errors.Is(err, command.ErrNotFound) {
			return false, nil // the list can be newer than the view
		}
		if err != nil {
			return false, err
		}
		hasInput := q.Input == "" || j.hasInput(q.Input) || s.hasReadPath(v, p, head, q.Input)
		return hasInput && !slices.ContainsFunc(q.Parameters, j.lacksValue), nil
	}
}

func (j *Job) hasInput(pattern string) bool {
	return slices.ContainsFunc(j.Spec.Inputs, func(in *command.Input) bool {
		return matchesPattern(pattern, in.FileName) || pattern == in.Name
	})
}

// lacksValue reports whether the job does not have a value. The type of the parameter decides whether 2 is 2.0.
func (j *Job) lacksValue(f userapi.Field) bool {
	p := j.Definition.ParameterOfValue(f.Name)
	if p == nil || p.Secret {
		return true
	}
	values, _ := j.Values.Get(p.Name)
	return !p.Contains(values, f.Value)
}

// matchesPattern reports whether a whole text matches a pattern in which * matches any text. An empty text matches
// nothing.
func matchesPattern(pattern, text string) bool {
	parts := strings.Split(pattern, "*")
	rest, ok := strings.CutPrefix(text, parts[0])
	if !ok || text == "" || len(parts) == 1 {
		return text == pattern
	}
	for _, part := range parts[1 : len(parts)-1] {
		if _, rest, ok = strings.Cut(rest, part); !ok {
			return false
		}
	}
	return strings.HasSuffix(rest, parts[len(parts)-1])
}
