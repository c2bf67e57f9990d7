package replica

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// slowVoter is how long the leader waits for the voters that answered last time, before it asks all.
const slowVoter = 25 * time.Millisecond

// confirmTerm proves that there was no leader of a later term when it was called: a majority of the voters has no later
// term. witness is a node that has just said so, or empty.
//
// Raft's VerifyLeader is not used. It also counts answers to earlier heartbeats, which a leader finds after a pause, and
// it waits while the log is written.
func (r *Replica) confirmTerm(ctx context.Context, l *leadership, witness string) error {
	voters := r.otherVoters()
	needed := (len(voters) + 1) / 2 // in addition to this node
	if i := slices.IndexFunc(voters, func(m Member) bool { return m.ID == witness }); i >= 0 {
		voters, needed = slices.Delete(voters, i, i+1), needed-1
	}
	if needed > 0 {
		ctx, cancel := endWith(ctx, l.ctx)
		defer cancel()
		if _, err := r.askTerms(ctx, voters, needed, l.term); err != nil {
			return err
		}
	}
	if !r.stillLeads(l) {
		return ErrNotLeader
	}
	return nil
}

// askTerms returns the ids of the first voters that have no later term than term.
func (r *Replica) askTerms(ctx context.Context, voters []Member, needed int, term uint64) (agreed []string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan string, len(voters)) // the id, or "" for no
	ask := func(voters []Member) {
		for _, m := range voters {
			go func() { answers <- r.askTerm(ctx, m, term) }()
		}
	}
	voters = r.quickFirst(voters)
	ask(voters[:needed])
	rest, slow := voters[needed:], time.After(slowVoter)

	for open := len(voters); len(agreed) < needed; {
		if len(agreed)+open < needed {
			return nil, fmt.Errorf("%w: most voters do not answer, or have another leader", ErrNotLeader)
		}
		select {
		case id := <-answers:
			if open--; id != "" {
				agreed = append(agreed, id)
				continue
			}
		case <-slow:
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: most voters do not answer", ErrNotLeader)
		}
		ask(rest)
		rest = nil
	}
	r.quickVoters.Store(&agreed)
	return agreed, nil
}

// quickFirst moves the voters that answered last time to the front.
func (r *Replica) quickFirst(voters []Member) []Member {
	quick, next := r.quickVoters.Load(), 0
	for i, m := range voters {
		if quick != nil && slices.Contains(*quick, m.ID) {
			voters[next], voters[i] = m, voters[next]
			next++
		}
	}
	return voters
}

func (r *Replica) askTerm(ctx context.Context, m Member, term uint64) (id string) {
	if answer, err := r.cfg.Peer.Call(ctx, m.At(), callTerm, nil); err == nil && isAtMost(answer, term) {
		return m.ID
	}
	return ""
}

// handleTerm answers all nodes: a leader may be newer than this node's configuration.
func (r *Replica) handleTerm(context.Context, string, []byte) ([]byte, error) {
	return r.encodedTerm(), nil
}

func (r *Replica) encodedTerm() []byte {
	return binary.BigEndian.AppendUint64(nil, r.raft.CurrentTerm())
}

func isAtMost(encoded []byte, term uint64) bool {
	return len(encoded) == 8 && binary.BigEndian.Uint64(encoded) <= term
}
