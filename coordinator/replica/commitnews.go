package replica

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// commitNews has the newest entry that the leader has called committed in an answer to this follower.
//
// Raft reports commits to followers only with the next entries, or after 50 to 100 ms. On a quiet cluster each change and
// the read after it would wait that long. So the follower gives its own Raft the message that the leader would send.
type commitNews struct {
	changed chan struct{} // of capacity 1: the news or the log has changed

	mu     sync.Mutex
	newest committed
}

// committed is an entry that the leader of a term has committed.
type committed struct {
	leader      string // address
	term, index uint64
}

// encodeCommitted returns the first bytes of an answer of the leader.
func encodeCommitted(term, index uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, term), index)
}

// read takes the news from an answer of the leader. It returns the index, and the rest of the answer.
func (n *commitNews) read(leader string, answer []byte) (index uint64, rest []byte, err error) {
	if len(answer) < 16 {
		return 0, nil, fmt.Errorf("the leader's answer has only %d bytes", len(answer))
	}
	c := committed{leader, binary.BigEndian.Uint64(answer), binary.BigEndian.Uint64(answer[8:])}
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.index > n.newest.index {
		n.newest = c
		n.wake()
	}
	return c.index, answer[16:], nil
}

func (n *commitNews) wake() {
	select {
	case n.changed <- struct{}{}:
	default:
	}
}

func (n *commitNews) get() committed {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.newest
}

// passCommitNews gives the news to Raft when the log has the entry. Raft checks that it has the leader's term.
func (r *Replica) passCommitNews() {
	for {
		select {
		case <-r.commits.changed:
		case <-r.ctx.Done():
			return
		}
		c := r.commits.get()
		if c.index <= max(r.raft.CommitIndex(), r.applied.load()) {
			continue
		}
		if last, err := r.wal.LastIndex(); err == nil && last >= c.index {
			r.transport.deliver(&raft.AppendEntriesRequest{
				RPCHeader: headerFrom(c.leader), Term: c.term,
				PrevLogEntry: c.index, PrevLogTerm: c.term, LeaderCommitIndex: c.index,
			})
		}
	}
}
