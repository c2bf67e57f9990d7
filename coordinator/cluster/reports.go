package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"consort/coordinator/peer"
	"consort/coordinator/replica"
	"consort/shared/config"
	"consort/shared/retry"
	"consort/shared/userapi"
)

const (
	callReport = "cluster/report"
	// reportTimeout is how long a node may take to answer before it counts as unreachable.
	reportTimeout = 3 * time.Second
	// maxClockOffset is by how much the clocks of two nodes may differ.
	maxClockOffset = time.Minute
)

// report is what a node says about itself.
type report struct {
	Version      string
	Level        uint32
	Applied      uint64
	Free         uint64
	Clock        time.Time
	Store        string   // settings of its file store
	StoreProblem string   // why it cannot use that store
	Unfit        string   // why it should not lead, or ""
	Unreached    []string // nodes that did not answer its last question

	Damaged     bool                `json:",omitempty"` // its state is damaged, so it stops
	DiskProblem string              `json:",omitempty"`
	Attention   []userapi.Attention `json:",omitempty"` // what only this node knows
}

// contact is the last report of a node.
type contact struct {
	report
	received  time.Time     // zero: there was none
	offset    time.Duration // by which its clock was ahead of this node's
	reachable bool          // it has answered the last question
}

// node is a member with its last report.
type node struct {
	replica.Member
	contact
}

// problem returns why the node cannot lead, or "".
func (n *node) problem() string {
	switch {
	case n.Damaged:
		return "it has found damage in its state, and is stopping"
	case !n.reachable:
		return "it does not answer"
	case !n.Voter:
		return "it has not caught up yet, and has no vote"
	}
	return n.Unfit
}

// contacts has the last reports of the other nodes.
type contacts struct {
	mu     sync.Mutex
	byNode map[string]contact
}

func (c *contacts) of(members []replica.Member) []node {
	c.mu.Lock()
	defer c.mu.Unlock()
	nodes := make([]node, len(members))
	for i, m := range members {
		nodes[i] = node{m, c.byNode[m.ID]}
	}
	return nodes
}

// set stores the result of a question. Without an answer, the last report stays.
func (c *contacts) set(id string, now contact) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !now.reachable {
		now = c.byNode[id]
		now.reachable = false
	}
	c.byNode[id] = now
}

func (s *Service) handleReport(context.Context, string, none) (report, error) {
	return s.ownReport(), s.cfg.Replica.Err()
}

func (s *Service) ownReport() report {
	free, diskProblem := s.cfg.Disk()
	r := report{
		Version: s.cfg.Self.Version, Level: s.cfg.Self.Level, Applied: s.cfg.Replica.Status().Applied, Free: free,
		Clock: s.cfg.WallClock(), Unfit: s.clockProblem(), Store: s.cfg.Files.String(),
		StoreProblem: s.cfg.Files.Problem(), DiskProblem: diskProblem, Attention: s.cfg.OwnLines(),
		Damaged: s.damaged.Load(),
	}
	for _, n := range s.contacts.of(s.cfg.Replica.Others()) {
		if !n.reachable {
			r.Unreached = append(r.Unreached, n.ID)
		}
	}
	if s.cutOff.Load() {
		r.Unfit = "most nodes cannot connect to it; check its firewall"
	}
	if r.Unfit == "" {
		r.Unfit = diskProblem
	}
	return r
}

// ReportDamage gives the other nodes time to read that this node stops because its state is damaged. They keep its last
// report, and show it to operators.
func (s *Service) ReportDamage(ctx context.Context) {
	s.damaged.Store(true)
	if len(s.cfg.Replica.Others()) > 0 {
		_ = retry.Sleep(ctx, reportTimeout)
	}
}

// isCutOff reports whether most voters answer a node, but cannot call it. Raft lets such a node lead, because only the
// leader calls. But no other node could pass on a request, or fetch a copy of a file.
func isCutOff(self string, nodes []node) bool {
	voters, _ := countVoters(nodes)
	failing := 0
	for _, n := range nodes {
		if n.Voter && n.reachable && slices.Contains(n.Unreached, self) {
			failing++
		}
	}
	return failing > voters/2
}

// Runs reports whether a node answers at an address.
func Runs(ctx context.Context, port *peer.Port, addr string) bool {
	_, err := askReport(ctx, port, addr)
	return err == nil
}

func askReport(ctx context.Context, port *peer.Port, addr string) (report, error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return peer.CallJSON[report](ctx, port, addr, callReport, none{})
}

// askAll returns all members with new reports.
func (s *Service) askAll(ctx context.Context) []node {
	var questions sync.WaitGroup
	for _, m := range s.cfg.Replica.Others() {
		questions.Go(func() {
			asked := time.Now()
			r, err := askReport(ctx, s.cfg.Port, m.At())
			if ctx.Err() == nil {
				offset := r.Clock.Sub(s.cfg.WallClock().Add(-time.Since(asked) / 2))
				s.contacts.set(m.ID, contact{r, time.Now(), offset, err == nil})
				s.cfg.Replica.SetMayLead(s.clockProblem() == "")
			}
		})
	}
	questions.Wait()
	return s.lastKnown()
}

// lastKnown returns all members with their last reports.
func (s *Service) lastKnown() []node {
	s.contacts.set(s.cfg.Self.Id, contact{report: s.ownReport(), received: time.Now(), reachable: true})
	return s.contacts.of(s.cfg.Replica.Members())
}

func (s *Service) clockProblem() string { return clockProblem(s.contacts.of(s.cfg.Replica.Others())) }

// clockProblem returns a text if most voters agree on a time that is not that of this node. Without such a majority it
// is unknown which clock is right, and some node must lead.
func clockProblem(others []node) string {
	voters, _ := countVoters(others)
	for _, n := range others {
		agreeing := 0
		for _, other := range others {
			if other.Voter && other.reachable && other.offset.Abs() > maxClockOffset &&
				(other.offset-n.offset).Abs() <= maxClockOffset {
				agreeing++
			}
		}
		if agreeing > (voters+1)/2 {
			return fmt.Sprintf("its clock differs from that of most nodes by %s; check NTP",
				config.Duration(n.offset.Abs().Round(time.Second)).Text())
		}
	}
	return ""
}
