package auth

import (
	"slices"

	"consort/coordinator/state"
)

// Rehearsal is a result as it would be if its owner made it public.
type Rehearsal struct {
	Result  *state.PublicResult
	History map[string]bool // the ids of its jobs
}

// Visitor returns a caller who owns no job and has no share, and so reads only what is public.
func Visitor() Principal { return Principal{Name: visitorName} }

// visitorName is a name that no user can have.
const visitorName = ":visitor"

// WithoutPublic returns p with IgnoresPublic.
func (p Principal) WithoutPublic() Principal {
	p.IgnoresPublic = true
	return p
}

// PublicResults returns the results with which a job is public for p. They give ReadJob, but only for the files that
// they name; package jobs withholds the others. The job may be nil.
func (g *Guard) PublicResults(p Principal, j *state.Job) []*state.PublicResult {
	if j == nil || j.Deleted || p.IgnoresPublic {
		return nil
	}
	results := g.accounts.PublicResults(j.HistoryOf)
	if p.Rehearsal != nil && p.Rehearsal.History[j.Id] {
		results = append(results, p.Rehearsal.Result)
	}
	return results
}

// IsOnlyPublic reports whether p, who has been allowed to read a job, has no other right to it than the public. That
// stays true if the result is withdrawn during the request.
func (g *Guard) IsOnlyPublic(p Principal, j *state.Job) bool {
	mayBePublic := len(j.HistoryOf) > 0 || p.Rehearsal != nil
	return mayBePublic && g.Allow(p.WithoutPublic(), ReadJob, Job(j)) != nil
}

// mayPublish reports whether a user may make the user's own results public.
func (g *Guard) mayPublish(user *account) bool {
	allows := func(group string) bool { return g.accounts.Group(group).GetPublicResults() }
	return user.has(state.RoleOperator) || slices.ContainsFunc(user.AllGroups(), allows)
}
