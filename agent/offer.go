package agent

import (
	"cmp"
	"context"
	"slices"
	"time"

	"consort/agent/batch"
	"consort/agent/slots"
	"consort/agent/status"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// capabilities returns what one attempt may use in a part of the batch system.
func (a *Agent) capabilities(p batch.Placement) siteapi.Capabilities {
	part := a.batch.Capacity().Partition(p.Partition)
	c := siteapi.Capabilities{
		Nodes: max(1, part.Nodes), GPUs: part.GPUs, MaxSeconds: int64(part.LongestWall.Seconds()),
		NodeCores: part.NodeCores, NodeGPUs: part.NodeGPUs, NodeMemoryBytes: part.NodeMemory,
		Limits:       part.Limits,
		ScratchBytes: siteapi.RoundDisk(freeSpace(a.workSpace())),
		Features:     append(siteapi.FeatureLevels(definition.KnownLevel), siteapi.FeatureUnpack),
	}
	if len(part.Kinds) > 1 && len(part.Kinds) <= siteapi.MaxKinds { // one kind is like the largest node
		c.Kinds = part.Kinds
	}
	if batchSystems[a.cfg.Batch.System].oneNode {
		c.Nodes, c.GPUs = 1, part.NodeGPUs
	}
	if a.rt.CutsNetwork {
		c.Features = append(c.Features, siteapi.FeatureIsolation)
	}
	if len(a.rt.Wrapper.MPI) > 0 {
		c.Features = append(c.Features, siteapi.FeatureMPI)
	}
	return c
}

// totalCapacity returns how much of the batch system Consort may use. What the configuration leaves open is all that
// the largest partition has. For GPUs, that is the partition with the most of them.
func (a *Agent) totalCapacity() siteapi.Capacity {
	var largest batch.Partition
	gpus := 0
	for _, p := range a.batch.Capacity().Partitions {
		if p.Cores > largest.Cores {
			largest = p
		}
		gpus = max(gpus, p.GPUs)
	}

	b := a.cfg.Batch
	total := siteapi.Capacity{
		Cores: cmp.Or(b.Cores, largest.Cores), GPUs: cmp.Or(b.GPUs, gpus),
		MemoryBytes: cmp.Or(b.MemoryBytes, largest.MemoryBytes),
	}
	total.Slots = cmp.Or(b.Slots, total.Cores)
	return total
}

// offer is what the next poll says about the jobs that the site accepts: the rules of the policy, with the state of the
// part of the batch system that each selects. If the administrator has drained the site, it accepts none.
func (a *Agent) offer() policySummary {
	s := a.policy.summary()
	s.exposure, s.suspects = a.knownExposure(s.sandboxes), a.suspectedNodes()
	s.disk = a.rt.Disk.Offer(inBytes(a.workSpace()))
	s.environments = a.rt.Environments.Known()
	if drained, reason := status.Drained(a.cfg.State); drained {
		s.drain, s.problem = true, siteapi.ProblemDrained
		if reason != "" {
			s.problem += ": " + reason
		}
	}
	if problem := a.workProblem(); problem != "" && !s.drain {
		s.drain, s.problem = true, problem
	}
	if !s.drain && a.isDiskFull() {
		s.drain, s.problem = true, siteapi.ProblemDiskFull
	}
	if s.drain {
		return s
	}

	s.accepts = slices.Clone(s.accepts)
	blocked := 0
	for i, p := range s.placements {
		if s.accepts[i].Problem = a.policy.problem(s.accepts[i].Definition, p, s.sandboxes[i]); s.accepts[i].Problem != "" {
			blocked++
		}
	}
	if problem := a.batch.Problem(batch.Placement{}); len(s.accepts) == 0 && problem != "" {
		s.drain, s.problem = true, problem
	} else if blocked > 0 && blocked == len(s.accepts) {
		s.drain, s.problem = true, s.accepts[0].Problem
	}
	return s
}

// slotCheckInterval is the time between two checks for changes that no attempt announces: the batch system has grown,
// or a job has turned out to be long.
const slotCheckInterval = time.Second

// newSlots returns the site's table of slots, whose free room goes to the polls.
func (a *Agent) newSlots() *slots.Table {
	return &slots.Table{Total: a.totalCapacity, ShortJobs: a.batch.ShortJobs, Updated: a.reofferSlots}
}

// watchSlots updates slots and offer from time to time, until ctx ends.
func (a *Agent) watchSlots(ctx context.Context) {
	for a.rest.Sleep(ctx, slotCheckInterval, longRestingGap) == nil {
		a.rt.Slots.Update()
		a.reduceOffer()
	}
}

// reduceOffer ends the held poll if it offers more slots than are free now.
func (a *Agent) reduceOffer() {
	free := a.rt.Slots.Free()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.heldPoll != nil && a.heldPoll.offered.Slots > free.Slots {
		a.heldPoll.endTimer.Reset(0)
	}
}
