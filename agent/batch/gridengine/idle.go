package gridengine

import (
	"context"
	"maps"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/shared/siteapi"
)

// Idle implements batch.IdleReader.
func (s *System) Idle(ctx context.Context) (batch.Idle, error) {
	out, err := s.listQueues(ctx)
	if err != nil {
		return nil, err
	}
	return parseIdle(out)
}

// parseIdle assumes that the queues of a node share its cores, as partition does.
func parseIdle(out string) (batch.Idle, error) {
	l, err := parseListing(out)
	if err != nil {
		return nil, err
	}

	usedSlots := map[string]int{}
	for _, in := range l.Instances {
		_, node, _ := strings.Cut(in.Name, "@")
		usedSlots[node] += in.Used + in.Reserved
	}

	idle := batch.Idle{}
	best := map[string]siteapi.NodeKind{} // of each node, in any queue
	for _, in := range l.Instances {
		queue, node, _ := strings.Cut(in.Name, "@")
		free := in.freePart(usedSlots[node])
		idle[queue] = append(idle[queue], free)
		if free.Cores > best[node].Cores {
			best[node] = free
		}
	}
	idle["*"] = slices.Collect(maps.Values(best))
	return idle, nil
}

// freePart returns what a new job can get. An instance with any state starts no job, even if it is only overloaded.
func (in instance) freePart(usedSlots int) siteapi.NodeKind {
	if in.State != "" || !strings.Contains(in.Type, "B") || usedSlots >= in.Slots {
		return siteapi.NodeKind{}
	}

	free := siteapi.NodeKind{Count: 1, Cores: in.Slots - usedSlots}
	for _, r := range in.Resources {
		isConsumable := strings.HasSuffix(r.Type, "c")
		if !isConsumable || !slices.Contains(memoryNames, r.Name) {
			continue
		}
		left := int64(parseAmount(r.Value))
		if left <= 0 {
			return siteapi.NodeKind{}
		}
		free.MemoryBytes = siteapi.Lower(free.MemoryBytes, left)
	}
	return free
}
