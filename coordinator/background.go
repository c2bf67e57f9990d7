package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"consort/coordinator/sftpserver"
	"consort/shared/telemetry/metrics"
)

// background is what runs until Stop: the servers of the listeners, the work on stored files, and the contact with
// other nodes.
type background struct {
	tasks  []*task // in the order in which they stop
	eraser *task   // erases the values of deleted jobs from the disk; it may not stop in time
	failed chan error
}

// task is one goroutine of the background.
type task struct {
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// start runs a function until Stop. If it ends earlier with an error, the node fails.
func (b *background) start(name string, run func(context.Context) error) {
	b.tasks = append(b.tasks, b.newTask(name, run))
}

// startLoop runs a function that cannot fail.
func (b *background) startLoop(run func(context.Context)) {
	b.start("", func(ctx context.Context) error { run(ctx); return nil })
}

func (b *background) newTask(name string, run func(context.Context) error) *task {
	ctx, cancel := context.WithCancel(context.Background())
	t := &task{cancel: cancel}
	t.done.Go(func() {
		if err := run(ctx); err != nil && ctx.Err() == nil {
			b.fail(fmt.Errorf("%s: %w", name, err))
		}
	})
	return t
}

// fail makes Wait return an error.
func (b *background) fail(err error) {
	select {
	case b.failed <- err:
	default: // there is an earlier one
	}
}

func (t *task) stop() {
	if t != nil {
		t.cancel()
		t.done.Wait()
	}
}

// stopWithin is stop, but it returns an error if ctx ends first.
func (t *task) stopWithin(ctx context.Context) error {
	stopped := make(chan struct{})
	go func() { t.stop(); close(stopped) }()
	select {
	case <-stopped:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// startBackground starts the tasks of the background.
func (s *Server) startBackground(context.Context) error {
	b := &s.background
	sftp, err := sftpserver.NewServer(sftpserver.ServerConfig{
		Uploads: s.uploads, Sites: s.sites, HostKey: s.hostKey, Logger: s.cfg.Logger.With("part", "sftp"),
		Node: s.identity.Node, MaxConns: int(s.cfg.SFTPConnections),
	})
	if err != nil {
		return err
	}

	s.sftpServer.Store(sftp)
	s.replica.OnLeadership(s.beginLeaderWork, s.endLeaderWork)
	b.startLoop(s.presence.Share(s.replica))
	b.startLoop(s.live.Share(s.replica))
	b.startLoop(s.progress.Share(s.replica))
	if s.gossip != nil {
		b.startLoop(s.nodes.Watch)
		b.startLoop(func(ctx context.Context) {
			if s.state.WaitChecked(ctx) == nil {
				s.replica.WhileFollowing(ctx, s.housekeeper.CleanFollower)
			}
		})
		b.start("stop", s.watchMembership)
		b.start("stop", s.watchSpace)
		b.startLoop(s.attempts.DiscardEnded)
	}

	b.start("serve HTTP", func(ctx context.Context) error { return s.api.Serve(ctx, s.http) })
	b.start("serve SFTP", func(ctx context.Context) error { return sftp.Serve(ctx, s.sftp) })
	b.eraser = b.newTask("erasures", s.runErasures)
	b.startLoop(s.resumable.Run)
	b.startLoop(s.running.Run)
	b.startLoop(s.allFiles.Run)
	b.start("checks of stored files", s.files.RunChecks)
	if s.metrics != nil {
		handler := metrics.Handler(s.registry, metrics.Probes{
			Live:   []metrics.Check{{Name: "node", Run: func(context.Context) error { return s.replica.Err() }}},
			Ready:  []metrics.Check{{Name: "service", Run: func(context.Context) error { return s.ready() }}},
			Notice: s.notice,
		})
		b.start("serve metrics", func(ctx context.Context) error {
			return metrics.Serve(ctx, s.metrics, handler, s.cfg.Logger)
		})
	}
	return nil
}

// Wait waits until ctx ends, and returns nil. If the server fails before, Wait returns the reason.
func (s *Server) Wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-s.replica.Failed():
		return cmp.Or(s.checkFolders(), s.replica.Err())
	case err := <-s.background.failed:
		return cmp.Or(s.checkFolders(), err)
	}
}

// Stop stops the server, in the reverse order of its start. When ctx ends, it does not wait any longer for work in
// progress. It can be called again.
func (s *Server) Stop(ctx context.Context) error {
	s.stopOnce.Do(func() { s.stopErr = s.stop(ctx) })
	return s.stopErr
}

func (s *Server) stop(ctx context.Context) error {
	s.hub.Close() // answers all waiting requests, so that the HTTP server can stop
	for _, t := range s.background.tasks {
		t.stop()
	}
	for _, l := range []interface{ Close() error }{s.http, s.sftp, s.metrics} {
		if l != nil {
			_ = l.Close() // needed after a failed start; otherwise the server has closed its listener
		}
	}

	if s.notices != nil {
		s.notices.Stop()
	}
	var errs []error
	stillMerging := s.background.eraser.stopWithin(ctx)
	if stillMerging != nil {
		errs = append(errs, fmt.Errorf("wait until the state's tables are merged: %w", stillMerging))
	}
	if s.replica != nil {
		errs = append(errs, s.replica.Shutdown(ctx)) // also ends the leader's work
	}
	if s.gossip != nil {
		errs = append(errs, s.gossip.Stop())
	}
	if s.port != nil {
		errs = append(errs, s.port.Close())
	} else if s.peers != nil {
		errs = append(errs, s.peers.Close())
	}
	s.hashes.Stop()
	defer s.closeFolders()
	if s.checkFolders() != nil {
		// The state stays open. Closing it would write files into a folder that has taken the place of its own, or retry
		// that for ever. Wait reports the cause of all errors.
		return s.claim.Release()
	}
	if s.state != nil && stillMerging == nil { // the state must stay open while it merges; the data survive a hard end
		errs = append(errs, s.closeState(ctx))
	}
	if s.claim != nil {
		errs = append(errs, s.claim.Release())
	}
	return errors.Join(errs...)
}

// closeState closes the state. After a failure of the node it waits only until ctx ends: on a failing disk, Badger
// retries its last write for ever. Nothing is lost without that write, and Wait has the error that matters.
func (s *Server) closeState(ctx context.Context) error {
	if s.replica == nil || s.replica.Err() == nil {
		return s.state.Close()
	}
	closed := make(chan error, 1)
	go func() { closed <- s.state.Close() }()
	select {
	case err := <-closed:
		return err
	case <-ctx.Done():
		return nil
	}
}
