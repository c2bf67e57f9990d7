package attempt

import (
	"consort/agent/attempt/job"
	"consort/shared/definition"
)

// This file tells the input cache how much disk space the jobs need.

// SumDiskNeed returns what some attempts need together. The default scratch space counts only once: most codes that do not
// name their need use almost none, and a site with many slots could otherwise cache nothing.
func SumDiskNeed(attempts []*Attempt) (sum job.DiskNeed) {
	var byDefault int64
	for _, a := range attempts {
		need := a.diskNeed()
		sum.Inputs += need.Inputs
		if a.Lease.Resources.ScratchBytes == definition.DefaultSize {
			byDefault = max(byDefault, need.Scratch)
		} else {
			sum.Scratch += need.Scratch
		}
	}
	sum.Scratch += byDefault
	return sum
}

func (a *Attempt) diskNeed() job.DiskNeed {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.queue.ended.IsZero() || isReported(a.entry.Stage) {
		return job.DiskNeed{}
	}
	r := a.Lease.Resources
	return job.DiskNeed{Inputs: a.steps.Inputs.Placing(), Scratch: r.ScratchBytes * int64(max(1, r.Nodes))}
}
