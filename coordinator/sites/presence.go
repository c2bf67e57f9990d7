package sites

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"consort/coordinator/watch"
	"consort/shared/queuestatus"
	"consort/shared/siteapi"
)

// distrustTime is how long a site gets no jobs that polls but does not confirm its leases. Meanwhile other sites get
// the jobs.
const distrustTime = 5 * time.Minute

// Presence has what the polls of the sites show: which agent works for a site, since when it has been silent, and how
// much room it offers. It is in the memory of the leader, which gets all polls. Other nodes keep a copy to show it to
// users (presencecopy.go).
type Presence struct {
	offlineAfter time.Duration // silence after which a site counts as offline
	serverURL    func() string // from which sites download the agent
	created      time.Time
	hub          *watch.Hub
	changes      *watch.Changes // by the name of the site
	version      atomic.Uint64

	mu          sync.Mutex
	sites       map[string]*sitePresence
	leading     bool
	leaderSince time.Time           // or since the end of a pause; see WatchPauses
	ran         time.Time           // when the process was last seen to run; zero: it is not watched
	offers      uint64              // so far
	fresh       map[string]struct{} // sites with offers that the scheduler has not seen
}

// sitePresence is the presence of one site.
type sitePresence struct {
	boot          string    // of the agent that works for the site; empty before its first poll in this term
	arrived       time.Time // when its newest poll reached a node
	former        []string  // boots of the agents before it, the newest last
	seen          time.Time
	reported      time.Time // like arrived, but other nodes have it too
	poll          siteapi.PollRequest
	waiting       int              // open polls that wait for work
	waitsAtLeader bool             // in a copy: the leader has such a poll
	free          siteapi.Capacity // what is left of the newest offer
	offer         uint64           // number of the newest offer
	grants        Grants
	compared      time.Time // when its attempts were last compared with the state

	unconfirmed time.Time // when a lease was taken back that it had not confirmed; zero: it is trusted
	ignored     int       // how often in a row that happened although it polled
	lastIgnored time.Time

	outdated string    // see drainIfOutdated
	reminded time.Time // see remind

	disputes map[string]*dispute // by the boot of the agent that was turned away
}

func (st *sitePresence) isDistrusted() bool {
	return !st.unconfirmed.IsZero() && time.Since(st.unconfirmed) < distrustTime
}

// answers returns the newest poll. While the site gets no jobs because it did not confirm a lease, the poll says so.
func (st *sitePresence) answers() *siteapi.PollRequest {
	if !st.isDistrusted() {
		return &st.poll
	}
	poll := st.poll
	poll.Drain, poll.Problem = true, "it did not confirm the last job that it was given, so it gets no jobs for a "+
		"few minutes"
	if st.ignored <= 1 {
		poll.Problem = "it did not confirm the last job that it was given, so it gets no jobs until its agent " +
			"connects again"
	}
	return &poll
}

// Grants counts the grants of leases to a site that have begun and that are done, with any result.
type Grants struct{ begun, done int }

// NewPresence returns an empty Presence. A site counts as offline if it has not polled for the time offlineAfter.
func NewPresence(offlineAfter time.Duration, hub *watch.Hub, serverURL func() string) *Presence {
	return &Presence{offlineAfter: offlineAfter, hub: hub, sites: map[string]*sitePresence{}, leaderSince: time.Now(),
		fresh: map[string]struct{}{}, changes: watch.NewChanges(), created: time.Now(), serverURL: serverURL}
}

// BeginTerm is called when this node becomes the leader. The silence of all sites is measured from now on.
func (p *Presence) BeginTerm() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leading, p.leaderSince = true, time.Now()
	for _, st := range p.sites {
		st.boot, st.waitsAtLeader, st.disputes = "", false, nil // the site may have got a new agent under another leader
	}
}

// EndTerm is called when this node does not lead any more.
func (p *Presence) EndTerm() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leading = false
}

// change returns the presence of a site, for a change that other nodes should see. The caller holds mu.
func (p *Presence) change(name string) *sitePresence {
	if p.sites[name] == nil {
		p.sites[name] = &sitePresence{}
	}
	p.changes.Mark(name)
	p.version.Add(1)
	return p.sites[name]
}

// Version returns a number that changes with each poll.
func (p *Presence) Version() uint64 { return p.version.Load() }

// StorePoll stores a poll of the agent that works for a site. Other agents get ErrDisputed or ErrReplaced. arrived is
// when the poll reached a node: a new leader gets waiting polls in any order. An outdated agent can get
// ErrDisputed although its poll is stored.
func (p *Presence) StorePoll(name string, r siteapi.PollRequest, arrived time.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	st := p.change(name)
	if st.boot != "" && st.boot != r.Boot {
		p.hub.Publish([]watch.Event{{Site: name}}) // ends the polls of the other agent
	}
	if err := st.admit(&r, arrived); err != nil {
		return err
	}
	if st.ignored <= 1 { // a cut line explains that
		st.unconfirmed = time.Time{}
	}
	if st.boot != r.Boot {
		st.reminded = time.Time{}
	}
	st.outdated = p.drainIfOutdated(name, &r)
	st.boot, st.arrived, st.seen, st.poll = r.Boot, arrived, time.Now(), r
	st.reported = arrived
	return st.remind()
}

// Poll returns the newest poll of a site that has polled since this process was started.
func (p *Presence) Poll(name string) *siteapi.PollRequest {
	p.mu.Lock()
	defer p.mu.Unlock()
	poll := p.sites[name].poll
	return &poll
}

// MarkCompared remembers that a site's attempts were compared with the state.
func (p *Presence) MarkCompared(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sites[name].compared = time.Now()
}

// MarkConfirmed remembers that a site has confirmed a lease.
func (p *Presence) MarkConfirmed(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if st := p.sites[name]; st != nil {
		st.unconfirmed, st.ignored = time.Time{}, 0
	}
}

// MarkUnconfirmed remembers that a site has not confirmed a lease in time. The scheduler does not use its offers until
// it polls again. If it has polled and yet ignored leases twice in a row, that lasts for distrustTime.
func (p *Presence) MarkUnconfirmed(name string, granted time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sites[name] == nil {
		return
	}
	st := p.change(name)
	if st.arrived.After(granted) && granted.After(st.lastIgnored) { // leases that were open together count once
		st.ignored, st.lastIgnored = st.ignored+1, time.Now()
	}
	st.unconfirmed = time.Now()
}

// Compared reports whether a site's attempts were compared with the state since this node leads.
func (p *Presence) Compared(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	st := p.sites[name]
	return st != nil && !st.compared.Before(p.leaderSince)
}

// Silence returns for how long a site has not polled. It is at most the time since this node leads, so that a new
// leader gives every site time to report.
func (p *Presence) Silence(name string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.skipPause() // the caller may wake before WatchPauses
	st := p.sites[name]
	switch {
	case st == nil || st.seen.Before(p.leaderSince):
		return time.Since(p.leaderSince)
	case st.waiting > 0:
		return 0
	}
	return time.Since(st.seen)
}

// SilentSince returns since when a site has been offline. It is the zero time if the site is online, or has not polled
// since this process was started.
func (p *Presence) SilentSince(name string) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if st := p.sites[name]; st != nil && !p.online(st) {
		return st.seen
	}
	return time.Time{}
}

// Offline reports whether a site is known to be offline, and for how long at least. A site that has not polled since
// this process was started gets the usual time to do so. enrolled is the time since its enrolment.
func (p *Presence) Offline(name string, enrolled time.Duration) (silence time.Duration, offline bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if st := p.sites[name]; st != nil {
		return time.Since(st.seen), !p.online(st)
	}
	silence = min(enrolled, time.Since(p.created))
	return silence, silence >= p.offlineAfter
}

// IsOnline reports whether a site is online.
func (p *Presence) IsOnline(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	st := p.sites[name]
	return st != nil && p.online(st)
}

func (p *Presence) online(st *sitePresence) bool {
	return st.waiting > 0 || st.waitsAtLeader || time.Since(st.seen) < p.offlineAfter
}

// Online yields the sites that are online with their newest polls, by name. The loop must not call Presence.
func (p *Presence) Online() iter.Seq2[string, *siteapi.PollRequest] {
	return func(yield func(string, *siteapi.PollRequest) bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, name := range slices.Sorted(maps.Keys(p.sites)) {
			if st := p.sites[name]; p.online(st) && !yield(name, st.answers()) {
				return
			}
		}
	}
}

// Grants returns the current count of a site's grants, for a later Offer.
func (p *Presence) Grants(name string) Grants {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sites[name].grants
}

// Offer lets the scheduler use a site's free room until Withdraw.
//
// It returns false if leases are being granted to the site, or were granted since the caller read their count. The
// agent has not counted these leases yet, so free is too large. When they are done, the site gets an event, and the
// caller must compare its attempts with the state again.
func (p *Presence) Offer(name string, free siteapi.Capacity, before Grants) bool {
	p.mu.Lock()
	st := p.sites[name]
	if st.grants != before || before.begun != before.done {
		p.mu.Unlock()
		return false
	}
	p.change(name).waiting++
	p.offers++
	st.free, st.offer = free, p.offers
	p.fresh[name] = struct{}{}
	p.mu.Unlock()
	p.hub.Publish([]watch.Event{{}})
	return true
}

// Withdraw ends an offer when its poll is answered.
func (p *Presence) Withdraw(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	st := p.change(name)
	st.waiting--
	st.seen = time.Now()
}

// Offer is the free room at a site with an open poll.
type Offer struct {
	Site    string
	Number  uint64 // identifies the offer
	Free    siteapi.Capacity
	Poll    *siteapi.PollRequest // must not be changed
	Arrived time.Time            // of the poll
}

// Offers returns the offers since the last call or, with all, every offer.
func (p *Presence) Offers(all bool) []Offer {
	p.mu.Lock()
	defer p.mu.Unlock()
	names := p.fresh
	p.fresh = map[string]struct{}{}
	if all {
		for name := range p.sites {
			names[name] = struct{}{}
		}
	}
	var found []Offer
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if st := p.sites[name]; st.waiting > 0 && !st.isDistrusted() {
			poll := st.poll
			found = append(found, Offer{name, st.offer, st.free, &poll, st.arrived})
		}
	}
	return found
}

// IsOffering reports whether an offer can still be used, and its site wants further jobs.
func (p *Presence) IsOffering(name string, offer uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sites[name].hasOffer(offer)
}

// hasOffer also looks at the newest poll: an agent that stops sends one more, while its earlier poll is still held.
func (st *sitePresence) hasOffer(offer uint64) bool {
	return st.waiting > 0 && st.offer == offer && !st.isDistrusted() && !st.poll.Drain
}

// BeginGrant takes room from an offer, before leases are granted. It returns false if the offer has ended or cannot
// be used. Otherwise the caller must grant the leases and then call GrantDone.
func (p *Presence) BeginGrant(name string, offer uint64, room siteapi.Capacity) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	st := p.sites[name]
	if !st.hasOffer(offer) {
		return false
	}
	st.free = st.free.Minus(room)
	st.grants.begun++
	return true
}

// GrantDone ends a grant that began with BeginGrant, and wakes the polls of the site.
func (p *Presence) GrantDone(name string) {
	p.mu.Lock()
	p.sites[name].grants.done++
	p.mu.Unlock()
	p.hub.Publish([]watch.Event{{Site: name}})
}

// Status is the current status of a site.
type Status struct {
	Online       bool
	LastSeen     time.Time
	Version      string           // of the agent
	Outdated     string           // that the agent is too old for new jobs, and how to upgrade it; or ""
	Batch        string           // its batch system
	Total, Free  siteapi.Capacity // Free: see queuestatus.FreeRoom
	OpenAttempts int
	Problem      string   // the site's message why it accepts no jobs, or ""
	Tags         []string // words by which users choose sites
	Unprotected  string   // what jobs can do with the site's key and policy, or ""
	BlockedRules []string // the site's messages why some of its rules get no jobs

	Suspects []siteapi.Suspect // nodes that may be broken

	ReportAge time.Duration // of the newest poll
	queues    []siteapi.BatchQueue
}

// Status returns the status of a site from its polls. It is empty if the site has not polled since this process was
// started.
func (p *Presence) Status(name string) Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	st := p.sites[name]
	if st == nil {
		return Status{}
	}
	queues := queuestatus.InUse(&st.poll)
	return Status{
		Online: p.online(st), LastSeen: st.seen, Version: st.poll.Version, Batch: st.poll.BatchSystem,
		Outdated: st.outdated,
		Total:    st.poll.Total, Problem: st.answers().Problem, Tags: st.poll.Tags,
		Free:      queuestatus.FreeRoom(st.poll.Free, queues, st.reportAge()),
		ReportAge: st.reportAge(), queues: queues,
		Unprotected: st.poll.Unprotected, BlockedRules: blockedRules(&st.poll),
		Suspects: st.poll.Suspects[:min(len(st.poll.Suspects), siteapi.MaxSuspects)],
	}
}

// maxBlocked is how many different problems of a site's rules are shown.
const maxBlocked = 20

// blockedRules returns the different problems of a site's rules, except the problem of the whole site.
func blockedRules(poll *siteapi.PollRequest) (all []string) {
	for i := range poll.Accepts {
		text := poll.Accepts[i].Problem
		if text != "" && text != poll.Problem && len(all) < maxBlocked && !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return all
}
