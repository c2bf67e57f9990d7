package queue

import (
	"strings"
	"time"
)

// A job that moves loses its place in a batch queue, and its inputs travel again. The more a job has to lose, the
// longer it stays, and the more the other site has to show.

const (
	// MinPatience is how long each job waits before its first move. An idle batch system needs a few seconds, too.
	MinPatience = 5 * time.Second
	// maxDoublings keeps the patience from overflowing.
	maxDoublings = 12

	// What it takes to prepare a job at another site, roughly.
	bytesPerSecond = 10 << 20
	installTime    = 2 * time.Minute // of the code's packages
	dataTime       = 5 * time.Minute // for inputs that the old site has in its data folders

	// smallStake is the loss that a job risks on a site's word alone.
	smallStake = 2 * time.Minute
	// stakeRatio is how much a job risks beyond that, for each second in which the site has stayed free.
	stakeRatio = 10
	// maxFreeTime limits that time, because the site is unused meanwhile.
	maxFreeTime = 10 * time.Minute

	// waitRatio is how many times as long a job must have waited as the jobs at the busy site to which it moves.
	waitRatio = 4
)

// isWorthMove reports whether a waiter should give up its place for the target.
func (t target) isWorthMove(w *waiter, now time.Time) bool {
	j := &w.job.Job
	waited := now.Sub(w.since)
	cost := w.costAt(t.site)
	if waited>>min(w.job.Moves, maxDoublings) < MinPatience+cost+waitRatio*t.wait {
		return false
	}
	if waited < PreferOthers && j.Needs.FailedAt(t.site.Name) && !j.Needs.FailedAt(w.run.site.Name) {
		return false
	}
	if w.isNext && w.kind.shape.LacksPackages(&w.run.site.Site) && w.kind.shape.LacksPackages(&t.site.Site) {
		return false // its own site is installing them, and the other site would only begin again
	}
	if t.freeSince.IsZero() {
		return !w.isNext && t.lastStart.After(w.since) && t.site.hasRunAsMany(j)
	}

	least := startsSoon
	if w.isNext {
		least = startsNow
	}
	if t.site.claimFor(j, w.kind) < least {
		return false
	}

	stake := waited + cost - smallStake
	if stake <= 0 && !t.site.doubt.appliesTo(j.size()) {
		return true
	}

	// An account may be limited to a few jobs, however much is idle. So one job tries first, and each start allows more.
	unstarted := len(t.site.trials) + t.site.promisedFor(j.Owner).Slots
	if unstarted > t.proofs {
		return false
	}
	return t.proofs > 0 || now.Sub(t.freeSince) >= min(stake/stakeRatio, maxFreeTime)
}

// costAt estimates how long another site needs to prepare the waiter's job.
func (w *waiter) costAt(to *site) (cost time.Duration) {
	from := w.run.site
	large := strings.Count(w.job.Inputs, "\n")
	if large == 0 || to.inputs.count(w.job.Inputs) < large {
		cost = time.Duration(w.job.Bytes/bytesPerSecond) * time.Second
	}
	if w.job.Needs.HasURLs() { // their sizes are not known, but the time that the old site has needed is
		cost = max(cost, time.Duration(seconds(w.since)-w.run.leased)*time.Second)
	}

	if w.kind.shape.LacksPackages(&to.Site) && !w.kind.shape.LacksPackages(&from.Site) {
		cost += installTime
	}
	if w.kind.shape.DataAt(&to.Site) < w.kind.shape.DataAt(&from.Site) {
		cost += dataTime
	}
	return cost
}
