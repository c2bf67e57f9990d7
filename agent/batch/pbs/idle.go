package pbs

import (
	"cmp"
	"context"
	"slices"

	"consort/agent/batch"
	"consort/agent/batch/outlook"
	"consort/shared/siteapi"
)

// Idle implements batch.IdleReader.
func (s *System) Idle(ctx context.Context) (batch.Idle, error) {
	queues := s.queues.Load()
	if queues == nil {
		return nil, nil
	}
	out, err := s.runner.Query(ctx, "pbsnodes", "-av")
	if err != nil {
		return nil, err
	}

	vnodes := parseAttributes(out)
	if !slices.ContainsFunc(vnodes, func(v attributes) bool { return v["resources_assigned.ncpus"] != "" }) {
		return nil, nil // the state "free" alone says only that a vnode is not full
	}

	idle := batch.Idle{}
	for _, queue := range *queues {
		idle[queue[title]] = freeParts(nodesOf(queue, vnodes))
	}
	return idle, nil
}

// freeParts returns what is not assigned on each host. Only vnodes in the state "free" take further jobs.
func freeParts(vnodes []attributes) (parts []siteapi.NodeKind) {
	var open []attributes
	assigned := map[string]siteapi.NodeKind{}
	for _, v := range vnodes {
		if v["state"] != "free" {
			continue
		}
		open = append(open, v)

		name := cmp.Or(v["resources_available.host"], v[title])
		used := assigned[name]
		used.Cores += parseCount(v["resources_assigned.ncpus"])
		used.GPUs += parseCount(v["resources_assigned.ngpus"])
		used.MemoryBytes += parseSize(v["resources_assigned.mem"])
		assigned[name] = used
	}

	for name, has := range hostsOf(open) {
		parts = append(parts, outlook.Rest(has, assigned[name]))
	}
	return parts
}
