package provenance

import (
	"context"

	"consort/shared/meter"
)

// The memory that a graph needs, as measured.
const (
	jobMemory      = 64 << 10 // bytes for a job
	textFactor     = 4        // for each byte of the job in the state
	fileMemory     = 3 << 10  // for each file of a collection
	usualPath      = 100      // bytes of a path that fileMemory includes
	internalFactor = 40       // for each byte of the provenance that the code wrote
)

// maxReserved is the most that a graph counts as. The estimate of the largest ones is above the limit of a request, but
// released jobs must keep their documents. With this much, a request is the only large one, and can still draw.
const maxReserved = 160 << 20

// maxGathered is how many gathered results the jobs of one graph can have together.
const maxGathered = 100_000

// reserve waits until there is memory for a graph, from its making until it is written.
func reserve(ctx context.Context, size int64, all ...*storedJob) (release func(), err error) {
	gathered := int64(0)
	for _, j := range all {
		if gathered += j.gathered(); gathered > maxGathered {
			return nil, meter.Limitf("the jobs have gathered more than %d results, which is the limit of one document; "+
				"request fewer jobs", maxGathered)
		}
	}
	hold := meter.NewHold(ctx)
	return hold.Release, hold.Add(int(min(size, maxReserved)))
}
