package usage

import (
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// Totals are a sum of use with its users. The zero value is ready.
type Totals struct {
	Use   state.Sum
	users userSet
}

// userSet needs no map for one user, which is what each row of the largest reports has.
type userSet struct {
	first  string
	others map[string]struct{}
}

func (s *userSet) add(user string) {
	switch {
	case user == "" || user == s.first:
	case s.first == "":
		s.first = user
	case s.others == nil:
		s.others = map[string]struct{}{user: {}}
	default:
		s.others[user] = struct{}{}
	}
}

func (s *userSet) count() int64 {
	if s.first == "" {
		return 0
	}
	return 1 + int64(len(s.others))
}

func (t *Totals) addUse(user string, use *state.Sum) {
	t.Use.Add(use)
	if user != siteapi.TestOwner {
		t.users.add(user)
	}
}

// Add adds other totals. A user of both counts once.
func (t *Totals) Add(other *Totals) {
	t.Use.Add(&other.Use)
	t.users.add(other.users.first)
	for user := range other.users.others {
		t.users.add(user)
	}
}

// View converts the totals for users.
func (t *Totals) View() userapi.Use {
	view := View(&t.Use)
	view.Users = t.users.count()
	view.AttemptsWithoutOutcome = t.Use[state.SumAttempts] - t.Use[state.SumOutcomes]
	if failures := t.Use[state.SumFailures]; failures > 0 || view.AttemptsWithoutOutcome == 0 {
		view.Failures = &failures
	}
	return view
}
