package attempts

import (
	"time"

	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// This file tells the agent of a personal site whether to expect jobs. Otherwise the agent rests.

// ownerNewsDelay is how long a poll is held after that expectation has changed. An answer ends the site's offer,
// so the scheduler would place the new job without this site.
const ownerNewsDelay = 500 * time.Millisecond

// askedOwner returns the owner of a site whose agent asks whether the owner has waiting jobs, or "".
func (s *Service) askedOwner(site string, r *siteapi.PollRequest) (owner string, err error) {
	if r.OwnerWaits == nil || !ids.IsPersonal(site) {
		return "", nil
	}
	err = s.cfg.State.View(func(v *state.View) error {
		record, err := v.Site(site)
		if err == nil {
			owner = record.Owner
		}
		return err
	})
	return owner, err
}

// ownerWaits returns siteapi.PollResponse.OwnerWaits for the result of askedOwner. Jobs in the batch queues of other
// sites count, because they can move.
func (s *Service) ownerWaits(owner string) (waits *bool, err error) {
	if owner == "" {
		return nil, nil
	}
	err = s.cfg.State.View(func(v *state.View) error {
		waits = new(v.CountJobs(state.ListQuery{Owner: owner})[string(uws.Queued)] > 0)
		return nil
	})
	return waits, err
}
