package suspect

import (
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	// minFailures is how many equal jobs must fail on a node in a row.
	minFailures = 6
	// minGood is how many equal jobs must do well on other nodes meanwhile.
	minGood = 2
	// maxChance is how likely it may be that so many jobs fail in a row on a healthy node. A sweep has such a chance
	// with each of its rows.
	maxChance = 1e-7
	// minOwners is how many owners the failures must have, if the jobs of all owners are compared.
	minOwners = 3
	// keptEnds is how many ends of equal jobs are remembered.
	keptEnds = 500
	// justBefore is how long before the failures a success on the same node still speaks for that node.
	justBefore = 30 * time.Second
	// sameStart is how far apart the starts of jobs may be that were submitted together.
	sameStart = 2 * time.Second
)

// machine returns what all names of a node have in common. A batch system may add the domain to the host name.
func machine(node string) string {
	if _, err := netip.ParseAddr(node); err == nil {
		return node
	}
	name, _, _ := strings.Cut(strings.ToLower(node), ".")
	return name
}

// run is a job that has ended or still runs. Times are those of the agent's clock.
type run struct {
	*Job
	machine    string
	start, end time.Time // end is zero while it runs
	failed     bool
	excused    bool // it has failed, but not because of its node
}

func (r *run) hasSucceeded() bool { return !r.failed && !r.end.IsZero() }

// history has the last ends of equal jobs, the oldest first.
type history struct {
	ends    []*run
	changed bool // since the last review
}

func (h *history) add(r run) {
	h.ends, h.changed = append(slices.Delete(h.ends, 0, max(0, len(h.ends)+1-keptEnds)), &r), true
}

func (h *history) last() time.Time { return h.ends[len(h.ends)-1].end }

func (h *history) failures() (n int) {
	for _, r := range h.ends {
		if r.failed && !r.excused {
			n++
		}
	}
	return n
}

// failuresInRow returns how many of the last ends on a machine are failures that count.
func (h *history) failuresInRow(machine string) (n int) {
	for _, r := range slices.Backward(h.ends) {
		if r.machine != machine {
			continue
		}
		if !r.failed || r.excused {
			break
		}
		n++
	}
	return n
}

// excuse takes the failures on a machine out of its streak.
func (h *history) excuse(machine string) {
	for i := range h.ends {
		h.ends[i].excused = h.ends[i].excused || h.ends[i].machine == machine
	}
}

// streak is the failures on one node that have started after the last job which did well there.
type streak struct {
	failures []*run
	since    time.Time     // the first start
	longest  time.Duration // that one of them has run
	didWell  bool          // the node ran such jobs well until then, so the values of the later ones may be the cause
}

// outlives reports whether a job still runs long after the time in which the others have failed. It counts as doing
// well: its success may be hours away, and until then a broken node would take all waiting jobs.
func (s *streak) outlives(r *run) bool { return r.end.IsZero() && r.Ran > 2*s.longest+3*time.Second }

func (s *streak) startedAfter(t time.Time) []*run {
	return slices.DeleteFunc(slices.Clone(s.failures), func(r *run) bool { return !r.start.After(t) })
}

func (s *streak) owners() int {
	all := map[string]bool{}
	for _, r := range s.failures {
		all[r.Owner] = true
	}
	return len(all)
}

// newStreak returns the streak in the runs of one node, or nil.
func newStreak(runs []*run) *streak {
	s := &streak{}
	s.failures = slices.DeleteFunc(slices.Clone(runs), func(r *run) bool { return !r.failed || r.excused })
	if len(s.failures) == 0 {
		return nil
	}
	var lastStart, lastEnd time.Time
	for _, r := range runs {
		if r.hasSucceeded() {
			lastStart, lastEnd = later(lastStart, r.start), later(lastEnd, r.end)
		}
	}
	for _, r := range s.startedAfter(lastStart) {
		s.longest = max(s.longest, r.Ran)
	}
	for _, r := range runs {
		if s.outlives(r) {
			lastStart, s.didWell = later(lastStart, r.start), true
		}
	}
	if s.failures = s.startedAfter(lastStart); len(s.failures) == 0 {
		return nil
	}
	s.since = slices.MinFunc(s.failures, func(a, b *run) int { return a.start.Compare(b.start) }).start
	s.didWell = s.didWell || lastEnd.After(s.since.Add(-justBefore))
	return s
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// evidence is all that is known about equal jobs.
type evidence struct {
	runs    []*run
	streaks map[string]*streak // by machine
}

func newEvidence(runs []*run) evidence {
	byMachine := map[string][]*run{}
	for _, r := range runs {
		byMachine[r.machine] = append(byMachine[r.machine], r)
	}
	e := evidence{runs, map[string]*streak{}}
	for name, own := range byMachine {
		if s := newStreak(own); s != nil {
			e.streaks[name] = s
		}
	}
	return e
}

func (e evidence) failsAll(machine string) bool {
	s := e.streaks[machine]
	return s != nil && len(s.failures) >= minFailures
}

// failsAlone reports whether a node fails all jobs, while hardly any have failed on other nodes lately. These may just
// have had none: a node that fails jobs at once is always free.
func (e evidence) failsAlone(machine string) bool {
	if !e.failsAll(machine) {
		return false
	}
	failures, elsewhere := e.streaks[machine].failures, 0
	since := failures[len(failures)-minFailures].start.Add(-firstPeriod)
	for _, r := range e.runs {
		if r.failed && r.machine != machine && r.end.After(since) {
			elsewhere++
		}
	}
	return elsewhere < trialFailures
}

// didWellBeside reports whether a job has succeeded elsewhere that started along with the failures on a node, and
// before a time. So it is likely that their values were alike.
func (e evidence) didWellBeside(machine string, before time.Time) bool {
	since := e.streaks[machine].since.Add(-sameStart)
	return slices.ContainsFunc(e.runs, func(r *run) bool {
		return r.hasSucceeded() && r.machine != machine && r.start.After(since) && r.start.Before(before)
	})
}

// successesSince counts the jobs that have started after a time and have succeeded, without some ids.
func (e evidence) successesSince(t time.Time, without map[string]bool) (n int) {
	for _, r := range e.runs {
		if r.hasSucceeded() && r.start.After(t) && !without[r.ID] {
			n++
		}
	}
	return n
}

// tally counts how jobs have fared.
type tally struct{ good, failed int }

// failureRate estimates the chance that the next job fails. After few jobs it is far from 0.
func (t tally) failureRate() float64 { return float64(t.failed+1) / float64(t.good+t.failed+2) }

// accuses reports whether a node fails more jobs than chance explains, by how they fare on other nodes. Other
// nodes that fail all jobs are left out, unless they are the majority.
func (e evidence) accuses(machine string) bool {
	if !e.failsAll(machine) {
		return false
	}
	s := e.streaks[machine]
	var ever, meanwhile tally
	active, failing := map[string]bool{}, 0
	for _, r := range e.runs {
		tallies := []*tally{&ever}
		if r.end.IsZero() || r.end.After(s.since) {
			active[r.machine], tallies = true, append(tallies, &meanwhile)
		}
		if e.failsAll(r.machine) {
			continue
		}
		for _, t := range tallies {
			if r.failed {
				t.failed++
			} else if !r.end.IsZero() || s.outlives(r) {
				t.good++
			}
		}
	}
	for name := range active {
		if e.failsAll(name) {
			failing++
		}
	}
	chance := math.Pow(max(ever.failureRate(), meanwhile.failureRate()), float64(len(s.failures)))
	return 2*failing <= len(active) && meanwhile.good >= minGood && chance <= maxChance
}

// failsElsewhere reports whether most jobs have failed that started after a time on the machines that count.
func (e evidence) failsElsewhere(since time.Time, counts func(machine string) bool) bool {
	var t tally
	for _, r := range e.runs {
		switch {
		case !r.start.After(since) || !counts(r.machine):
		case r.failed:
			t.failed++
		default:
			t.good++
		}
	}
	return t.failed >= trialFailures && t.failed > 2*t.good
}
