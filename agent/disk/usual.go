package disk

import (
	"time"

	"consort/shared/room"
)

// This file protects the jobs that have the default scratch space. They reserve nothing, because most of them write
// almost nothing, and a site with many slots would stand idle. But the others must leave their space free.

// checkUsualJobs returns nil if an attempt that has asked at a time leaves their space free with so many more bytes.
func (h *Hold) checkUsualJobs(more int64, asked time.Time) *room.Shortage {
	d := h.disk
	check := func() *room.Shortage {
		available := d.Available()
		kept := h.forUsualJobs(more, available, asked)
		if kept == 0 || more <= available-kept {
			return nil
		}
		return &room.Shortage{Needed: more, Spare: max(0, available-kept), Reserved: kept}
	}
	if _, capacity := d.measure(); more > capacity || check() == nil { // the claim says that it never fits
		return nil
	}
	d.countFiles()
	return check()
}

// forUsualJobs returns how many bytes an attempt must leave: the scratch space of the others that reserve none, up to
// half of the room that the attempts share. An attempt that needs more than the other half leaves nothing for those that
// came after it, or it would never start.
func (h *Hold) forUsualJobs(more, available int64, asked time.Time) int64 {
	d := h.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	half := max(0, available+d.freedBy(time.Now())) / 2

	var bytes int64
	for other := range d.holds {
		isUsual := other != h && other.state == granted && other.scratch == 0
		if isUsual && (more <= half || !other.since.After(asked)) {
			bytes += d.UsualScratch
		}
	}
	return min(bytes, half)
}
