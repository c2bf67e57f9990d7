package scheduler

import (
	"context"
	"slices"
	"sync"
	"time"

	"consort/coordinator/scheduler/queue"
	"consort/coordinator/shape"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/shared/siteapi"
)

const (
	// reportTime is how long a node that may have been restored from a backup waits for the sites before it grants
	// anything: jobs that are queued in its state may be running there. It is longer than agents pause between two tries.
	reportTime = 40 * time.Second
	// restoredReportTime is the same after "consort cluster restore" or "recover". Sites may have to find another host.
	restoredReportTime = 5 * time.Minute

	reviewTime  = time.Minute     // between two reviews
	reviewPause = time.Second     // the same, after a change
	retryTime   = 5 * time.Second // after a lease that could not be granted
)

// round brings the queue up to date and gives jobs to the sites. It returns when the next round is due, 0 if only an
// event makes one necessary.
func (s *Scheduler) round(ctx context.Context, grants *sync.WaitGroup) (nextUs int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	waiting, everything, wait := s.applyChanges(ctx, grants)

	if low, _, err := s.cfg.Files.LowSpace(); err != nil || low {
		s.paused = true // there is no room for results
		s.setRecalls(nil)
		return s.after(wait)
	}
	if wait := s.awaitReports(); wait > 0 {
		s.paused = true
		return s.after(wait)
	}
	offers := s.readOffers(everything || s.paused)
	s.paused = false

	// An offer can be newer than the changes above. It must not get a job ahead of one that was queued before the offer.
	if len(offers) > 0 {
		late, everything, lateWait := s.applyChanges(ctx, grants)
		if waiting, wait = append(waiting, late...), sooner(wait, lateWait); everything {
			offers = s.readOffers(true)
		}
	}
	if s.staying.changed {
		wait = sooner(wait, reviewPause)
	}
	if s.queue.Stale() {
		rebuildWait := s.rebuild()
		if rebuildWait == 0 {
			offers = s.readOffers(true)
		}
		wait = sooner(wait, rebuildWait)
	}
	return s.after(sooner(wait, s.assign(ctx, grants, offers, waiting)))
}

// assign gives jobs to the sites with new offers, sites to the new jobs, and the remaining room to jobs that wait in
// batch queues. It returns when it is due again.
func (s *Scheduler) assign(ctx context.Context, grants *sync.WaitGroup, offers, jobs []string) time.Duration {
	jobs = append(jobs, s.queue.EndLateMoves(s.cfg.Now())...)
	for _, site := range offers {
		jobs = append(jobs, s.matchSite(ctx, grants, site)...)
	}
	s.placeJobs(ctx, grants, jobs)

	for _, site := range s.queue.TakeDeferred() {
		s.placeJobs(ctx, grants, s.matchSite(ctx, grants, site))
	}

	wait := s.planMoves()
	if s.queue.HasDeferred() {
		wait = sooner(wait, planTime)
	}
	return wait
}

// applyChanges brings the queue up to date. It returns the changed jobs that wait for a site, whether all offers must be
// read again, and when it is due again.
func (s *Scheduler) applyChanges(
	ctx context.Context, grants *sync.WaitGroup,
) (waiting []string, everything bool, wait time.Duration) {
	jobs, others, stays := s.cfg.Changes.take()
	waiting = s.update(jobs)
	everything, wait = s.review(others)
	moved, staysWait := s.reviewStays(stays)
	everything = s.reviewHours() || everything
	s.wantStays(ctx, grants)
	return append(waiting, moved...), everything, sooner(wait, staysWait)
}

// sooner returns the shorter of two waits. 0 means that there is none.
func sooner(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// after returns the time after a wait, 0 if there is none. It is a little later, so that the time is over then.
func (s *Scheduler) after(wait time.Duration) int64 {
	if wait == 0 {
		return 0
	}
	return s.cfg.Now().Add(wait + time.Millisecond).UnixMicro()
}

// rebuild sorts the queue again. This takes long if many jobs wait, so it uses at most a tenth of the time. It returns
// how long it has to wait.
func (s *Scheduler) rebuild() time.Duration {
	if wait := time.Until(s.rebuilt.Add(10 * s.rebuildTime)); wait > 0 {
		return wait
	}
	began := time.Now()
	s.queue.Rebuild()
	s.rebuilt = time.Now()
	s.rebuildTime = s.rebuilt.Sub(began)
	return 0
}

// review looks again at what can change without an event of a job: rules for sites, groups of users, closed definitions,
// missing files, silent sites, and large jobs that wait for long. It reports whether more jobs may start now, and when it
// is due again if it could not look at a change yet.
func (s *Scheduler) review(changed bool) (more bool, wait time.Duration) {
	s.unreviewed = s.unreviewed || changed
	since := time.Since(s.reviewed)
	if s.rights != s.cfg.State.Accounts().RightsVersion() { // at once, so that no job starts above a budget
		more = s.reviewOwners()
		more = s.reviewAdmitted() || more
		more = s.reviewCredentials() || more
	}
	switch {
	case s.unreviewed && since < reviewPause:
		return more, reviewPause - since
	case !s.unreviewed && since < reviewTime:
		return more, 0
	}
	s.reviewed, s.unreviewed = time.Now(), false
	err := s.cfg.State.View(func(v *state.View) error {
		more = s.reviewCodes(v) || more
		more = s.reviewSites(v) || more
		return nil
	})
	if err != nil {
		s.cfg.Logger.Error("cannot read the sites and definitions", "error", err)
	}
	more = s.reviewOwners() || more
	more = s.reviewAdmitted() || more
	more = s.reviewCredentials() || more
	more = s.reviewRefused() || more
	s.queue.Regroup()
	s.queue.KeepRoom(s.cfg.Now())
	return more, 0
}

// reviewCodes reports whether jobs of some definition may start or may not start any more.
func (s *Scheduler) reviewCodes(v *state.View) (changed bool) {
	for code, before := range s.blocked {
		problem := s.codeProblem(v, code)
		s.blocked[code] = problem
		if (before == nil) != (problem == nil) {
			s.queue.Block(code, problem != nil)
			changed = true
		}
	}
	return changed
}

// reviewSites forgets sites that are silent, and those with new rules. It reports whether a site has new ones: its offer
// is then handled like that of a new site.
func (s *Scheduler) reviewSites(v *state.View) (changed bool) {
	for name, known := range s.sites {
		rules, err := s.rulesOf(v, name)
		isNew := err == nil && rules != known.rules
		if isNew || !s.cfg.Presence.IsOnline(name) {
			s.queue.SetOffline(name)
			delete(s.sites, name)
		} else if d := known.rules.downtime.at(s.cfg.Now()); d != nil {
			s.queue.NearDowntime(name, d)
		}
		changed = changed || isNew
	}
	return changed
}

// knownSite is a site as the queue has it.
type knownSite struct {
	poll  *siteapi.PollRequest
	rules siteRules
	offer uint64 // that the queue uses
}

// readOffers gives the new offers to the queue or, with all, every offer. It returns their sites.
func (s *Scheduler) readOffers(all bool) (names []string) {
	for _, o := range s.cfg.Presence.Offers(all) {
		isNew := s.sites[o.Site] == nil || s.sites[o.Site].offer != o.Number
		if err := s.updateSite(o); err != nil {
			s.cfg.Logger.Error("cannot read a site's settings", "site", o.Site, "error", err)
			continue
		}
		s.queue.SetRoom(o.Site, o.Free)
		if isNew {
			s.queue.SetReport(o.Site, o.Poll, s.cfg.Now().Add(-time.Since(o.Arrived)))
		}
		names = append(names, o.Site)
	}
	return names
}

// updateSite brings the queue up to date with the rules of a site.
func (s *Scheduler) updateSite(o sites.Offer) error {
	known := s.sites[o.Site]
	if known != nil && shape.SameAnswers(known.poll, o.Poll) {
		known.offer = o.Number
		return nil
	}
	site, rules := shape.Site{Name: o.Site, Poll: o.Poll}, siteRules{}
	err := s.cfg.State.View(func(v *state.View) (err error) {
		if rules, err = s.rulesOf(v, o.Site); err == nil {
			s.applyRules(rules, &site)
		}
		return err
	})
	if err != nil {
		return err
	}
	if known == nil || known.poll.Drain != o.Poll.Drain { // it may take jobs whose inputs are elsewhere, or send its own
		s.staying.changed = len(s.staying.all) > 0
	}
	s.sites[o.Site] = &knownSite{o.Poll, rules, o.Number}
	s.queue.SetSite(site)
	return nil
}

// matchSite gives jobs to a site. If some had to be put back, the site gets others. It returns those that were put back.
func (s *Scheduler) matchSite(ctx context.Context, grants *sync.WaitGroup, site string) (back []string) {
	for {
		returned := s.grant(ctx, grants, site, s.queue.Match(site, state.MaxLeases, s.cfg.Now()))
		if len(returned) == 0 {
			return back
		}
		back = append(back, returned...)
	}
}

// placeJobs gives new jobs to sites that have room already. If some had to be put back, it tries the other sites.
func (s *Scheduler) placeJobs(ctx context.Context, grants *sync.WaitGroup, jobs []string) {
	for again := true; again; {
		bySite := map[string][]queue.Lease{}
		for _, l := range s.queue.Place(jobs, s.cfg.Now()) {
			bySite[l.Site] = append(bySite[l.Site], l)
		}
		again = false
		for site, leases := range bySite {
			again = len(s.grant(ctx, grants, site, leases)) > 0 || again
		}
	}
}

// grant grants the leases of a site with one command, in the background. It returns the jobs that it put back instead.
// Then their definition is blocked or the site has no room any more, so the same choice is not made again. The caller
// holds mu.
func (s *Scheduler) grant(
	ctx context.Context, grants *sync.WaitGroup, site string, leases []queue.Lease,
) (back []string) {
	leases, back = s.checkLeases(site, leases)
	if len(leases) == 0 {
		return back
	}
	var room siteapi.Capacity
	for _, l := range leases {
		room = room.Plus(l.Job.Needs.Capacity())
	}
	if !s.cfg.Presence.BeginGrant(site, s.sites[site].offer, room) { // a newer offer comes
		back = append(back, s.putBack(leases)...)
		s.queue.Withdraw(site)
		return back
	}

	var refs []siteapi.AttemptRef
	var ids []string
	for _, l := range leases {
		s.granted[l.Job.ID] = struct{}{}
		ids = append(ids, l.Job.ID)
		if j := s.cfg.State.Active(l.Job.ID); j != nil { // otherwise it was aborted just now
			refs = append(refs, siteapi.AttemptRef{Job: j.ID, Epoch: j.Epoch + 1})
		}
	}
	grants.Go(func() {
		defer s.cfg.Presence.GrantDone(site) // this wakes the scheduler too
		defer s.endGrant(ids, refs)
		refused, err := s.cfg.Leases.Grant(ctx, site, refs)
		if err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("cannot assign jobs to a site", "site", site, "jobs", len(refs), "refused", len(refused), "error", err)
		}
	})
	return back
}

// putBack puts the jobs of leases back into the queue, and returns them. Their sites get the room back.
func (s *Scheduler) putBack(leases []queue.Lease) (jobs []string) {
	for _, l := range leases {
		s.queue.Return(l)
		s.queue.AddRoom(l.Site, l.Job.Needs.Capacity())
		jobs = append(jobs, l.Job.ID)
	}
	return jobs
}

// checkLeases puts back the jobs of definitions that have got a problem since the last review, such as a missing file. It
// returns the other leases. If it cannot read the state, or the rules for the site have changed, it puts all jobs back,
// and the site gets none in this round.
func (s *Scheduler) checkLeases(site string, leases []queue.Lease) (good []queue.Lease, back []string) {
	checked, hasNewRules := map[shape.Code]bool{}, false
	err := s.cfg.State.View(func(v *state.View) error {
		for _, l := range leases {
			if code := l.Job.Needs.Code(); !checked[code] {
				checked[code] = true
				s.blocked[code] = s.codeProblem(v, code)
				s.queue.Block(code, s.blocked[code] != nil)
			}
		}
		rules, err := s.rulesOf(v, site)
		hasNewRules = len(leases) > 0 && rules != s.sites[site].rules
		return err
	})
	if err != nil {
		s.cfg.Logger.Error("cannot check the definitions of jobs", "error", err)
	}
	if err != nil || hasNewRules {
		back = s.putBack(leases)
		s.queue.Withdraw(site)
		s.paused = true // the next round reads all offers again
		return nil, back
	}

	for _, l := range leases {
		if s.blocked[l.Job.Needs.Code()] == nil {
			good = append(good, l)
		} else {
			back = append(back, s.putBack([]queue.Lease{l})...)
		}
	}
	return good, back
}

// endGrant compares jobs with the state after their leases were written to the log, or refused. A refused one is tried
// again after a pause. The epoch shows the refusal, because a granted attempt can have ended already.
func (s *Scheduler) endGrant(ids []string, asked []siteapi.AttemptRef) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var refused []string
	for _, id := range ids {
		delete(s.granted, id)
		j := s.cfg.State.Active(id)
		if j != nil && !j.AttemptOpen && !slices.Contains(asked, siteapi.AttemptRef{Job: id, Epoch: j.Epoch}) {
			refused = append(refused, id)
			continue
		}
		s.cfg.Changes.addJobs(id)
	}
	if len(refused) > 0 {
		s.updateAfter(retryTime, refused...)
	}
}

// timeForReports returns how long a new leader waits for the reports of the sites, at most.
func (s *Scheduler) timeForReports() (wait time.Duration) {
	if s.maybeRestored {
		wait = reportTime
	}
	if nodes, err := s.cfg.State.Nodes(); err == nil && nodes.Restored {
		wait = max(wait, restoredReportTime-s.cfg.Now().Sub(time.UnixMicro(nodes.ResumedUs)))
	}
	return wait
}

// awaitReports returns for how long no job may be granted, because the sites have not yet reported to a node that may
// have been restored from a backup.
func (s *Scheduler) awaitReports() time.Duration {
	left := s.reportsWithin - time.Since(s.began)
	if left <= 0 {
		return 0
	}
	var all []*state.Site
	err := s.cfg.State.View(func(v *state.View) (err error) {
		all, err = v.Sites()
		return err
	})
	if err != nil {
		return left
	}
	for _, site := range all {
		if site.EnrolledUs > 0 && site.RevokedUs == 0 && site.Owner == "" && !s.cfg.Presence.Compared(site.Name) {
			return left
		}
	}
	s.maybeRestored, s.reportsWithin = false, 0
	return 0
}
