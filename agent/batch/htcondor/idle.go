package htcondor

import (
	"context"

	"consort/agent/batch"
	"consort/shared/siteapi"
)

// freeSlot is a slot that nobody has claimed. A partitionable slot lists what its dynamic slots have left.
type freeSlot struct {
	Machine    string
	CPUs, GPUs float64
	Memory     float64 // MiB
}

func (s freeSlot) isComplete() bool { return s.Machine != "" }

// Idle implements batch.IdleReader.
func (s *System) Idle(ctx context.Context) (batch.Idle, error) {
	slots, err := listSlots[freeSlot](ctx, s, `State == "Unclaimed" && Memory > 0 && Start =!= false`)
	if err != nil {
		return nil, err
	}

	var parts []siteapi.NodeKind
	for _, free := range slots {
		parts = append(parts, siteapi.NodeKind{
			Count: 1, Cores: int(free.CPUs), GPUs: int(free.GPUs), MemoryBytes: int64(free.Memory) << 20,
		})
	}
	return batch.Idle{poolName: parts}, nil
}
