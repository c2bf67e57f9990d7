package attempt

import (
	"errors"

	"golang.org/x/sys/unix"

	"consort/agent/attempt/job"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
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
	return job.DiskNeed{Inputs: a.placing, Scratch: r.ScratchBytes * int64(max(1, r.Nodes))}
}

// makeRoomForInput adds to the size of the inputs that the attempt is placing, and makes room for those of all attempts.
func (a *Attempt) makeRoomForInput(bytes int64) {
	a.mu.Lock()
	a.placing += bytes
	a.mu.Unlock()

	need := a.rt.DiskNeed().Inputs
	if a.rt.Cache.SharesDisk(a.rt.WorkFolder) {
		need *= 2 // the cached file, and the job's copy
	}
	a.rt.Cache.MakeRoom(need)
}

// claimInputs keeps the files that are known beforehand in the cache, and returns their size.
func (a *Attempt) claimInputs(bundle *definition.Bundle) (size int64) {
	for _, in := range a.Lease.Inputs {
		a.rt.Cache.Claim(&a.claim, in.SHA256)
		size += in.Size
	}
	folder, _ := a.folderOf(bundle) // other codes have none, and placeScript reports a malformed one
	for _, f := range folder {
		a.rt.Cache.Claim(&a.claim, f.SHA256)
		size += f.Size
	}
	return size
}

// makeRoomForRun makes room for the scratch space of all jobs. It is called when this job needs nothing more from the cache.
func (a *Attempt) makeRoomForRun() {
	a.claim.Prepared()
	a.rt.Cache.ClearIfShort()
	a.makeRoomIn(a.rt.WorkFolder, a.rt.DiskNeed().Scratch)
}

// makeRoomIn makes room for so many bytes in a directory.
func (a *Attempt) makeRoomIn(dir string, bytes int64) {
	if a.rt.Cache.SharesDisk(dir) {
		a.rt.Cache.MakeRoom(bytes)
	}
}

// roomInCache returns how much of a folder may enter the cache.
func (a *Attempt) roomInCache(in *input, list filelist.List) *staging.Room {
	if a.hasLackedRoom() {
		return &staging.Room{}
	}
	if !a.rt.Cache.SharesDisk(a.rt.WorkFolder) {
		return a.rt.Cache.RoomForFolder(0, 0)
	}
	var size int64
	for _, e := range list { // only the list of a script has sizes
		size += e.Size
	}
	return a.rt.Cache.RoomForFolder(max(size, in.Size), int64(len(list)))
}

// clearCacheAfter empties the cache if a write of the agent has failed for lack of space, and the cache can be the cause.
func (a *Attempt) clearCacheAfter(err error) {
	if job.IsDiskFull(err) && (a.rt.Cache.IsOwnError(err) || a.rt.Cache.SharesDisk(a.rt.WorkFolder)) {
		a.rt.Cache.Clear(errors.Is(err, unix.EDQUOT))
	}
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
