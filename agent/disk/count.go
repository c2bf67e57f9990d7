package disk

import (
	"maps"
	"slices"
	"time"
)

// count is what the disk had when the files of the attempts were counted.
//
// The claim of a job stays as it is while the job writes, so its files are missing twice in the account. The count
// corrects that. But a job can delete its files and need their room again, and the disk then seems to have more. So
// the count only vouches for what was available at its time, less what has been reserved since.
type count struct {
	twice     int64 // the bytes that were both on the disk and in claims
	available int64
	until     time.Time
}

// credit returns how many more bytes are available than the account shows. The caller holds mu.
func (d *Disk) credit(shown int64) int64 {
	if time.Now().After(d.count.until) {
		return 0
	}
	return max(0, min(d.count.twice, d.count.available-shown))
}

// spend notes that bytes were reserved.
func (d *Disk) spend(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.count.available -= bytes
	d.spent += bytes
}

// refresh measures the disk anew.
func (d *Disk) refresh() { _ = d.account.Check(0, d.reserve) }

// countFiles finds out what the attempts have written, unless the last count is recent.
func (d *Disk) countFiles() {
	d.counting.Lock()
	defer d.counting.Unlock()
	begun := time.Now()
	d.mu.Lock()
	if begun.Before(d.count.until) {
		d.mu.Unlock()
		return
	}
	all, spent := slices.Collect(maps.Keys(d.holds)), d.spent
	d.mu.Unlock()

	d.refresh()
	shown, twice := d.shown(), int64(0)
	for _, h := range all {
		if written := h.countFiles(); written > 0 {
			twice += written
			d.refresh()
			shown = min(shown, d.shown())
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	// A job can have millions of files, and a site thousands of jobs. Counting must leave the file server to them.
	validity := max(time.Second, 10*time.Since(begun))
	d.count = count{twice: twice, available: shown + twice - (d.spent - spent), until: time.Now().Add(validity)}
}

// countFiles returns how much of its claim the attempt has written.
func (h *Hold) countFiles() int64 {
	if !h.WaitsSince().IsZero() {
		return 0
	}
	used := h.size()

	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	h.used = used
	if h.isPlaced {
		used -= h.inputs
	}
	return max(0, min(used, h.claimed()))
}

// countPeaks counts the files of the prepared attempts while the disk is full, because a code may remove them before it
// ends.
func (d *Disk) countPeaks() {
	d.mu.Lock()
	all := slices.Collect(maps.Keys(d.holds))
	all = slices.DeleteFunc(all, func(h *Hold) bool { return !h.isPlaced })
	d.mu.Unlock()

	for _, h := range all {
		h.Peak()
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.full.isCounting = false
}

// Peak counts the attempt's files, and returns the most bytes that they have taken: now, or when the disk was full.
func (h *Hold) Peak() int64 {
	used := h.size()
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	h.peak = max(h.peak, used)
	return h.peak
}
