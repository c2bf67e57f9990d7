package shape

import (
	"testing"

	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestKindsOfNodes: the largest values of different nodes do not make a node that a job fits.
func TestKindsOfNodes(t *testing.T) {
	poll := site(siteapi.AcceptRule{})
	poll.Total = siteapi.Capacity{Slots: 10}
	poll.Capabilities = siteapi.Capabilities{
		Nodes: 13, GPUs: 8, NodeCores: 128, NodeGPUs: 4, NodeMemoryBytes: 1024 * gib,
		Kinds: []siteapi.NodeKind{
			{Count: 10, Cores: 128, MemoryBytes: 256 * gib},
			{Count: 1, Cores: 32, MemoryBytes: 1024 * gib},
			{Count: 2, Cores: 16, GPUs: 4, MemoryBytes: 128 * gib},
		},
	}
	for job, want := range map[siteapi.Resources]string{
		{Cores: 128, MemoryBytes: 256 * gib}: "",
		{Cores: 32, MemoryBytes: 1024 * gib}: "",
		{Nodes: 11, Cores: 32}:               "",
		{Nodes: 2, GPUs: 4, Cores: 16}:       "",
		{Cores: 33, MemoryBytes: 512 * gib}:  "memory 512 GiB is over its limit of 256 GiB on one node with enough cores",
		{Cores: 17, GPUs: 1}:                 "17 cores are over its limit of 16 on one node with enough GPUs",
		{Nodes: 2, MemoryBytes: 512 * gib}:   "2 nodes are over its limit of 1 of this size",
		{Nodes: 3, GPUs: 1}:                  "3 nodes are over its limit of 2 of this size",
		{GPUs: 1, MemoryBytes: 129 * gib}: "memory 129 GiB is over its limit of 128 GiB on one node " +
			"with enough GPUs and cores",
	} {
		if got := textOf(needsOf(job, 60).Refusal(&Site{Poll: poll})); got != want {
			t.Errorf("%+v: got %q, want %q", job, got, want)
		}
	}
}

func TestLimitsOfPartition(t *testing.T) {
	job := siteapi.Resources{Nodes: 2, Cores: 4, GPUs: 1, MemoryBytes: 8 * gib}
	for limits, want := range map[siteapi.JobLimits]string{
		{MinNodes: 2, Nodes: 2, Cores: 8, GPUs: 2, MemoryBytes: 16 * gib}: "",

		{Nodes: 1}:              "2 nodes are over its limit of 1",
		{MinNodes: 3}:           "2 nodes are below its minimum of 3",
		{Cores: 7}:              "8 cores are over its limit of 7",
		{GPUs: 1}:               "2 GPUs are over its limit of 1",
		{MemoryBytes: 15 * gib}: "memory 16 GiB is over its limit of 15 GiB",
		{CoreMemoryBytes: gib}:  "",
	} {
		poll := site(siteapi.AcceptRule{})
		poll.Capabilities.Limits = limits
		reason := needsOf(job, 60).Refusal(&Site{Poll: poll})
		if got := textOf(reason); got != want {
			t.Errorf("%+v: got %q, want %q", limits, got, want)
		}
		if limits.MinNodes == 3 {
			if change, ok := ChangeFor(reason, job, &definition.Limits{}); ok {
				t.Errorf("the user reads %q, want no advice to ask for less", change.Text(job))
			}
		}
	}
}

// TestMemoryComesWithCores: three tasks can have only six of eight cores, and so only their memory.
func TestMemoryComesWithCores(t *testing.T) {
	poll := site(siteapi.AcceptRule{})
	poll.Capabilities.Limits.CoreMemoryBytes = 2 * gib
	for tasks, want := range map[int]string{
		2: "", 3: "memory 15 GiB is over its limit of 12 GiB on one node for this number of tasks",
	} {
		job := needsOf(siteapi.Resources{Tasks: tasks, MemoryBytes: 15 * gib}, 60)
		if got := textOf(job.Refusal(&Site{Poll: poll})); got != want {
			t.Errorf("%d tasks: got %q, want %q", tasks, got, want)
		}
	}
}
