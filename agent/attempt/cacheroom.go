package attempt

import (
	"time"

	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
)

// This file tells the input cache how much disk space the jobs need.

// DiskNeed is how many bytes attempts may still write to the work folder.
type DiskNeed struct {
	Inputs  int64 // while they are placed
	Scratch int64 // until the code has ended
}

// SumDiskNeed returns what some attempts need together. The default scratch space counts only once: most codes that do not
// name their need use almost none, and a site with many slots could otherwise cache nothing.
func SumDiskNeed(attempts []*Attempt) (sum DiskNeed) {
	var byDefault int64
	for _, a := range attempts {
		need := a.diskNeed()
		sum.Inputs += need.Inputs
		if a.lease.Resources.ScratchBytes == definition.DefaultSize {
			byDefault = max(byDefault, need.Scratch)
		} else {
			sum.Scratch += need.Scratch
		}
	}
	sum.Scratch += byDefault
	return sum
}

func (a *Attempt) diskNeed() DiskNeed {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.queue.ended.IsZero() || isReported(a.entry.Stage) {
		return DiskNeed{}
	}
	r := a.lease.Resources
	return DiskNeed{Inputs: a.placing, Scratch: r.ScratchBytes * int64(max(1, r.Nodes))}
}

func (a *Attempt) setPlacing(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.placing = bytes
}

// makeRoomForInputs makes room for the inputs of all jobs that are being prepared. Call done when this job has its own.
func (a *Attempt) makeRoomForInputs(bundle *definition.Bundle) (done func()) {
	began := time.Now()
	size := a.folderBytes(bundle)
	for _, in := range a.lease.Inputs {
		a.rt.Cache.Find(in.SHA256) // so that it stays
		size += in.Size
	}
	a.setPlacing(size)

	need := a.rt.DiskNeed().Inputs
	if a.rt.Cache.SharesDisk(a.rt.Dir) {
		need *= 2 // the cached file, and the job's copy
	}
	a.rt.Cache.MakeRoom(need, began)
	return func() { a.setPlacing(0) }
}

// makeRoomForRun makes room for the scratch space of all jobs. It is called when this job needs nothing more from the cache.
func (a *Attempt) makeRoomForRun() {
	a.rt.Cache.ClearIfShort()
	a.makeRoomIn(a.rt.Dir, a.rt.DiskNeed().Scratch)
}

// makeRoomIn makes room for so many bytes in a directory.
func (a *Attempt) makeRoomIn(dir string, bytes int64) {
	if a.rt.Cache.SharesDisk(dir) {
		a.rt.Cache.MakeRoom(bytes, time.Now())
	}
}

// roomInCache returns how much of a folder may enter the cache.
func (a *Attempt) roomInCache(in *input, list filelist.List) *staging.Room {
	if !a.rt.Cache.SharesDisk(a.rt.Dir) {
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
	if isDiskFull(err) && (a.rt.Cache.IsOwnError(err) || a.rt.Cache.SharesDisk(a.rt.Dir)) {
		a.rt.Cache.Clear()
	}
}

var saysDiskFull = lazyregexp.New(`(?i)no space left on device|disk quota exceeded`)

// clearCacheAfterRun makes room for a repetition if the code has met a full disk or quota.
func (a *Attempt) clearCacheAfterRun(failure error) {
	if failure == nil || !a.rt.Cache.SharesDisk(a.rt.Dir) {
		return
	}
	log := a.dir.readEnd(a.dir.errorLog(), 0, maxSearched)
	wasFull := saysDiskFull.MatchString(failure.Error()) || saysDiskFull.Match(log)
	if wasFull || isDiskFull(a.dir.write(a.dir.ownFile("room"), make([]byte, 64<<10))) {
		a.rt.Cache.Clear()
		a.notef("a disk or quota was full, so the site has emptied its input cache; there may be enough space for " +
			"the job now")
	}
}
