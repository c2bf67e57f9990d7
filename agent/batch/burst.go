package batch

import (
	"maps"
	"slices"
	"time"

	"consort/shared/wake"
)

const (
	// burstGap is the time without a new equal job after which a burst has ended.
	burstGap = 500 * time.Millisecond
	// maxBurstWait is how long a job waits for the end of its burst.
	maxBurstWait = 5 * time.Second
)

// bursts notices whether partners for an array are about to be submitted. A job without partners does not wait.
type bursts struct {
	expected map[string]expectation // jobs that are being prepared, by name
	arrived  map[kind]arrivals      // lately
}

// expectation is a job that is being prepared.
type expectation struct {
	kind  kind      // without the placement, which the preparation finds
	until time.Time // how long others wait for it
	row   Row
}

// arrivals are jobs of one kind that were ready shortly after each other.
type arrivals struct {
	last    time.Time
	several bool
}

// Expect announces a job that is being prepared, so that equal jobs wait a moment and can form an array with it. They
// do not wait for a long preparation. The caller must call done when the preparation has ended.
func (t *Tracker) Expect(spec Spec) (done func()) {
	if t.arraySystem == nil && !t.cfg.Pack {
		return func() {}
	}
	expect := func(limit time.Duration) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.bursts.expected[spec.Name] = expectation{spec.kind().anywhere(), time.Now().Add(limit), spec.Row}
		wake.Up(t.submitWanted)
	}
	expect(maxBurstWait)
	return func() { expect(burstGap) } // the submit follows, unless the preparation has failed
}

// arrive notes that a job is ready for its submit. waiting are the other jobs that are ready.
func (b *bursts) arrive(s *submission, waiting []*submission) {
	delete(b.expected, s.job.spec.Name)
	if s.alone {
		return
	}
	isPartner := func(other *submission) bool { return !other.alone && other.kind == s.kind }
	several := s.arrived.Sub(b.arrived[s.kind].last) < burstGap || slices.ContainsFunc(waiting, isPartner)
	b.arrived[s.kind] = arrivals{s.arrived, several}
}

// dropOld forgets the jobs that nobody waits for any more.
func (b *bursts) dropOld() {
	now := time.Now()
	maps.DeleteFunc(b.expected, func(_ string, e expectation) bool { return now.After(e.until) })
	maps.DeleteFunc(b.arrived, func(_ kind, a arrivals) bool { return now.Sub(a.last) > burstGap })
}

// waits returns how much longer the jobs of each kind wait for partners. submits are in the order of their arrival.
func (b *bursts) waits(submits []*submission) map[kind]time.Duration {
	b.dropOld()
	expected := map[kind]time.Duration{}
	for _, e := range b.expected {
		expected[e.kind] = max(expected[e.kind], time.Until(e.until))
	}

	waits := map[kind]time.Duration{}
	for _, s := range submits {
		if _, isKnown := waits[s.kind]; isKnown || s.alone {
			continue
		}
		wait := expected[s.kind.anywhere()]
		if a := b.arrived[s.kind]; a.several {
			wait = max(wait, burstGap-time.Since(a.last))
		}
		waits[s.kind] = min(wait, maxBurstWait-time.Since(s.arrived))
	}
	return waits
}
