package disk

import (
	"time"

	"consort/shared/room"
)

// isFull tolerates the few blocks that a wrapper frees for its report, and those that a large write has not got.
func isFull(now room.Disk) bool { return now.Free < min(1<<20, now.Size/100) }

// Observe is told a measurement, without the cache as free space.
func (d *Disk) Observe(now room.Disk) {
	if !isFull(now) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fullAt = time.Now()
}

// Look measures the disk, for WasFull.
func (d *Disk) Look() { _ = d.account.Check(0, d.reserve) }

// WasFull reports whether the disk is full, or has been seen so since a time.
func (d *Disk) WasFull(since time.Time) bool {
	d.Look()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fullAt.After(since)
}
