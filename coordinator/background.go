package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"consort/coordinator/uploads"
	"consort/shared/telemetry/metrics"
)

// background is what runs from the end of Start until Stop: the servers of the listeners, and the work on stored files.
type background struct {
	http, sftp, metrics task
	eraser              task // erases the values of deleted jobs from the disk
	contentChecker      task // finds damaged files in the content store
	stateChecker        task // stops the node if the state is damaged
	failed              chan error
}

// task is one goroutine of the background.
type task struct {
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// start runs a function until stop. If it ends earlier with an error, the error goes to failed.
func (t *task) start(name string, failed chan<- error, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	t.cancel = cancel
	t.done.Go(func() {
		if err := run(ctx); err != nil && ctx.Err() == nil {
			failed <- fmt.Errorf("%s: %w", name, err)
		}
	})
}

func (t *task) stop() {
	if t.cancel != nil {
		t.cancel()
	}
	t.done.Wait()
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
func (s *Server) startBackground(context.Context) (err error) {
	b := &s.background
	b.failed = make(chan error, 6) // one for each task
	s.sftpServer, err = uploads.NewServer(uploads.ServerConfig{
		Uploads: s.uploads, Sites: s.sites, HostKey: s.hostKey, Logger: s.cfg.Logger.With("part", "sftp"),
	})
	if err != nil {
		return err
	}

	b.sftp.start("serve SFTP", b.failed, func(ctx context.Context) error { return s.sftpServer.Serve(ctx, s.sftp) })
	b.http.start("serve HTTP", b.failed, func(ctx context.Context) error { return s.api.Serve(ctx, s.http) })
	b.eraser.start("erasures", b.failed, s.runErasures)
	b.contentChecker.start("checks of stored files", b.failed, s.files.RunChecks)
	b.stateChecker.start("after the start", b.failed, s.state.WaitChecked)
	if s.metrics != nil {
		handler := metrics.Handler(s.registry, metrics.Probes{
			Live:   []metrics.Check{{Name: "node", Run: func(context.Context) error { return s.replica.Err() }}},
			Ready:  []metrics.Check{{Name: "service", Run: func(context.Context) error { return s.ready() }}},
			Notice: s.notice,
		})
		b.metrics.start("serve metrics", b.failed, func(ctx context.Context) error {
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
		return s.replica.Err()
	case err := <-s.background.failed:
		return err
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
	for _, t := range []*task{
		&s.background.http, &s.background.sftp, &s.background.metrics, &s.background.contentChecker,
		&s.background.stateChecker,
	} {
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
	if s.uploads != nil {
		errs = append(errs, s.uploads.Close())
	}
	if s.port != nil {
		errs = append(errs, s.port.Close())
	}
	if s.state != nil && stillMerging == nil { // the state must stay open while it merges; the data survive a hard end
		errs = append(errs, s.state.Close())
	}
	if s.claim != nil {
		errs = append(errs, s.claim.Release())
	}
	return errors.Join(errs...)
}
