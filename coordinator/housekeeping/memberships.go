package housekeeping

import (
	"context"
	"time"
)

// Memberships are those that login providers have granted.
type Memberships interface {
	ReviewProviderGroups(ctx context.Context, now time.Time) (next time.Time, err error)
}

// groupReview remembers the last review of the memberships, which reads all users.
type groupReview struct {
	isDone bool
	rights uint64    // version of the accounts
	next   time.Time // zero: no membership will lapse
}

// lapseGroups ends memberships. Unlike a deletion, it does not wait for certainty about the date: a login undoes it.
func (h *Housekeeper) lapseGroups(ctx context.Context, now time.Time, next *earliest) (err error) {
	if h.cfg.Memberships == nil {
		return nil
	}
	last, rights := &h.groups, h.cfg.State.Accounts().RightsVersion()
	isDue := !last.next.IsZero() && !now.Before(last.next)
	if !last.isDone || last.rights != rights || isDue {
		last.next, err = h.cfg.Memberships.ReviewProviderGroups(ctx, now)
		last.isDone = err == nil
		last.rights = rights
	}
	next.add(last.next)
	return err
}
