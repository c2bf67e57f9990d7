package outlook

import (
	"slices"
	"time"

	"consort/shared/siteapi"
)

// settleTime is the wait from which the coordinators must know that a job waits. Most jobs at a free site start sooner.
const settleTime = 2 * time.Second

// IsNews reports whether the coordinators, who have the report sent, would decide or show something else with r. The
// mere passing of time is no news, and neither are the small changes of a large cluster.
func (r *Report) IsNews(sent *Report) bool {
	switch {
	case r.IsIdleUnknown != sent.IsIdleUnknown, r.IsResting != sent.IsResting, !slices.Equal(r.Blocked, sent.Blocked):
		return true
	case differsMuch(r.Idle, sent.Idle), differsMuch(r.Turnover, sent.Turnover):
		return true
	case r.Waiting == 0 && sent.Waiting > 0, r.StartCount > 0 && sent.StartCount == 0:
		return true
	}

	return slices.ContainsFunc(r.settled, func(id siteapi.AttemptRef) bool {
		wasNext, wasWaiting := sent.Next[id]
		return !wasWaiting || wasNext && !r.Next[id]
	})
}

// differsMuch reports whether one room has at least twice as much of something as the other.
func differsMuch(a, b room) bool {
	these, those := a.measures(), b.measures()
	for i := range these {
		less, more := min(these[i], those[i]), max(these[i], those[i])
		if more > less && more >= 2*less {
			return true
		}
	}
	return false
}

func (r room) measures() [4]int64 {
	var gpus, memory, widest int64
	for _, k := range r {
		gpus += int64(k.Count * k.GPUs)
		memory += int64(k.Count) * k.MemoryBytes
		widest = max(widest, int64(k.Cores))
	}
	return [4]int64{int64(r.cores()), gpus, memory, widest}
}
