package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/peer"
	"consort/coordinator/replica"
	"consort/shared/retry"
	"consort/shared/userapi"
)

const (
	callIsMember = "cluster/is-member"
	watchEvery   = 500 * time.Millisecond
)

// ErrRemoved means that this node is no member any more.
var ErrRemoved = errors.New("this node was removed from the cluster; to use its host again, delete the data " +
	"directory and join with a new invitation")

// Watch asks the other nodes for reports until ctx ends. It logs new problems, and gives the leadership away if this node
// has one.
func (s *Service) Watch(ctx context.Context) {
	var before []userapi.Attention
	reached := time.Now()
	for {
		nodes := s.askAll(ctx)
		if ctx.Err() != nil {
			return
		}
		if !isCutOff(s.cfg.Self.Id, nodes) {
			reached = time.Now()
		}
		s.cutOff.Store(time.Since(reached) > 2*reportTimeout) // reports can be from before this node's start
		now := nodeProblems(nodes)
		for _, problem := range now {
			if !slices.Contains(before, problem) {
				s.cfg.Logger.Warn(problem.Title)
			}
		}
		before = now
		s.cfg.Replica.SetMayLead(s.clockProblem() == "") // also if the last other node was removed
		if s.cfg.Replica.Leading() && s.ownReport().Unfit != "" {
			_ = s.passOn(ctx, nodes, "") // without a better node, this one continues
		}
		_ = retry.Sleep(ctx, watchEvery)
	}
}

// WatchMembership returns ErrRemoved when this node is no member any more, and nil when ctx ends.
func (s *Service) WatchMembership(ctx context.Context) error {
	for retry.Sleep(ctx, watchEvery) == nil {
		self, isMember := s.cfg.Replica.Member(s.cfg.Self.Id)
		if !isMember || !self.Voter || s.cfg.Replica.Ready() != nil {
			if err := s.askMembership(ctx); err != nil {
				return err
			}
		} else if !s.isAnnounced() { // a removal was interrupted, or the node starts
			short, cancel := context.WithTimeout(ctx, reportTimeout) // if the removal is complete, no leader answers
			_ = s.Announce(short)
			cancel()
		}
	}
	return nil
}

// askMembership asks all known nodes whether this one is a member. Its own log does not show that: the leader stops
// sending entries to a removed node, and an entry that removes it may never be committed.
func (s *Service) askMembership(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	questions, ctx := errgroup.WithContext(ctx)
	for _, address := range s.cfg.Addresses() {
		questions.Go(func() error {
			if isMember, err := peer.CallJSON[bool](ctx, s.cfg.Port, address, callIsMember, none{}); err == nil && !isMember {
				return ErrRemoved
			}
			return nil
		})
	}
	return questions.Wait()
}

func (s *Service) handleIsMember(ctx context.Context, caller string, _ none) (bool, error) {
	members, err := s.cfg.Replica.CommittedMembers(ctx)
	return slices.ContainsFunc(members, func(m replica.Member) bool { return m.ID == caller }), err
}
