package cluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/peer"
	"consort/coordinator/pki"
	"consort/coordinator/replica"
	"consort/coordinator/state"
	"consort/shared/retry"
)

const (
	joinTimeout    = 20 * time.Second // of one request
	joinRounds     = 3                // how often each address is tried
	maxJoinMessage = 16 << 10
)

// Applicant is a node that wants to join.
type Applicant struct {
	Node      string
	Address   string // of its peer port, which must be open
	Authority string // in its configuration; may be empty
}

type joinRequest struct {
	Applicant
	Secret string
	Level  uint32 // the highest that its program knows
}

type joinAnswer struct {
	Keys    pki.Keys
	Problem string
	Refused bool // another try is useless
}

// ErrMaybeJoined means that the cluster may have added the node. Another try must have the same id.
var ErrMaybeJoined = errors.New("start this node again with the same token and data directory")

// Join makes a node a member without a vote, and returns the keys of the cluster.
func (i *Invitation) Join(ctx context.Context, dial peer.Dialer, a Applicant) (pki.Keys, error) {
	var unreached, unknown error
	for round := 0; round < joinRounds && retry.Sleep(ctx, time.Duration(round)*time.Second) == nil; round++ {
		for _, address := range i.Addresses {
			if address == a.Address { // of the node that this one replaces
				continue
			}
			c, err := connectToJoin(ctx, dial, address, i.Fingerprint)
			if err != nil {
				unreached = fmt.Errorf("%s: %w", address, err)
				continue
			}
			keys, err := requestJoin(ctx, c, joinRequest{a, i.Secret, command.KnownLevel})
			if err == nil || errors.Is(err, ErrRefused) {
				return keys, err
			}
			unknown = fmt.Errorf("%s: %w; %w", address, err, ErrMaybeJoined)
		}
	}
	switch {
	case unknown != nil:
		return nil, unknown
	case unreached != nil:
		return nil, fmt.Errorf("no node of cluster %s answers: %w", i.Cluster, unreached)
	}
	return nil, errors.Join(ctx.Err(), fmt.Errorf("%s is the address of the inviting node; give the new node an "+
		"address of its own", a.Address))
}

// IsCoordinator reports whether a node of any cluster listens at an address.
func IsCoordinator(ctx context.Context, dial peer.Dialer, address string) bool {
	_, err := connectToJoin(ctx, dial, address, nil)
	return errors.Is(err, pki.ErrForeign)
}

func connectToJoin(ctx context.Context, dial peer.Dialer, address string, fingerprint []byte) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	raw, err := dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	conf := pki.JoinTLS(fingerprint)
	conf.NextProtos = []string{peer.JoinProtocol}
	c := tls.Client(raw, conf)
	if err := c.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return c, nil
}

func requestJoin(ctx context.Context, c net.Conn, r joinRequest) (pki.Keys, error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	context.AfterFunc(ctx, func() { c.Close() })
	if err := json.NewEncoder(c).Encode(r); err != nil {
		return nil, err
	}
	var answer joinAnswer
	switch err := json.NewDecoder(io.LimitReader(c, maxJoinMessage)).Decode(&answer); {
	case err != nil:
		return nil, err
	case answer.Refused:
		return nil, refuse("%s", answer.Problem)
	case answer.Problem != "":
		return nil, errors.New(answer.Problem)
	}
	return answer.Keys, nil
}

// handleJoin answers a node that wants to join. Anybody can call it.
func (s *Service) handleJoin(ctx context.Context, _ string, c net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	context.AfterFunc(ctx, func() { c.Close() })
	var r joinRequest
	if json.NewDecoder(io.LimitReader(c, maxJoinMessage)).Decode(&r) != nil {
		return
	}

	var answer joinAnswer
	_, err := s.admit(ctx, r)
	if err == nil {
		answer.Keys, err = pki.ReadKeys(s.cfg.KeyDir)
	}
	if err != nil {
		s.cfg.Logger.Warn("a node cannot join", "from", c.RemoteAddr().String(), "error", err)
		answer = joinAnswer{Problem: err.Error(), Refused: errors.Is(err, ErrRefused)}
	}
	_ = json.NewEncoder(c).Encode(answer) // the node asks again
}

// admitAsLeader uses an invitation, and adds its node without a vote. A refusal leaves the invitation valid.
func (s *Service) admitAsLeader(ctx context.Context, r joinRequest) (none, error) {
	body := &command.AdmitNode{TokenSha256: hashSecret(r.Secret), Node: r.Node}
	if problem := s.records().InvitationProblem(body, s.cfg.Now().UnixMicro()); problem != "" {
		return none{}, refuseInvitation(problem) // strangers must not write to the log
	}
	if err := s.changing.Acquire(ctx, 1); err != nil {
		return none{}, err
	}
	defer s.changing.Release(1)
	if err := s.checkApplicant(ctx, r); err != nil {
		return none{}, err
	}

	result, err := s.cfg.Log.Propose(ctx, command.New(command.PrincipalLeader, body))
	if err != nil {
		return none{}, err
	}
	if result.Code != command.Result_OK {
		return none{}, refuseInvitation(result.Message)
	}
	s.cfg.Logger.Info("a node joins", "node", r.Node, "address", r.Address)
	return none{}, s.cfg.Replica.SaveMember(ctx, replica.Member{ID: r.Node, Address: r.Address})
}

func refuseInvitation(problem string) error {
	return refuse(`%s; create a new one with "consort cluster invite"`, problem)
}

func (s *Service) checkApplicant(ctx context.Context, r joinRequest) error {
	var authority string
	err := s.cfg.State.View(func(v *state.View) error {
		_, authority = v.Cluster()
		return nil
	})
	switch level := s.cfg.State.Level(); {
	case err != nil:
		return err
	case !pki.ValidID(r.Node):
		return refuse("the id of the node is malformed")
	case r.Level < level:
		return refuse("the cluster has feature level %d, but this program supports only level %d; install consort %s",
			level, r.Level, s.cfg.Self.Version)
	case r.Authority != "" && r.Authority != authority:
		return refuse(`the cluster's provenance authority is %s; remove the key "authority" from the configuration`, authority)
	}

	for _, m := range s.cfg.Replica.Members() {
		if m.Address == r.Address && m.ID != r.Node && Runs(ctx, s.cfg.Port, m.At()) {
			return refuse("node %s already runs at %s; set advertise in [cluster] to the address of the new node", m.ID, m.Address)
		}
	}
	c, err := s.cfg.Dial(ctx, "tcp", r.Address)
	if err != nil {
		return refuse("the leader cannot reach the new node: %v; check peer and advertise in [cluster], and the firewall", err)
	}
	return c.Close()
}
