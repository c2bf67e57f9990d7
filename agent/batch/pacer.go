package batch

import "time"

// costFactor makes slow batch systems be queried less often: a pause is at least this many times as long as a query
// usually takes.
const costFactor = 5

// cost measures how long a kind of call usually takes.
type cost struct {
	last  time.Duration // of the last call that was answered
	usual time.Duration // the shorter of the last two: one slow answer shows a hiccup, not a slow system
}

// add notes a call that has ended. One without an answer does not count, because it may have lasted until its time-out.
func (c *cost) add(begun time.Time, isAnswered bool) {
	if took := time.Since(begun); isAnswered {
		c.last, c.usual = took, min(c.last, took)
	}
}

// pacer limits how often something is done.
type pacer struct {
	gap  time.Duration // shortest pause; 0: there are no pauses
	next time.Time     // not before
	cost cost
}

func (p *pacer) isDue() bool { return !time.Now().Before(p.next) }

// done begins the pause after a call, which has returned err.
func (p *pacer) done(begun time.Time, err error) {
	if p.gap == 0 {
		return
	}
	p.cost.add(begun, err == nil)
	p.next = time.Now().Add(max(p.gap, costFactor*p.cost.usual))
}

// allowedGap returns the wanted time between two queries of a kind, unless the administrator demands more.
func (t *Tracker) allowedGap(wanted time.Duration) time.Duration {
	if t.cfg.IsGapStrict {
		return max(wanted, t.cfg.QueryGap)
	}
	return wanted
}
