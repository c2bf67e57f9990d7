package sites

import (
	"maps"
	"slices"
	"strings"
	"time"

	"consort/coordinator/peer"
	"consort/shared/siteapi"
)

// One agent works for a site: the one that was started last. Clocks cannot decide that, and neither can one poll,
// because it may have lain in the socket of a stopped node while its process ended. So an agent that seems to be the
// older one is only asked to poll again. It ends when the other agent has proved to be alive, and replaces it when the
// other agent stays silent.

var (
	// ErrDisputed asks an agent to repeat its request.
	ErrDisputed = peer.NewError("disputed", "another agent of this site has asked for jobs; the coordinator is "+
		"checking whether that agent still runs")
	// ErrReplaced ends an agent.
	ErrReplaced = peer.NewError("replaced", "another agent of this site was started later and has replaced this one")
)

const (
	// maxFormerBoots is how many earlier agents of a site are remembered.
	maxFormerBoots = 100

	// An agent is alive after signsOfLife polls with SignGap between them, if the last one is younger than signLife.
	// Late polls arrive all at once.
	signsOfLife = 4
	SignGap     = 500 * time.Millisecond
	signLife    = 2 * time.Second
	// maxSignWait is the silence after which an agent loses a dispute.
	maxSignWait = 10 * time.Second
	// disputeLife is how long a dispute is kept for an agent that does not come again. Agents pause for less.
	disputeLife = time.Minute
)

// dispute counts the polls of the working agent since another agent was turned away.
type dispute struct {
	signs int
	last  time.Time // of the last sign, or of the beginning
	asked time.Time // by the other agent, at last
}

// admit decides whether the sender of a poll works for the site from now on.
func (st *sitePresence) admit(r *siteapi.PollRequest, arrived time.Time) error {
	maps.DeleteFunc(st.disputes, func(_ string, d *dispute) bool { return time.Since(d.asked) > disputeLife })
	if r.Boot == st.poll.Boot && r.Number < st.poll.Number {
		return ErrDisputed // its sender has given up this poll
	}
	if r.Boot == st.boot {
		st.countSign(r)
		return nil
	}

	isOlder := st.seemsOlder(r, arrived)
	if isOlder {
		if err := st.dispute(r.Boot); err != nil {
			return err
		}
	}
	st.former = slices.DeleteFunc(slices.Clone(st.former), func(boot string) bool { return boot == r.Boot })
	if st.boot != "" && !isOlder { // an agent that was only silent becomes the active agent again when it polls
		st.former = append(st.former[max(0, len(st.former)-maxFormerBoots+1):], st.boot)
		st.ignored = 0
	}
	st.disputes = nil
	return nil
}

func (st *sitePresence) seemsOlder(r *siteapi.PollRequest, arrived time.Time) bool {
	if r.Start.Follows(st.poll.Start) {
		return false
	}
	return st.poll.Start.Follows(r.Start) || slices.Contains(st.former, r.Boot) ||
		st.boot != "" && arrived.Before(st.arrived)
}

// dispute returns nil if an agent that seems older may replace the active agent.
func (st *sitePresence) dispute(boot string) error {
	d := st.disputes[boot]
	if d == nil {
		if st.disputes == nil || len(st.disputes) >= maxFormerBoots {
			st.disputes = map[string]*dispute{}
		}
		d = &dispute{last: time.Now()}
		st.disputes[boot] = d
	}
	d.asked = time.Now()

	switch silence := time.Since(d.last); {
	case silence >= maxSignWait:
		return nil
	case d.signs >= signsOfLife && silence < signLife:
		delete(st.disputes, boot)
		return ErrReplaced
	}
	return ErrDisputed
}

func (st *sitePresence) countSign(r *siteapi.PollRequest) {
	for _, d := range st.disputes {
		if strings.HasSuffix(r.Problem, siteapi.AgentStopped) {
			d.signs = 0
		} else if time.Since(d.last) >= SignGap {
			d.signs, d.last = d.signs+1, time.Now()
		}
	}
}

// CheckAgent fails with ErrDisputed if another agent works for the site. boot identifies the agent that asks.
func (p *Presence) CheckAgent(name, boot string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if st := p.sites[name]; st != nil && (st.boot != "" && st.boot != boot || slices.Contains(st.former, boot)) {
		return ErrDisputed
	}
	return nil
}

// AwaitsSign reports whether the agent of a site has to prove that it is alive. Then its polls are held for SignGap.
func (p *Presence) AwaitsSign(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.sites[name].disputes) > 0
}
