package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"consort/coordinator/peer"
)

// ErrNotMember is the answer to a call of a node that is not in Raft's configuration.
var ErrNotMember = peer.NewError("not-member", "the calling node is not a member of the cluster")

// Member is a node in Raft's configuration.
type Member struct {
	ID      string
	Address string // host:port of its peer port
	Voter   bool   // false while a new node catches up
}

// At returns the address for calls to the member.
func (m Member) At() string { return peer.At(m.ID, m.Address) }

// Members returns the members by the latest configuration in this node's log, which may not be committed.
func (r *Replica) Members() []Member { return membersOf(r.raft.GetConfiguration().Configuration()) }

func membersOf(c raft.Configuration) []Member {
	members := make([]Member, len(c.Servers))
	for i, s := range c.Servers {
		_, address := peer.Split(string(s.Address))
		members[i] = Member{ID: string(s.ID), Address: address, Voter: s.Suffrage == raft.Voter}
	}
	return members
}

// Member returns one of Members.
func (r *Replica) Member(id string) (Member, bool) {
	for _, m := range r.Members() {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// Others returns Members without this node.
func (r *Replica) Others() []Member {
	return slices.DeleteFunc(r.Members(), func(m Member) bool { return m.ID == r.cfg.Identity.Node })
}

func (r *Replica) otherVoters() []Member {
	return slices.DeleteFunc(r.Others(), func(m Member) bool { return !m.Voter })
}

// CommittedMembers returns the members on which the cluster has agreed. It is a linearizable read.
func (r *Replica) CommittedMembers(ctx context.Context) ([]Member, error) {
	if err := r.WaitRead(ctx); err != nil {
		return nil, err
	}
	_, stored := r.cfg.Machine.Configuration()
	return membersOf(raft.DecodeConfiguration(stored)), nil
}

// FromMembers returns a handler that refuses the calls of all but members. A removed node still has its certificate.
func (r *Replica) FromMembers(h peer.Handler) peer.Handler {
	return func(ctx context.Context, caller string, request []byte) ([]byte, error) {
		if _, ok := r.Member(caller); !ok {
			return nil, ErrNotMember
		}
		return h(ctx, caller, request)
	}
}

// SaveMember adds a member, changes its address, or makes it a voter. A voter stays one. Only the leader can do this.
func (r *Replica) SaveMember(ctx context.Context, m Member) error {
	add := r.raft.AddNonvoter
	if m.Voter {
		add = r.raft.AddVoter
	}
	return classifyRaftError(r.callRaft(ctx, func() error {
		return add(raft.ServerID(m.ID), raft.ServerAddress(m.At()), 0, r.cfg.Timeout).Error()
	}))
}

// RemoveMember removes another member. Only the leader can do this.
func (r *Replica) RemoveMember(ctx context.Context, id string) error {
	return classifyRaftError(r.callRaft(ctx, func() error {
		return r.raft.RemoveServer(raft.ServerID(id), 0, r.cfg.Timeout).Error()
	}))
}

// SetMayLead sets whether this node is a candidate in elections. It votes in any case.
func (r *Replica) SetMayLead(may bool) { r.mustNotLead.Store(!may) }

// Transfer makes another voter the leader. Only the leader can do this. No command gets an unknown outcome: those in the
// log are applied first, and the others wait and go to the new leader.
func (r *Replica) Transfer(ctx context.Context, to Member) error {
	select {
	case r.appending <- struct{}{}:
		defer func() { <-r.appending }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if r.lastGroup != nil {
		select {
		case <-r.lastGroup:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	err := r.callRaft(ctx, func() error {
		return r.raft.LeadershipTransferToServer(raft.ServerID(to.ID), raft.ServerAddress(to.At())).Error()
	})
	if err != nil {
		return fmt.Errorf("%w: transfer the leadership to node %s: %w", ErrNotLeader, to.ID, err)
	}
	return nil
}

// transferToAny makes a voter the leader that answers now. Raft's own choice can be a node that is off.
func (r *Replica) transferToAny(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*r.cfg.ElectionTimeout)
	defer cancel()
	answered, err := r.askTerms(ctx, r.otherVoters(), 1, r.raft.CurrentTerm())
	if err != nil {
		return err
	}
	to, _ := r.Member(answered[0])
	return r.Transfer(ctx, to)
}
