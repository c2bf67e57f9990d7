package coordinator

import (
	"context"
	"fmt"
	"sync"

	"consort/coordinator/command"
)

// leaderWork has the goroutines that run only on the leader.
type leaderWork struct {
	mu     sync.Mutex
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// beginLeaderWork is called when this node becomes the leader. It writes the cluster's identity to the state, and starts
// the scheduler, housekeeping and notices.
func (s *Server) beginLeaderWork(ctx context.Context, _ uint64) error {
	if err := s.createCluster(ctx); err != nil {
		if !isTransient(err) {
			s.background.fail(err)
		}
		return err
	}

	s.presence.BeginTerm()
	s.attempts.BeginTerm()
	s.hub.WakeAll() // readers of live logs must ask for them again
	s.leading.mu.Lock()
	defer s.leading.mu.Unlock()
	run, cancel := context.WithCancel(ctx)
	s.leading.cancel = cancel
	for _, work := range []func(context.Context){
		s.scheduler.Run, s.housekeeper.Run, s.notices.Run, s.nodes.Lead, s.sweeps.Run, s.jobs.RunChains, s.attention.Run,
		s.tester.Run, s.presence.WatchPauses, s.siteStatus.PublishAllowed,
	} {
		s.leading.done.Go(func() {
			select {
			case <-s.started: // the start can restore missing files of definitions
			case <-run.Done():
				return
			}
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
		return fmt.Errorf("%w: the log in %s belongs to cluster %s, but the directory belongs to cluster %s; "+
			"restore the directory from one backup", ErrForeign, s.dir("raft"), known, s.identity.Cluster)
	}

	result, err := s.log.Propose(ctx, command.New("", &command.CreateCluster{
		ClusterId: s.identity.Cluster, Authority: s.cfg.Authority,
		Level: &command.FeatureLevel{Level: command.KnownLevel, Version: s.cfg.Version},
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
	s.presence.EndTerm()
	s.attempts.EndTerm()
}
