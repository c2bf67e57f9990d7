package attempt

import (
	"consort/agent/staging"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
)

// This file keeps the input cache from taking the disk space that jobs need.

// roomInCache returns how much of a folder may enter the cache.
func (a *Attempt) roomInCache(in *input, list filelist.List) *staging.Room {
	if !a.rt.Cache.SharesDisk(a.rt.Dir) {
		return a.rt.Cache.RoomForFolder(0)
	}
	var size int64
	for _, e := range list { // only the list of a script has sizes
		size += e.Size
	}
	return a.rt.Cache.RoomForFolder(max(size, in.Size, a.lease.Resources.ScratchBytes))
}

// shrinkCache is for a full disk or quota in the work folder.
func (a *Attempt) shrinkCache() {
	if a.rt.Cache.SharesDisk(a.rt.Dir) {
		a.rt.Cache.GiveWay()
	}
}

var saysDiskFull = lazyregexp.New(`(?i)no space left on device|disk quota exceeded`)

// shrinkCacheAfter makes room for a repetition if the code has met a full disk. The free space does not show a quota.
func (a *Attempt) shrinkCacheAfter(failure error) {
	if failure == nil || !a.rt.Cache.SharesDisk(a.rt.Dir) {
		return
	}
	log := a.dir.readEnd(a.dir.errorLog(), 0, maxSearched)
	wasFull := saysDiskFull.MatchString(failure.Error()) || saysDiskFull.Match(log)
	if wasFull || isDiskFull(a.dir.write(a.dir.ownFile("room"), make([]byte, 64<<10))) {
		a.rt.Cache.GiveWay()
		a.notef("a disk or quota was full, so the site deleted the small files in its cache; there may be enough " +
			"space for the job now")
	}
}
