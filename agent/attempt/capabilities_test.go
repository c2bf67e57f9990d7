package attempt

import (
	"errors"
	"testing"

	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestLimitOfPartitionAllowsRetry: a coordinator of the first release leases jobs that exceed such a limit.
func TestLimitOfPartitionAllowsRetry(t *testing.T) {
	has := siteapi.Capabilities{Nodes: 4, Limits: siteapi.JobLimits{Nodes: 1}}
	for nodes, want := range map[int]definition.Class{2: definition.ClassSiteTransient, 5: definition.ClassSiteConfig} {
		a := newAttempt(t)
		a.Capabilities = func(batch.Placement) siteapi.Capabilities { return has }
		a.Lease.Resources = siteapi.Resources{Nodes: nodes}
		var failure *job.Failure
		if err := a.checkCapabilities(&definition.Definition{}, &job.Permission{}); !errors.As(err, &failure) ||
			failure.Class != want {
			t.Errorf("%d nodes: got %+v, want the class %s", nodes, failure, want)
		}
	}
}
