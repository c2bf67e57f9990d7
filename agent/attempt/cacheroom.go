package attempt

import (
	"errors"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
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
	return job.DiskNeed{Inputs: a.inputs.Placing(), Scratch: r.ScratchBytes * int64(max(1, r.Nodes))}
}

var (
	saysDiskFull  = lazyregexp.New(`(?i)no space left on device`)
	saysQuotaFull = lazyregexp.New(`(?i)disk quota exceeded`)
)

// clearCacheAfterRun makes room for a repetition if the code has met a full disk or quota. The words about a full disk
// are not enough, because they can mean another one, such as /tmp of the compute node.
func (a *Attempt) clearCacheAfterRun(failure error) {
	if failure == nil || !a.rt.Cache.SharesDisk(a.rt.WorkFolder) {
		return
	}
	said := append(a.Dir.EndOfErrors(), failure.Error()...)
	writeErr := a.Dir.Write(a.Dir.OwnFile("room"), make([]byte, 64<<10))
	isQuota := saysQuotaFull.Match(said) || errors.Is(writeErr, unix.EDQUOT)
	isFull := isQuota || job.IsDiskFull(writeErr) || saysDiskFull.Match(said) && a.rt.Cache.IsTight()
	if isFull && a.rt.Cache.Clear(isQuota) {
		a.Notes.Add("a disk or quota was full, so the site has emptied its input cache; there may be enough space for " +
			"the job now")
	}
}
