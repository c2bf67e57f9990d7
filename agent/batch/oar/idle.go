package oar

import (
	"context"

	"consort/agent/batch"
	"consort/shared/siteapi"
)

// Idle implements batch.IdleReader. A job gets its memory by cores; see partition.
func (s *System) Idle(ctx context.Context) (batch.Idle, error) {
	list, err := s.resources(ctx)
	if err != nil {
		return nil, err
	}

	freeCores := map[string]int{}
	for _, r := range list {
		if r.isOperating() && r.Jobs == nil {
			freeCores[r.Node]++
		}
	}

	p := partition(list)
	var parts []siteapi.NodeKind
	for _, cores := range freeCores {
		memory := p.MemoryBytes / int64(p.Cores) * int64(cores)
		parts = append(parts, siteapi.NodeKind{Count: 1, Cores: cores, MemoryBytes: memory})
	}
	return batch.Idle{p.Name: parts}, nil
}
