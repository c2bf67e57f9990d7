package replica

import (
	"errors"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"consort/coordinator/peer"
	"consort/shared/retry"
)

// redialPause is the pause between tries to connect to a node that is off.
const redialPause = 100 * time.Millisecond

// errMoved means that a member has got another address while it answered.
var errMoved = errors.New("the node has a new address")

// transport is Raft's transport, with four additions: this node can give messages to its own Raft, it can stay out of
// elections as a candidate, it drops answers from old addresses, and it sends copies of the state (sendsnapshot.go).
type transport struct {
	*raft.NetworkTransport
	replica  *Replica
	messages chan raft.RPC
}

func newTransport(r *Replica) *transport {
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: raftStream{r.cfg.Peer.Raft(), r}, Logger: newHCLog(r.cfg.Logger),
		MaxPool: 3, Timeout: 10 * time.Second,
		MaxRPCsInFlight:         1, // with more, a follower whose disk stalled may never catch up
		MsgpackUseNewTimeFormat: true,
	})
	return &transport{network, r, make(chan raft.RPC)}
}

// LocalAddr returns the address of this node with its id, as in Raft's configuration.
func (t *transport) LocalAddr() raft.ServerAddress {
	return raft.ServerAddress(peer.At(t.replica.cfg.Identity.Node, t.replica.cfg.Peer.Addr().String()))
}

// Consumer returns the messages for Raft.
func (t *transport) Consumer() <-chan raft.RPC { return t.messages }

// passMessages passes the messages of other nodes to Raft, until the node stops.
func (t *transport) passMessages() {
	for {
		select {
		case m := <-t.NetworkTransport.Consumer():
			t.pass(m)
		case <-t.replica.ctx.Done():
			return
		}
	}
}

// deliver gives a request to this node's Raft, and ignores the answer.
func (t *transport) deliver(request any) {
	t.pass(raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)})
}

func (t *transport) pass(m raft.RPC) {
	select {
	case t.messages <- m:
	case <-t.replica.ctx.Done():
	}
}

// headerFrom returns the header of a message from the node at addr.
func headerFrom(addr string) raft.RPCHeader {
	id, _ := peer.Split(addr)
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(addr)}
}

// RequestPreVote asks whether a node would vote for this one. While this one must not lead, the answer is no.
func (t *transport) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, request *raft.RequestPreVoteRequest,
	response *raft.RequestPreVoteResponse) error {
	if t.replica.mustNotLead.Load() {
		return nil
	}
	return t.NetworkTransport.RequestPreVote(id, addr, request, response)
}

// AppendEntries sends entries to a member. If the member's address has changed meanwhile, the answer is dropped, and
// Raft sends the entries again. Raft 1.7.3 and 1.8.0 have a data race after such an answer: updateLastAppended reads
// the changed member without its lock.
func (t *transport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, request *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) error {
	err := t.NetworkTransport.AppendEntries(id, addr, request, response)
	if err == nil && len(request.Entries) > 0 && t.hasMoved(id, addr) {
		return errMoved
	}
	return err
}

func (t *transport) hasMoved(id raft.ServerID, from raft.ServerAddress) bool {
	started := t.replica.startedRaft.Load()
	return started != nil && slices.ContainsFunc(started.GetConfiguration().Configuration().Servers,
		func(s raft.Server) bool { return s.ID == id && s.Address != from })
}

// raftStream adapts the port's stream to the types of Raft's transport.
type raftStream struct {
	*peer.RaftStream
	replica *Replica
}

// Dial tries until the time is over. Raft doubles its pause after each error, so that a node that was off for some
// seconds would wait as long again.
func (s raftStream) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	for end := time.Now().Add(timeout); ; {
		c, err := s.RaftStream.Dial(string(addr), time.Until(end))
		if err == nil || time.Until(end) < 2*redialPause || s.replica.transport.IsShutdown() ||
			retry.Sleep(s.replica.ctx, redialPause) != nil {
			return c, err
		}
	}
}
