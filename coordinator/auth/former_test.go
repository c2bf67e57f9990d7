package auth_test

import (
	"testing"

	"consort/coordinator/auth"
	"consort/coordinator/state"
)

// TestPublicImportedJobs: everybody may read such a job at its former addresses, and do nothing else.
func TestPublicImportedJobs(t *testing.T) {
	g := auth.New(auth.Config{Anonymous: true}, state.NewAccounts(&state.User{Name: "ann"}, &state.User{Name: "bob"}))
	public := &state.Job{Owner: "ann", Former: &state.Former{Public: true}}
	for name, test := range map[string]struct {
		job           *state.Job
		action        auth.Action
		former, allow bool
	}{
		"read":               {public, auth.ReadJob, true, true},
		"at another address": {public, auth.ReadJob, false, false},
		"change":             {public, auth.ChangeJob, true, false},
		"share":              {public, auth.ShareJob, true, false},
		"sources":            {public, auth.ReadSources, true, false},
		"private":            {&state.Job{Owner: "ann", Former: &state.Former{}}, auth.ReadJob, true, false},
		"new":                {&state.Job{Owner: "ann"}, auth.ReadJob, true, false},
		"deleted":            {&state.Job{Former: public.Former, Deleted: true}, auth.ReadJob, true, false},
		"adopted draft": {
			&state.Job{Owner: "ann", Former: &state.Former{Public: true, Adopted: true}}, auth.ReadJob, true, false,
		},
	} {
		for _, p := range []auth.Principal{{Anonymous: true}, {Name: "bob"}} {
			p.AtFormerAddress = test.former
			if err := g.Allow(p, test.action, auth.Job(test.job)); (err == nil) != test.allow {
				t.Errorf("%s, by %q: %v; want allowed: %t", name, p.Name, err, test.allow)
			}
		}
	}
}
