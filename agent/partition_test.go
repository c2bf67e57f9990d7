package agent

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/attempt"
	"consort/agent/attempt/job"
	"consort/agent/batch"
	"consort/agent/disk"
	"consort/agent/environment"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

type twoPartitions struct{ batch.System }

func (twoPartitions) Capacity(context.Context) (batch.Capacity, error) {
	return batch.Capacity{Partitions: []batch.Partition{
		{Name: "small", Nodes: 4, Cores: 16, MemoryBytes: 16 << 30, NodeCores: 4, NodeMemory: 4 << 30, GPUs: 8},
		{Name: "large", Nodes: 4, Cores: 256, MemoryBytes: 4 << 40, NodeCores: 64, NodeMemory: 1 << 40},
	}}, nil
}

// TestPartitionRules: a rule with a partition does not end the held poll, and a job gets the partition that it fits.
func TestPartitionRules(t *testing.T) {
	dir, logger := t.TempDir(), slog.New(slog.DiscardHandler)
	path := filepath.Join(dir, "policy.toml")
	const rule = "[[allow]]\ndefinition = 'code'\nversion = ['*']\npartition = "
	if err := os.WriteFile(path, []byte("format = 1\n"+rule+"'small'\n"+rule+"'large'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	tracker := batch.NewTracker(batch.TrackerConfig{System: twoPartitions{}})
	go tracker.Run(t.Context())
	testenv.WaitFor(t, "the partitions", func() bool { return len(tracker.Capacity().Partitions) > 0 })
	a := &Agent{
		cfg: Config{State: dir, Work: dir}, logger: logger, batch: tracker,
		rt:     &attempt.Runtime{Services: job.Services{Disk: disk.Unlimited(), WorkFolder: dir, Cache: new(staging.Cache), Environments: new(environment.Store)}},
		policy: openPolicy(path, dir, func(batch.Placement) error { return nil }, logger),
	}
	a.rt.Slots = a.newSlots()
	a.policy.capabilities, a.policy.batchProblem = a.capabilities, tracker.Problem

	want := siteapi.Capacity{Slots: 256, Cores: 256, GPUs: 8, MemoryBytes: 4 << 40}
	if got := a.totalCapacity(); got != want {
		t.Errorf("the site offers %+v, want %+v", got, want)
	}
	offered := a.offer()
	if len(offered.accepts) != 2 {
		t.Fatalf("%+v", offered)
	}
	a.pollRequest(offered)
	if !offered.equal(a.offer()) {
		t.Error("the offer seems to have changed, so the held poll ends every two seconds")
	}

	files := map[string][]byte{}
	for name, text := range agenttest.Code(agenttest.Hello) {
		files[name] = []byte(text)
	}
	b, err := definition.FromFiles(files)
	if err != nil {
		t.Fatal(err)
	}
	lease := &siteapi.Lease{Job: "j1", Epoch: 1, RunLimitSeconds: 60, Resources: siteapi.Resources{MemoryBytes: 100 << 30}}
	lease.Definition.Digest = b.Digest
	if p, err := a.policy.allowLease(b.Definition, lease); err != nil || p.Placement.Partition != "large" {
		t.Errorf("a job of 100 GiB goes to %q, %v", p.Placement.Partition, err)
	}
}
