// Package cluster does what operators do with coordinators: it invites, admits and removes nodes, moves the leadership,
// raises the feature level and compares the states. It also watches the other nodes, so that one with a wrong clock or a
// full disk does not lead, and a removed one stops.
//
// Raft's configuration (package replica) decides which nodes are members. The state only describes them.
package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/filestore"
	"consort/coordinator/peer"
	"consort/coordinator/replica"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

// ErrRefused is returned for a change of the cluster that is impossible now, or would do harm. The text has the reason.
var ErrRefused = peer.NewError("cluster-refused", "the cluster cannot be changed")

func refuse(format string, args ...any) error {
	return peer.NewError(ErrRefused.Code, fmt.Sprintf(format, args...))
}

// Config is the configuration of a Service.
type Config struct {
	ID string // of the cluster
	// Self describes this node. It has no addresses if the node is not configured for a cluster of several.
	Self   *command.Node
	KeyDir string // see package pki

	Replica *replica.Replica
	Port    *peer.Port
	Dial    peer.Dialer
	Log     command.Log
	State   *state.Store
	Hashes  *Hashes
	Files   *filestore.Service
	Guard   *auth.Guard
	Logger  *slog.Logger

	// Addresses returns all host:port at which other nodes may be.
	Addresses func() []string
	// Disk returns the free bytes, and why the disk can take no new jobs; empty: it can.
	Disk      func() (free uint64, problem string)
	WallClock func() time.Time
	// OwnLines returns what needs attention and only this node knows.
	OwnLines func() []userapi.Attention
	// Now is the cluster's time on the leader.
	Now func() time.Time
}

// Service is safe for concurrent use.
type Service struct {
	cfg      Config
	contacts contacts

	changing  *semaphore.Weighted // the leader makes one change of members or level at a time
	comparing *semaphore.Weighted

	// These run on the leader.
	admit    func(context.Context, joinRequest) (none, error)
	announce func(context.Context, *command.Node) (none, error)
	remove   func(context.Context, change) (none, error)
	transfer func(context.Context, transfer) (string, error)
	upgrade  func(context.Context, change) (userapi.Upgrade, error)
	compare  func(context.Context, none) (userapi.Comparison, error)
	cutOff   atomic.Bool // isCutOff has been true for a while
	damaged  atomic.Bool // see ReportDamage
}

type none struct{}

// change is a request that an operator was allowed to make.
type change struct {
	By    auth.Principal // for the audit log
	Node  string
	Force bool // remove the node even if files depend on it
}

// New returns a Service that answers other nodes.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, contacts: contacts{byNode: map[string]contact{}}}
	s.changing, s.comparing = semaphore.NewWeighted(1), semaphore.NewWeighted(1)
	r := cfg.Replica
	s.admit = replica.AtLeader(r, "cluster/admit", s.admitAsLeader)
	s.announce = replica.AtLeader(r, "cluster/announce", s.announceAsLeader)
	s.remove = replica.AtLeader(r, "cluster/remove", s.removeAsLeader)
	s.transfer = replica.AtLeader(r, "cluster/transfer", s.transferAsLeader)
	s.upgrade = replica.AtLeader(r, "cluster/upgrade", s.upgradeAsLeader)
	s.compare = replica.AtLeader(r, "cluster/compare", s.compareAsLeader)

	cfg.Port.Handle(callReport, peer.JSONHandler(s.handleReport))
	cfg.Port.Handle(callIsMember, peer.JSONHandler(s.handleIsMember))
	cfg.Port.Handle(callHash, r.FromMembers(peer.JSONHandler(s.handleHash)))
	cfg.Port.HandleStreams(peer.JoinProtocol, s.handleJoin)
	return s
}

// Nodes returns the descriptions of the members, as far as this node knows them.
func (s *Service) Nodes() []*command.Node {
	return slices.DeleteFunc(s.records().Nodes, func(n *command.Node) bool {
		_, isMember := s.cfg.Replica.Member(n.Id)
		return !isMember
	})
}

func (s *Service) records() *state.Nodes {
	records, _ := s.cfg.State.Nodes() // empty when the node stops
	return records
}

// Lead does the leader's part until ctx ends.
func (s *Service) Lead(ctx context.Context) {
	tick := time.NewTicker(10 * time.Minute)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.upgradeIfDue(ctx)
			s.compareIfDue(ctx)
		case <-ctx.Done():
			return
		}
	}
}
