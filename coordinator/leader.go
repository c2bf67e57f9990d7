package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/replica"
)

// leaderWork has the goroutines that run only on the leader.
type leaderWork struct {
	mu     sync.Mutex
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// startLeading registers the functions for the change of the leader, and waits until the cluster has a leader that
// works.
func (s *Server) startLeading(ctx context.Context) error {
	ready := make(chan error, 1)
	s.replica.OnLeadership(func(ctx context.Context, _ uint64) error {
		err := s.beginLeaderWork(ctx)
		if err == nil || !isTransient(err) {
			select {
			case ready <- err:
			default: // the start has ended
			}
		}
		return err
	}, s.endLeaderWork)

	timer := time.NewTimer(startTimeout)
	defer timer.Stop()
	for {
		select {
		case err := <-ready:
			return err
		case <-s.replica.Failed():
			return fmt.Errorf("start: %w", s.replica.Err())
		case <-timer.C:
			// An elected leader first applies its log, which can take long.
			if !s.replica.Elected() {
				return errors.New("the cluster has no leader yet; are the other coordinators running?")
			}
			s.cfg.Logger.Warn("still applying the log from before the restart")
			timer.Reset(startTimeout)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// isTransient reports whether the next try to begin the leader's work may succeed.
func isTransient(err error) bool {
	for _, transient := range []error{
		context.Canceled, replica.ErrNotLeader, replica.ErrUnknown, replica.ErrOverloaded, replica.ErrStopped,
	} {
		if errors.Is(err, transient) {
			return true
		}
	}
	return false
}

// beginLeaderWork is called when this node becomes the leader. It writes the cluster's identity, the tokens of the
// configuration and the definitions to the state, and starts the scheduler, housekeeping and notices.
func (s *Server) beginLeaderWork(ctx context.Context) error {
	if err := s.createCluster(ctx); err != nil {
		return err
	}
	err := s.accounts.AddConfigured(ctx, s.cfg.Auth.Tokens)
	if err == nil && s.cfg.Auth.Anonymous && !s.cfg.Auth.AnonymousOperator && !s.cfg.UnlimitedAnonymous {
		err = s.accounts.LimitAnonymous(ctx)
	}
	if errors.Is(err, content.ErrDiskLow) { // the leader must work, so that users can delete jobs
		s.cfg.Logger.Error("new tokens of the configuration, or the limit of anonymous callers, are not added", "error", err)
	} else if err != nil {
		return err
	}
	err = s.definitions.PublishAll(ctx, s.cfg.Definitions...)
	if errors.Is(err, content.ErrDiskLow) {
		s.cfg.Logger.Error("new definitions are not published", "error", err)
	} else if err != nil {
		return err
	}

	s.presence.BeginTerm()
	s.attempts.BeginTerm()
	s.leading.mu.Lock()
	defer s.leading.mu.Unlock()
	run, cancel := context.WithCancel(ctx)
	s.leading.cancel = cancel
	for _, work := range []func(context.Context){s.scheduler.Run, s.housekeeper.Run, s.notices.Run} {
		s.leading.done.Go(func() {
			if s.state.WaitChecked(run) == nil { // in a damaged state, files that are in use could look unused
				work(run)
			}
		})
	}
	return nil
}

// createCluster writes the cluster's id and authority into the state, once.
func (s *Server) createCluster(ctx context.Context) error {
	known, err := s.stateCluster()
	if err != nil {
		return err
	}
	if known == s.identity.Cluster {
		return nil
	}
	if known != "" {
		return fmt.Errorf("%w: the log in %s is of cluster %s, the directory of cluster %s; "+
			"restore the directory from one backup", ErrForeign, s.dir("raft"), known, s.identity.Cluster)
	}

	result, err := s.log.Propose(ctx, command.New("", &command.CreateCluster{
		ClusterId: s.identity.Cluster, Authority: s.cfg.Authority,
	}))
	if err != nil {
		return fmt.Errorf("create the cluster: %w", err)
	}
	if result.Code != command.Result_OK {
		return fmt.Errorf("create the cluster: %s", result.Message)
	}
	return nil
}

// endLeaderWork ends the leader's work, and waits for it.
func (s *Server) endLeaderWork() {
	s.leading.mu.Lock()
	cancel := s.leading.cancel
	s.leading.mu.Unlock()
	if cancel != nil {
		cancel()
	}
	s.leading.done.Wait()
}
