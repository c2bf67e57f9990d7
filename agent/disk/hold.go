package disk

import (
	"context"
	"errors"
	"time"

	"consort/shared/retry"
	"consort/shared/room"
)

// MaxVainWait is how long an attempt waits for room that the end of no other attempt would free.
const MaxVainWait = 10 * time.Minute

type state int

const (
	none    state = iota // it has reserved nothing; files may be left of a job that has ended
	waiting              // it has neither room nor files
	granted
	paused // it waits for something else, and has lent the room that it has not used
)

// Hold is the room of one attempt: for its inputs, and for the scratch space of its code.
type Hold struct {
	disk  *Disk
	claim *room.Claim
	size  func() int64

	// The disk's mu guards these.
	state           state
	since           time.Time // of the wait, or of the grant
	wanted          int64     // while it waits
	inputs, scratch int64
	isPlaced        bool  // all inputs are on the disk
	used            int64 // by its files, at the last count
	peak            int64 // see Peak
}

// Add returns the hold of an attempt. size returns how many bytes its files take; it is called only when room is short.
// Remove must follow.
func (d *Disk) Add(size func() int64) *Hold {
	h := &Hold{disk: d, claim: d.account.Claim(), size: size}
	h.change(func() { d.holds[h] = struct{}{} })
	return h
}

// Remove is called when the attempt has left the site.
func (h *Hold) Remove() {
	h.change(func() {
		h.state = none
		delete(h.disk.holds, h)
	})
}

// change calls edit with the disk's lock, and adapts the claim.
func (h *Hold) change(edit func()) {
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	edit()
	h.claim.Set(h.claimed())
}

// claimed returns the room that the attempt has in the account. The caller holds mu.
func (h *Hold) claimed() int64 {
	if h.state != granted {
		return 0
	}
	return h.needs(h.inputs)
}

// needs returns how much the attempt may write with such inputs. The caller holds mu.
func (h *Hold) needs(inputs int64) int64 {
	if h.isPlaced {
		return h.scratch
	}
	return inputs + h.scratch
}

// Await waits until it has reserved the room of inputs and scratch space. So many bytes beside them must be available
// then, for the cache. lacks is called for each try that fails.
//
// It fails with a *room.Shortage if the room is more than the disk has, or after MaxVainWait.
func (h *Hold) Await(ctx context.Context, inputs, scratch, beside int64, lacks func(*room.Shortage)) error {
	h.change(func() { h.state, h.inputs, h.scratch, h.isPlaced, h.used = none, 0, scratch, false, 0 })
	wanted, begun := inputs+scratch+beside, time.Now()
	pause := retry.Backoff{First: 50 * time.Millisecond, Max: time.Second}

	for hoped := begun; ; {
		lack := h.checkTurn(wanted, begun)
		if lack == nil {
			if lack = h.reserve(inputs, begun); lack == nil {
				return nil
			}
		}
		if h.disk.willFit(wanted) {
			hoped = time.Now()
		}
		if lack.Never || time.Since(hoped) >= MaxVainWait {
			h.Release()
			return lack
		}

		h.change(func() { h.state, h.since, h.wanted = waiting, begun, wanted })
		lacks(lack)
		if pause.Wait(ctx, 0) != nil {
			h.Release()
			return context.Cause(ctx)
		}
	}
}

// checkTurn returns nil if an attempt that has asked at a time may take so many bytes now.
func (h *Hold) checkTurn(wanted int64, asked time.Time) *room.Shortage {
	if wanted == 0 {
		return nil
	}
	d := h.disk
	_, capacity := d.measure()
	if wanted > capacity {
		return &room.Shortage{Needed: wanted, Capacity: capacity, Never: true}
	}
	if wanted <= d.share(asked, capacity) {
		return nil
	}
	d.countFiles()
	if share := d.share(asked, capacity); wanted > share {
		return &room.Shortage{Needed: wanted, Spare: max(0, share), Capacity: capacity}
	}
	return nil
}

// share returns how many bytes an attempt may take that has asked at a time. It may overtake the first waiting attempt
// if that one still fits once the attempts that were before it have left. Until then, small attempts always may.
func (d *Disk) share(asked time.Time, capacity int64) int64 {
	available := d.Available()
	d.mu.Lock()
	defer d.mu.Unlock()

	var first *Hold
	eventually := available + d.freedBy(time.Now())
	for h := range d.holds {
		if h.state == waiting && h.since.Before(asked) && h.wanted <= eventually {
			first, asked = h, h.since
		}
	}
	if first == nil {
		return available
	}

	freed := d.freedBy(first.since)
	share := available + freed - first.wanted
	if freed > 0 && first.wanted > available {
		share = max(share, capacity/100)
	}
	return min(share, available)
}

// freedBy returns the bytes that become available when the attempts leave that had their room at a time. The caller
// holds mu.
func (d *Disk) freedBy(granting time.Time) (bytes int64) {
	for h := range d.holds {
		switch {
		case h.since.After(granting):
		case h.state == granted:
			bytes += max(h.used, h.inputs+h.scratch)
		case h.state == none:
			bytes += h.used
		}
	}
	return bytes
}

// willFit reports whether so many bytes are available after the other attempts have left.
func (d *Disk) willFit(bytes int64) bool {
	available := d.Available()
	d.mu.Lock()
	defer d.mu.Unlock()
	return bytes <= available+d.freedBy(time.Now())
}

// Grow reserves the room for inputs that have turned out to be larger, and ends a pause. It does not wait, because two
// attempts could wait for each other: it fails with a *room.Shortage, and the attempt must begin again.
func (h *Hold) Grow(inputs int64) error {
	if lack := h.reserve(inputs, time.Now()); lack != nil {
		return lack
	}
	return nil
}

func (h *Hold) reserve(inputs int64, asked time.Time) *room.Shortage {
	h.disk.mu.Lock()
	inputs = max(inputs, h.inputs)
	more := h.needs(inputs) - h.claimed()
	h.disk.mu.Unlock()

	if more > 0 {
		if lack := h.checkUsualJobs(more, asked); lack != nil {
			return lack
		}
		release, err := h.disk.Claim(more)
		if lack, isShort := errors.AsType[*room.Shortage](err); isShort {
			return lack
		}
		defer release()
	}
	h.change(func() {
		if h.state != granted {
			h.since = time.Now()
		}
		h.state, h.inputs = granted, inputs
	})
	return nil
}

// Pause lends the room that the attempt has not used to others, until Grow.
func (h *Hold) Pause() {
	h.change(func() {
		if h.state == granted {
			h.state = paused
		}
	})
}

// Keep notes that the inputs are on the disk, and keeps the scratch space whether it fits or not.
func (h *Hold) Keep(inputs, scratch int64) {
	h.change(func() { h.state, h.inputs, h.scratch, h.isPlaced = granted, inputs, scratch, true })
}

// Release gives up the room that the attempt has not used.
func (h *Hold) Release() { h.change(func() { h.state = none }) }

// WaitsSince returns since when the attempt waits for room, or zero.
func (h *Hold) WaitsSince() time.Time {
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	if h.state != waiting {
		return time.Time{}
	}
	return h.since
}
