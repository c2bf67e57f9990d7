package worldtest

import (
	"fmt"
	"strings"
	"testing"

	"consort/shared/testenv"
	"consort/shared/uws"
)

// TestFirstAgentGetsNoNewCodes: the examples have format 2, which the agent of the first release cannot read.
func TestFirstAgentGetsNoNewCodes(t *testing.T) {
	release := testenv.Releases(t)[0]
	old := release.Programs(t)
	t.Parallel()
	s := newStandalone(t, "", "")
	u, today := s.userIn(t), s.programs
	u.wait(u.run("probe"), uws.Completed)

	s.agent.stop()
	s.programs = old
	s.startAgent(t, "")
	eventually(t, "the old agent polls", func() error {
		if sites := u.mustGet("/api/v1/sites"); !strings.Contains(sites, release.Version()) {
			return fmt.Errorf("the sites are %s", sites)
		}
		return nil
	})
	ref := u.run("probe")
	eventually(t, "the job names the site that needs a newer agent", func() error {
		if reason := u.job(ref).Reason; !strings.Contains(reason, "observatory: it needs a newer consort-agent") {
			return fmt.Errorf("the reason is %q", reason)
		}
		return nil
	})

	s.agent.stop()
	s.programs = today
	s.startAgent(t, "")
	u.wait(ref, uws.Completed)
	if attempts := u.job(ref).Attempts; len(attempts) != 1 {
		t.Errorf("the job had %d attempts, want only that of the new agent", len(attempts))
	}
}
