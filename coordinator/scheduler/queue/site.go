package queue

import (
	"consort/coordinator/shape"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// site is a site with its policy, its room and its runs.
type site struct {
	shape.Site
	stale   bool // its policy distinguishes jobs that are still in one line
	offline bool

	free   siteapi.Capacity
	ended  siteapi.Capacity // room of ended runs that the site has not offered yet
	runs   map[*run]struct{}
	inputs inputs
	report report
	kept
	moving
	experience

	// What the site's policy says about the kinds, one bit for each number.
	known, accepted []uint64
	queueOf         map[*kind]int // see shape.Shape.QueueIndex
}

// site returns a site. One that has not reported accepts no jobs.
func (q *Queue) site(name string) *site {
	s := q.sites[name]
	if s == nil {
		s = &site{
			Site: shape.Site{Name: name, Poll: &siteapi.PollRequest{}}, offline: true, runs: map[*run]struct{}{},
			queueOf: map[*kind]int{},
			moving:  moving{private: map[string]siteapi.Capacity{}, trials: map[string]struct{}{}},
		}
		q.sites[name] = s
	}
	return s
}

// SetSite sets what a site reported last, and its free room to nothing.
func (q *Queue) SetSite(s shape.Site) {
	known := q.site(s.Name)
	known.Site, known.offline = s, false
	known.forget()
	q.changes++
	if q.stale || q.addRules(&s) { // Rebuild adds all rules, so there is no need to collect more before it
		known.stale, q.stale = true, true
	}
	q.Withdraw(s.Name)
}

// addRules makes kinds distinguish what the rules of a site look at. It reports whether this changes kinds.
func (q *Queue) addRules(s *shape.Site) (changed bool) {
	changed = q.rules.Add(s.Poll)
	if s.MayUse != nil || s.OverBudget != nil || ids.IsPersonal(s.Name) {
		changed = q.rules.SeparateOwners() || changed
	}
	if s.Downtime != nil {
		changed = q.rules.SeparateRunLimits() || changed
	}
	return changed
}

// NearDowntime replaces the downtime of a site by the same one at a later time.
func (q *Queue) NearDowntime(name string, d *shape.Downtime) {
	s := q.site(name)
	s.Downtime = d
	s.forget()
	q.changes++
}

// SetOffline withdraws the room of a site that does not report any more. Its runs still count for their owners.
func (q *Queue) SetOffline(name string) {
	if s := q.sites[name]; s != nil && !s.offline {
		q.Withdraw(name)
		s.release()
		s.offline = true
		delete(q.starting, s)
	}
}

// Withdraw takes back the free room of a site.
func (q *Queue) Withdraw(name string) {
	if s := q.sites[name]; s != nil {
		s.free = siteapi.Capacity{}
		delete(q.open, s)
	}
}

// AddRoom gives a site the room of a job back that it offered and that was put back.
func (q *Queue) AddRoom(name string, room siteapi.Capacity) {
	if s := q.sites[name]; s != nil {
		s.free = s.free.Plus(room)
		q.open[s] = struct{}{}
	}
}

// forget makes the site decide again about all kinds.
func (s *site) forget() {
	clear(s.known)
	clear(s.queueOf)
}

// accepts reports whether the site's policy allows jobs of a kind, and whether it could ever have room for them.
func (s *site) accepts(k *kind) bool {
	word, bit := k.number/64, uint64(1)<<(k.number%64)
	if word >= len(s.known) {
		s.known = append(s.known, make([]uint64, word+1-len(s.known))...)
		s.accepted = append(s.accepted, make([]uint64, word+1-len(s.accepted))...)
	}
	if s.known[word]&bit == 0 {
		s.known[word] |= bit
		s.accepted[word] &^= bit
		if k.shape.Accepts(&s.Site) {
			s.accepted[word] |= bit
		}
	}
	return s.accepted[word]&bit != 0
}

// isFull reports whether the site has no room for a job that needs a slot and a core.
func (s *site) isFull() bool {
	return !siteapi.Capacity{Slots: 1, Cores: 1}.Fits(s.free, s.Poll.Total)
}

// takesNoJob is isFull, except at a personal site, where a job for Slurm needs no room.
func (q *Queue) takesNoJob(s *site) bool {
	if _, hasOffer := q.open[s]; hasOffer && ids.IsPersonal(s.Name) {
		return false
	}
	return s.isFull()
}
