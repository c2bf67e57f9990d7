package agent

import (
	"fmt"
	"strings"
	"testing"

	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestTrustForOtherSite: the agent refuses such a lease, whatever the coordinator has decided.
func TestTrustForOtherSite(t *testing.T) {
	for _, c := range []struct {
		site    string
		trusted []string
		want    string
	}{
		{"oslo", []string{"rome"}, "only at rome"},
		{"rome.ada", []string{"rome"}, "only at rome"},
		{"desk.ada", nil, "has not signed a permission to run the crate's code at this personal site"},
	} {
		d := &definition.Definition{Reproduction: &definition.Reproduction{Trusted: true, Sites: c.trusted}}
		_, err := (&policyFile{site: c.site}).allowLease(d, new(siteapi.Lease))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("trust for %q at %s: got %v, want %q", c.trusted, c.site, err, c.want)
		}
	}
}
