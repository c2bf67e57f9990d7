package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"consort/coordinator/content"
	"consort/coordinator/replica"
	"consort/shared/retry"
)

const (
	// readyTimeout is how long /readyz waits for the proof that the node is up to date.
	readyTimeout = 2 * time.Second
	// startWait is how long a request waits for a node that starts.
	startWait = 5 * time.Second
	// floorGap is the pause between two tries to raise the feature level to the floor.
	floorGap = 500 * time.Millisecond
)

var errStarting = fmt.Errorf("this node is starting: %w", replica.ErrNotLeader)

// enterCluster waits until this node has caught up and is a voter, however long the other nodes are off, and until the
// cluster has reached the floor of feature levels. Then it adds the tokens and definitions of its configuration.
func (s *Server) enterCluster(ctx context.Context) error {
	var watcher sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	var failure error
	watcher.Go(func() {
		failure = s.Wait(ctx)
		cancel()
	})

	err := s.enterOnce(ctx)
	for isTransient(err) && retry.Sleep(ctx, 100*time.Millisecond) == nil {
		s.cfg.Logger.Warn("this node is not ready: it is waiting for a majority of the voters, or is catching up", "reason", err)
		err = s.enterOnce(ctx)
	}
	cancel()
	watcher.Wait()
	if failure != nil {
		return failure
	}
	if err == nil {
		close(s.started)
		s.background.start("after the start", s.state.WaitChecked)
		s.background.start("stop", s.watchDamage)
		s.background.startLoop(func(ctx context.Context) { s.definitions.PublishWaiting(ctx, s.siteStatus.LosingSites) })
	}
	return err
}

// watchDamage fails if the state is damaged while the node runs. The node must not continue: records look missing to it,
// so it would give wrong answers, and delete files that are in use.
func (s *Server) watchDamage(ctx context.Context) error {
	err := s.state.WatchDamage(ctx)
	if err != nil {
		s.cfg.Logger.Error("the state is damaged; this node stops", "error", err)
		s.nodes.ReportDamage(ctx)
	}
	return err
}

func (s *Server) enterOnce(ctx context.Context) error {
	if err := s.nodes.Announce(ctx); err != nil {
		return err
	}
	if err := s.awaitFloor(ctx); err != nil {
		return err
	}
	if err := s.allFiles.FetchDefinitions(ctx); err != nil {
		s.cfg.Logger.Warn("cannot fetch the files of definitions; will try again", "error", err)
	}
	err := s.accounts.AddConfigured(ctx, s.cfg.Auth.Tokens)
	if err == nil && s.cfg.Auth.Anonymous && !s.cfg.Auth.AnonymousOperator && !s.cfg.UnlimitedAnonymous {
		err = s.accounts.LimitAnonymous(ctx)
	}
	if errors.Is(err, content.ErrDiskLow) { // the node must work, so that users can delete jobs
		s.cfg.Logger.Error("the disk is too full to store new tokens from the configuration, or the quota for "+
			"users without a login", "error", err)
	} else if err != nil {
		return err
	}
	err = s.definitions.PublishAll(ctx, s.cfg.Definitions...)
	if content.IsNoRoom(err) {
		s.cfg.Logger.Error("new definitions are not published", "error", err)
		return nil
	}
	return err
}

// awaitFloor waits until the cluster has command.LevelFloor. The node serves no request and starts no job before that,
// so no service needs to know the lower levels.
func (s *Server) awaitFloor(ctx context.Context) error {
	defer s.belowFloor.Store(nil)
	for {
		reason := s.nodes.ReachFloor(ctx)
		if reason == nil {
			return s.log.WaitRead(ctx) // the leader has raised the level
		}

		before := s.belowFloor.Swap(&reason)
		if before == nil || (*before).Error() != reason.Error() {
			s.cfg.Logger.Warn("this node is not ready", "reason", reason, "feature_level", s.state.Level())
		}
		if err := retry.Sleep(ctx, floorGap); err != nil {
			return err
		}
	}
}

// isTransient reports whether the next try may succeed.
func isTransient(err error) bool {
	for _, transient := range []error{
		context.Canceled, context.DeadlineExceeded,
		replica.ErrNotLeader, replica.ErrUnknown, replica.ErrOverloaded, replica.ErrStopped,
		content.ErrNotSafe, content.ErrAway,
	} {
		if errors.Is(err, transient) {
			return true
		}
	}
	return false
}

func (s *Server) hasStarted() bool {
	select {
	case <-s.started:
		return true
	default:
		return false
	}
}

// whyNotStarted is for a node that has not started.
func (s *Server) whyNotStarted() error {
	if reason := s.belowFloor.Load(); reason != nil {
		return *reason
	}
	return errStarting
}

// awaitStart is called before each request that needs a node which has started.
func (s *Server) awaitStart(ctx context.Context) error {
	if s.hasStarted() {
		return nil
	}
	if reason := s.belowFloor.Load(); reason != nil { // this wait is for an operator, so it is not short
		return *reason
	}

	select {
	case <-s.started:
		return nil
	case <-time.After(startWait):
	case <-ctx.Done():
	}
	return s.whyNotStarted()
}

// ready returns why this node cannot answer requests, or nil if it can. It makes a linearizable read, which takes the
// same way to the leader as changes.
func (s *Server) ready() error {
	if !s.hasStarted() {
		return s.whyNotStarted()
	}
	if err := s.replica.Ready(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), readyTimeout)
	defer cancel()
	if err := s.replica.WaitRead(ctx); err != nil {
		return err
	}
	soft, _, err := s.files.LowSpace()
	if err == nil && soft {
		err = content.ErrDiskLow
	}
	return err
}
