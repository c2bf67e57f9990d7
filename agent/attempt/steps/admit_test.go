package steps

import (
	"errors"
	"testing"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/job/jobtest"
	"consort/agent/batch"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestLimitOfPartitionAllowsRetry: a coordinator of the first release leases jobs that exceed such a limit.
func TestLimitOfPartitionAllowsRetry(t *testing.T) {
	has := siteapi.Capabilities{Nodes: 4, Limits: siteapi.JobLimits{Nodes: 1}}
	for nodes, want := range map[int]definition.Class{2: definition.ClassSiteTransient, 5: definition.ClassSiteConfig} {
		a := New(jobtest.New(t), nil, nil)
		a.Capabilities = func(batch.Placement) siteapi.Capabilities { return has }
		a.Lease.Resources = siteapi.Resources{Nodes: nodes}
		var failure *job.Failure
		if err := a.checkCapabilities(&definition.Definition{}, &job.Permission{}); !errors.As(err, &failure) ||
			failure.Class != want {
			t.Errorf("%d nodes: got %+v, want the class %s", nodes, failure, want)
		}
	}
}

// TestDefinitionLimits: a lease cannot request more than the definition allows.
func TestDefinitionLimits(t *testing.T) {
	d := &definition.Definition{
		Duration: definition.DurationRange{Max: config.Duration(time.Minute)},
		Limits: definition.Limits{
			Nodes: definition.Range[int]{Max: 2}, Tasks: definition.Range[int]{Max: 1}, Cores: definition.Range[int]{Max: 4},
			Memory: definition.Range[config.Size]{Max: config.GiB},
		},
	}
	for what, c := range map[string]struct {
		change  func(*siteapi.Lease)
		allowed bool
	}{
		"nothing special": {func(*siteapi.Lease) {}, true},
		"the most": {func(l *siteapi.Lease) {
			l.Resources = siteapi.Resources{Nodes: 2, Tasks: 2, Cores: 4, MemoryBytes: 1 << 30}
		}, true},
		"nodes":         {func(l *siteapi.Lease) { l.Resources.Nodes = 3 }, false},
		"tasks":         {func(l *siteapi.Lease) { l.Resources.Tasks = 2 }, false},
		"cores":         {func(l *siteapi.Lease) { l.Resources.Cores = 5 }, false},
		"GPUs":          {func(l *siteapi.Lease) { l.Resources.GPUs = 1 }, false},
		"memory":        {func(l *siteapi.Lease) { l.Resources.MemoryBytes = 1<<30 + 1 }, false},
		"scratch":       {func(l *siteapi.Lease) { l.Resources.ScratchBytes = 1 }, false},
		"a longer time": {func(l *siteapi.Lease) { l.RunLimitSeconds = 61 }, false},
		"no run limit":  {func(l *siteapi.Lease) { l.RunLimitSeconds = 0 }, false},
	} {
		a := New(jobtest.New(t), nil, nil)
		c.change(&a.Lease)
		var failure *job.Failure
		if err := a.checkDefinitionLimits(d); errors.As(err, &failure) == c.allowed {
			t.Errorf("%s: %v", what, err)
		}
	}
}
