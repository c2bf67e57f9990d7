package worldtest

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"consort/shared/setting"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// TestFirstAgentGetsNoNewCodes: the examples have format 2, which the agent of the first release cannot read. Nor does
// it know checkpoints. It still runs ordinary jobs, also if their leases have the proofs of empty logs.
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
	author := s.userIn(t)
	author.client = s.operator(t)
	author.publishFrom(os.DirFS("testdata/checkpoints"), "count")
	ref, inParts := u.run("probe"), u.run("count", "parts", "1")
	for _, job := range []userapi.Ref{ref, inParts} {
		eventually(t, "the job names the site that needs a newer agent", func() error {
			if reason := u.job(job).Reason; !strings.Contains(reason, "observatory: it needs a newer consort-agent") {
				return fmt.Errorf("the reason is %q", reason)
			}
			return nil
		})
	}
	for range 2 { // the first job leaves an empty log in the store
		ordinary := u.run("hungry", setting.MoreMemoryField, "true")
		u.wait(ordinary, uws.Completed)
		if log := u.readLogUntil(ordinary, "stdout", ""); log != "" {
			t.Errorf("the log of the old agent's job is %q, want an empty one", log)
		}
	}

	s.agent.stop()
	s.programs = today
	s.startAgent(t, "")
	u.wait(ref, uws.Completed)
	u.wait(inParts, uws.Completed)
	if attempts := u.job(ref).Attempts; len(attempts) != 1 {
		t.Errorf("the job had %d attempts, want only that of the new agent", len(attempts))
	}
}
