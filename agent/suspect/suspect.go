// Package suspect finds nodes on which jobs fail while equal jobs do well on other nodes. It decides for whom and for
// how long a node is to be avoided; batch.Tracker avoids it, as far as enough nodes remain. evidence.go has the rule.
//
// Rows of a sweep that fail at once for their values all go to the node that has a free core, and look like a broken
// node. So a suspicion has two steps:
//
//  1. A trial: the node is avoided for a short time, and only by the owner of the jobs. If these then fail on the other
//     nodes, the suspicion is dropped.
//  2. If jobs succeed there that started since, the node is blamed: the administrator is alerted, and it is avoided
//     for longer.
//
// After each time, the node gets jobs again. One success ends the suspicion.
package suspect

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"consort/agent/batch"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
	"consort/shared/wake"
)

const (
	firstPeriod   = 2 * time.Minute  // for which a node is avoided; each further one is four times as long
	blamedPeriod  = 30 * time.Minute // the least for a blamed node, and the most for which one owner decides for all
	longestPeriod = 4 * time.Hour
	// trialPause is the time after a period before failures without other evidence begin a trial again.
	trialPause = 10 * time.Minute
	// trialFailures is how many jobs must fail after a period for another one to begin.
	trialFailures = 3
	// maxUrgent is up to how many failures in a row each one is reviewed at once.
	maxUrgent = 4 * minFailures
	// forgetAfter is how long an end counts.
	forgetAfter = 24 * time.Hour
	// maxGroups is for how many kinds of jobs the ends are remembered.
	maxGroups = 500
)

// settleTime is how long the evidence must hold before a node is blamed, so that the next jobs can fail elsewhere.
var settleTime = failpoint.Shorten(10 * time.Second)

// Job is a job on one node.
type Job struct {
	ID, Owner string
	Code      string // name of its definition
	Work      string // the same for equal jobs: their code, resources and placement
	Partition string
	Node      string
	Ran       time.Duration // until its end, or until now
}

// group selects jobs that are compared: those of one owner, or those of all owners.
type group struct {
	Work, Owner string
	OfAll       bool
}

func (j *Job) groups() [2]group {
	return [2]group{{Work: j.Work, Owner: j.Owner}, {Work: j.Work, OfAll: true}}
}

// suspicion is what the jobs of a group say against a node.
type suspicion struct {
	siteapi.Suspect
	Group       group
	Partition   string
	Begun, Last time.Time // when its trial began, and when the last job failed
	Period      time.Duration
	Blamed      bool
	ForAllUntil time.Time

	holdsSince time.Time       // since when the evidence is enough for blame
	ranBefore  map[string]bool // jobs that ran at Begun; an end that is seen late makes the start look later
}

type ownerOn struct{ machine, owner string }

// Watch is safe for concurrent use.
type Watch struct {
	logger *slog.Logger
	urgent chan struct{}

	mu         sync.Mutex
	groups     map[group]*history
	suspicions []*suspicion
	succeeded  map[ownerOn]time.Time // the start of the last job that has succeeded
	spokeUp    map[ownerOn]time.Time // when the owner's jobs last had the node avoided for all
}

// New returns a Watch. saved is an earlier result of Save, or nil.
func New(saved []byte, logger *slog.Logger) *Watch {
	w := &Watch{
		logger: logger, groups: map[group]*history{}, succeeded: map[ownerOn]time.Time{}, spokeUp: map[ownerOn]time.Time{},
		urgent: make(chan struct{}, 1),
	}
	if len(saved) == 0 {
		return w
	}
	if err := json.Unmarshal(saved, &w.suspicions); err != nil || slices.Contains(w.suspicions, nil) {
		logger.Warn("cannot read the list of suspected nodes; they get jobs again", "error", err)
		w.suspicions = nil
	}
	return w
}

// Save returns what a restart must not lose. It is nil if no node is suspected.
func (w *Watch) Save() ([]byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.suspicions) == 0 {
		return nil, nil
	}
	return json.Marshal(w.suspicions)
}

// Ended takes a job that has succeeded, or has failed in a way that its node can cause.
func (w *Watch) Ended(j Job, failed bool) {
	if !batch.ValidNode(j.Node) {
		return
	}
	now := time.Now()
	r := run{Job: &j, machine: machine(j.Node), start: now.Add(-j.Ran), end: now, failed: failed}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, g := range j.groups() {
		w.history(g).add(r)
		if !failed {
			w.drop("a job has succeeded there", func(s *suspicion) bool {
				return s.Group == g && machine(s.Node) == r.machine && r.start.After(s.Since)
			})
		}
	}
	if key := (ownerOn{r.machine, j.Owner}); !failed {
		w.succeeded[key] = later(w.succeeded[key], r.start)
	} else if n := w.history(j.groups()[0]).failuresInRow(r.machine); minFailures <= n && n <= maxUrgent {
		wake.Up(w.urgent)
	}
}

// LacksSandbox takes a job whose sandbox did not start. That is a fact about its node, so it needs no comparison.
func (w *Watch) LacksSandbox(j Job) {
	if !batch.ValidNode(j.Node) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now, g := time.Now(), group{Work: "sandbox", Owner: j.Owner}
	s := w.find(g, machine(j.Node))
	if s == nil && len(w.suspicions) >= 2*siteapi.MaxSuspects {
		return
	}
	if s == nil {
		s = &suspicion{Group: g, Partition: j.Partition, Begun: now}
		s.Node, s.Code, s.Since = j.Node, j.Code, now
		w.suspicions = append(w.suspicions, s)
	}
	s.Failed, s.Job, s.Last = s.Failed+1, j.ID, now
	w.blame(s, now)
	wake.Up(w.urgent)
}

// Urgent signals when a Review should not wait, because a node may have to be avoided.
func (w *Watch) Urgent() <-chan struct{} { return w.urgent }

// history returns the history of a group. A new one may replace the one whose last end is the oldest.
func (w *Watch) history(g group) *history {
	if w.groups[g] == nil && len(w.groups) >= maxGroups {
		delete(w.groups, slices.MinFunc(slices.Collect(maps.Keys(w.groups)), func(a, b group) int {
			return w.groups[a].last().Compare(w.groups[b].last())
		}))
	}
	if w.groups[g] == nil {
		w.groups[g] = &history{}
	}
	return w.groups[g]
}

// drop ends some suspicions. Their failures do not count again.
func (w *Watch) drop(reason string, selects func(*suspicion) bool) {
	w.suspicions = slices.DeleteFunc(w.suspicions, func(s *suspicion) bool {
		if !selects(s) {
			return false
		}
		if h := w.groups[s.Group]; h != nil {
			h.excuse(machine(s.Node))
		}
		w.logger.Info("a node is not suspected any more", "node", s.Node, "code", s.Code, "reason", reason)
		return true
	})
}

// Resume ends all suspicions against a node.
func (w *Watch) Resume(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.drop("the administrator has resumed it", func(s *suspicion) bool { return machine(s.Node) == machine(node) })
}

// Review draws the conclusions from the ends so far. It calls running for the jobs that run now, if it needs them.
func (w *Watch) Review(running func() []Job) {
	due := w.due()
	if len(due) == 0 {
		return
	}
	now, runs := time.Now(), map[group][]*run{}
	for _, j := range running() {
		for _, g := range j.groups() {
			runs[g] = append(runs[g], &run{Job: &j, machine: machine(j.Node), start: now.Add(-j.Ran)})
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, g := range due {
		if h := w.groups[g]; h != nil {
			w.review(g, newEvidence(slices.Concat(h.ends, runs[g])), now)
		}
	}
}

// due forgets what is old, and returns the groups with failures whose evidence may have changed.
func (w *Watch) due() (due []group) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isOld := func(_ ownerOn, t time.Time) bool { return time.Since(t) > forgetAfter }
	maps.DeleteFunc(w.succeeded, isOld)
	maps.DeleteFunc(w.spokeUp, isOld)
	w.drop("no job has failed there for a day", func(s *suspicion) bool { return time.Since(s.Last) > forgetAfter })
	for g, h := range w.groups {
		h.ends = slices.DeleteFunc(h.ends, func(r *run) bool { return time.Since(r.end) > forgetAfter })
		if len(h.ends) == 0 {
			delete(w.groups, g)
			continue
		}
		isSuspected := slices.ContainsFunc(w.suspicions, func(s *suspicion) bool { return s.Group == g })
		isNew := h.changed || time.Since(h.last()) < blamedPeriod // running jobs may still outlive the failures
		if h.changed = false; isSuspected || isNew && h.failures() >= minFailures {
			due = append(due, g)
		}
	}
	return due
}

func (w *Watch) find(g group, name string) *suspicion {
	for _, s := range w.suspicions {
		if s.Group == g && machine(s.Node) == name {
			return s
		}
	}
	return nil
}

// review ends, begins and extends the suspicions of a group.
func (w *Watch) review(g group, e evidence, now time.Time) {
	var refuted []*suspicion
	for _, s := range w.suspicions {
		isOther := func(name string) bool { other := w.find(g, name); return other == nil || other.Begun.After(s.Begun) }
		if s.Group == g && !s.Blamed && e.failsElsewhere(s.Begun, isOther) {
			refuted = append(refuted, s)
		}
	}
	if len(refuted) > 0 {
		w.drop("the jobs fail on other nodes too", func(s *suspicion) bool { return slices.Contains(refuted, s) })
		return
	}

	for name, streak := range e.streaks {
		isAccused := e.accuses(name) && (!g.OfAll || streak.owners() >= minOwners)
		isAlone := !g.OfAll && e.failsAlone(name)
		s, last := w.find(g, name), streak.failures[len(streak.failures)-1]
		switch {
		case s == nil && (!isAccused && !isAlone || len(w.suspicions) >= 2*siteapi.MaxSuspects):
			continue
		case s == nil:
			s = &suspicion{Group: g, Partition: last.Partition}
			s.Node, s.Code, s.Since = last.Node, last.Code, streak.since
			w.suspicions = append(w.suspicions, s)
			w.beginTrial(s, e, now)
		case (isAccused || s.Blamed) && len(streak.startedAfter(s.Until)) >= trialFailures:
			w.avoid(s, min(4*s.Period, longestPeriod), now)
		case isAlone && len(streak.startedAfter(s.Until.Add(trialPause))) >= minFailures:
			w.beginTrial(s, e, now)
		}
		s.Failed, s.Job, s.Last = max(s.Failed, len(streak.failures)), last.ID, last.end

		hasFailedAgain := s.Period > firstPeriod
		switch {
		case !isAccused || e.successesSince(s.Begun, s.ranBefore) < minGood || streak.didWell && !hasFailedAgain:
			s.holdsSince = time.Time{}
		case !hasFailedAgain && !e.didWellBeside(name, s.Begun):
			// The first rows of a sweep may have been wrong. The node shows that with the next ones.
			if s.holdsSince = (time.Time{}); s.Until.After(now) {
				s.Until = now
			}
		case s.holdsSince.IsZero():
			s.holdsSince = now
		case !s.Blamed && now.Sub(s.holdsSince) >= settleTime+streak.longest:
			w.blame(s, now)
		}
	}
}

func (w *Watch) beginTrial(s *suspicion, e evidence, now time.Time) {
	s.Begun, s.ranBefore = now, map[string]bool{}
	for _, r := range e.runs {
		if r.end.IsZero() {
			s.ranBefore[r.ID] = true
		}
	}
	w.avoid(s, firstPeriod, now)
}

func (w *Watch) avoid(s *suspicion, period time.Duration, now time.Time) {
	s.Period, s.Until = period, now.Add(period)
	w.logger.Info("jobs keep failing on a node; the site will try to avoid it", "node", s.Node, "code", s.Code, "for", period)
}

// blame alerts the administrator. The jobs of one owner close a node for all only once a day, and not if it works for
// another owner.
func (w *Watch) blame(s *suspicion, now time.Time) {
	s.Blamed, s.Period = true, max(s.Period, blamedPeriod)
	s.Until = later(s.Until, now.Add(blamedPeriod))
	own := ownerOn{machine(s.Node), s.Group.Owner}
	forAll := w.spokeUp[own].IsZero()
	for key, start := range w.succeeded {
		forAll = forAll && (key == own || key.machine != own.machine || start.Before(s.Since))
	}
	if forAll && !s.Group.OfAll {
		s.ForAllUntil, w.spokeUp[own] = now.Add(blamedPeriod), now
	}
	w.logger.Warn("a node may be broken: jobs fail there while similar jobs succeed elsewhere; after repairing "+
		`it, run "consort-agent resume --node NODE"`, "node", s.Node, "code", s.Code, "failed", s.Failed, "job", s.Job)
}

// Avoidances returns the nodes that jobs are to avoid now, the blamed ones first.
func (w *Watch) Avoidances() (all []batch.Avoidance) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	var others []batch.Avoidance
	for _, s := range w.suspicions {
		isSeconded := slices.ContainsFunc(w.suspicions, func(other *suspicion) bool {
			return other.Blamed && !other.Group.OfAll && other.Group.Owner != s.Group.Owner &&
				machine(other.Node) == machine(s.Node)
		})
		a := batch.Avoidance{
			Node: s.Node, Partition: s.Partition, Owner: s.Group.Owner,
			ForAll: s.Group.OfAll || now.Before(s.ForAllUntil) || s.Blamed && isSeconded,
		}
		switch {
		case !now.Before(s.Until):
		case s.Blamed:
			all = append(all, a)
		default:
			others = append(others, a)
		}
	}
	return append(all, others...)
}

// Blamed returns the nodes that the administrator sees, by name. avoided has those that jobs really avoid.
func (w *Watch) Blamed(avoided []string) (all []siteapi.Suspect) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.suspicions {
		if s.Blamed {
			all = append(all, s.Suspect)
		}
	}
	slices.SortStableFunc(all, func(a, b siteapi.Suspect) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), b.Until.Compare(a.Until))
	})
	all = slices.CompactFunc(all, func(a, b siteapi.Suspect) bool { return a.Node == b.Node })
	for i := range all {
		if !slices.Contains(avoided, all[i].Node) || time.Now().After(all[i].Until) {
			all[i].Until = time.Time{}
		}
	}
	return all[:min(len(all), siteapi.MaxSuspects)]
}
