package queue

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"consort/shared/siteapi"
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
	// proofLife is how long a prompt start shows that a site's idle nodes can be used.
	proofLife = time.Hour
)

// target is a site that says that it can start a job.
type target struct {
	site      *site
	freeSince time.Time
	isProven  bool // see hasProven
}

// compareTargets puts the sites with the best evidence first.
func compareTargets(a, b target) int {
	return cmp.Or(trueFirst(a.isProven, b.isProven), a.freeSince.Compare(b.freeSince), cmp.Compare(a.site.Name, b.site.Name))
}

// hasProven reports whether the site has lately started a job promptly that was at least as large as a waiter's.
func (s *site) hasProven(w *waiter, now time.Time) bool {
	size := w.job.Needs.Demand().Size(w.job.Needs.RunLimit)
	oldest := proofLife - now.Sub(s.report.at)
	return slices.ContainsFunc(s.batchQueue(w.kind).Starts, func(start siteapi.JobStart) bool {
		isPrompt := float64(start.WaitSeconds) <= siteapi.Soon.Seconds()
		return isPrompt && float64(start.AgeSeconds) <= oldest.Seconds() && start.Size.Covers(size)
	})
}

// isWorthMove reports whether a waiter should give up its place for the target.
func (t target) isWorthMove(w *waiter, now time.Time) bool {
	least := startsSoon
	if w.isNext {
		least = startsNow
	}
	if t.site.prospectOf(&w.job.Job, w.kind) < least {
		return false
	}

	waited := now.Sub(w.since)
	cost := w.costAt(t.site)
	if waited>>min(w.job.Moves, maxDoublings) < MinPatience+cost {
		return false
	}

	stake := waited + cost - smallStake
	if stake <= 0 || t.isProven {
		return true
	}
	isBeingTried := len(t.site.trials) > 0 || t.site.promisedFor(w.job.Owner).Slots > 0
	return !isBeingTried && now.Sub(t.freeSince) >= stake/stakeRatio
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

	if to.readiness(w.kind) < from.readiness(w.kind) {
		cost += installTime
	}
	if w.kind.shape.DataAt(&to.Site) < w.kind.shape.DataAt(&from.Site) {
		cost += dataTime
	}
	return cost
}
