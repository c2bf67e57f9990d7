package housekeeping

import (
	"sync"
	"time"

	"consort/coordinator/state"
)

// jumpHold is how long nothing is deleted because of a date after the cluster's time jumped by more than a day.
const jumpHold = 24 * time.Hour

// dates decides when the leader may delete because of a date. A start with a wrong clock must not cost any results, and
// files must not be deleted before their site could report that the job has just ended.
type dates struct {
	mu        sync.Mutex
	termBegan time.Time
	jump      time.Time // the newest jump that was seen in this term
	heldUntil time.Time // the end of the hold after it; zero if there is none
}

func (d *dates) beginTerm() { d.reset(time.Now()) }
func (d *dates) endTerm()   { d.reset(time.Time{}) }

func (d *dates) reset(began time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.termBegan, d.jump, d.heldUntil = began, time.Time{}, time.Time{}
}

// noteJump receives the newest jump in the state, and returns whether a hold begins with it. A hold begins anew with
// each leader, so that a second start with a wrong clock does not end it.
func (d *dates) noteJump(jump, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if jump.Equal(d.jump) || now.Sub(jump) >= jumpHold {
		return false
	}
	d.jump, d.heldUntil = jump, time.Now().Add(jumpHold)
	return true
}

// hold returns for how long nothing is deleted because of a date after a jump; 0 if there is no hold.
func (d *dates) hold() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return max(0, time.Until(d.heldUntil))
}

// sinceTermBegan returns for how long this node has been the leader.
func (d *dates) sinceTermBegan() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.termBegan)
}

// HeldUntil returns until when this leader deletes nothing because of a date, by this node's clock. It is the zero
// time if there is no hold.
func (h *Housekeeper) HeldUntil() time.Time {
	if hold := h.dates.hold(); hold > 0 {
		return h.cfg.WallClock().Add(hold).Round(time.Second)
	}
	return time.Time{}
}

// certainlyPassed returns the time up to which dates have passed, both by the cluster's time and by this node's
// clock. It returns false while nothing may be deleted because of a date.
func (h *Housekeeper) certainlyPassed(now time.Time) (time.Time, bool) {
	if now.Sub(h.cfg.State.LastTime()) > state.MinClockJump {
		return now, false // the clock jumped just now; the next command records it in the state
	}
	if h.dates.noteJump(h.cfg.State.LastClockJump(), now) {
		h.cfg.Logger.Warn("the time jumped by more than a day: the coordinators were off, or a clock is wrong; "+
			"to be safe, no job is archived for 24 hours", "until", h.HeldUntil())
	}
	if wallClock := h.cfg.WallClock(); wallClock.Before(now) {
		now = wallClock
	}
	return now, h.dates.hold() == 0 && h.dates.sinceTermBegan() >= h.cfg.ReportTime
}
