package policy_test

import (
	"errors"
	"testing"

	"consort/agent/policy"
	"consort/shared/siteapi"
)

func TestTestJobsNeedAgreement(t *testing.T) {
	p := policy.Policy{Allow: []policy.Rule{{Definition: "fit", Versions: []string{"1"}, Owners: []string{"ada"}, MaxCores: 2}}}
	for _, c := range []struct {
		agrees bool
		cores  int
		clause string // that refuses the job
	}{{false, 1, "tests"}, {true, 1, ""}, {true, 3, "max_cores"}} {
		p.Tests = c.agrees
		_, err := p.Match(policy.Request{Definition: "fit", Version: "1", Owner: siteapi.TestOwner, Cores: c.cores})
		if refusal, ok := errors.AsType[*policy.Refusal](err); ok != (c.clause != "") || ok && refusal.Clause != c.clause {
			t.Errorf("tests = %t and %d cores: got %v, want the clause %q", c.agrees, c.cores, err, c.clause)
		}
	}
}
