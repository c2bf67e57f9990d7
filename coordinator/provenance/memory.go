package provenance

import (
	"context"

	"consort/shared/meter"
)

// The memory that a graph needs, as measured.
const (
	jobMemory      = 64 << 10 // bytes for a job
	textFactor     = 4        // for each byte of the job in the state
	fileMemory     = 1 << 10  // for each file of a collection, and each gathered result
	usualPath      = 100      // bytes of a path that fileMemory includes
	internalFactor = 40       // for each byte of the provenance that the code wrote
)

// maxGathered is how many gathered results the jobs of one graph can have together.
const maxGathered = 100_000

// reserve waits until there is memory for a graph, from its making until it is written. Released jobs must keep
// their documents, so a graph whose estimate is above the limit of a request gets all that the request has left.
func reserve(ctx context.Context, size int64, all ...*storedJob) (release func(), err error) {
	gathered := int64(0)
	for _, j := range all {
		if gathered += j.gathered(); gathered > maxGathered {
			return nil, meter.Limitf("the jobs have gathered more than %d results, which is the limit of one document; "+
				"request fewer jobs", maxGathered)
		}
	}
	hold := meter.NewHold(ctx)
	return hold.Release, hold.AddAtMost(int(size))
}

// longPaths counts what the paths of a job's results need beyond fileMemory, until the end of the request.
type longPaths struct {
	hold  *meter.Hold
	total int // bytes for all files so far
}

func (l *longPaths) add(path string) error {
	more := textFactor * max(0, len(path)-usualPath)
	if l.total += fileMemory + more; l.total > meter.MaxMemory {
		return meter.Limitf("the paths of the job's results need more than %d MiB of memory, which is the limit",
			meter.MaxMemory>>20)
	}
	return l.hold.AddAtMost(more)
}
