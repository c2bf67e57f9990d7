// Package notify informs the owners of jobs who asked for it: a job has ended, or is HELD and needs its owner. An owner
// gets a mail, which lists all jobs that were done within a few minutes, or a signed webhook for each job.
//
// The notices wait in the replicated state. The leader sends them and then removes them. If it ends between the two
// steps, the next leader sends a notice again, with the same Message-ID or webhook-id. In all other cases a job has one
// notice. A sweep has one notice for all its jobs, each time it ends.
package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/ids"
	"consort/shared/retry"
)

// State is the store to read from.
type State interface {
	View(func(*state.View) error) error
}

// Config is the configuration of a Service.
type Config struct {
	Log      command.Log
	State    State
	Accounts *state.Accounts
	Guard    *auth.Guard
	Hub      *watch.Hub
	Logger   *slog.Logger
	// Now is the cluster's time on the leader.
	Now func() time.Time
	// PagesURL returns the address of the web pages, without a trailing slash.
	PagesURL func() string

	Mail     *Mail // nil: there is no mail server
	Webhooks Webhooks
	// Key is the key from which the secrets of webhooks are derived. All nodes of a cluster have the same one.
	Key []byte
}

// Service sends notices while Run runs. The other methods work on every node.
type Service struct {
	cfg      Config
	health   *health
	stopping atomic.Bool
	sending  sync.RWMutex // locked for reading while messages are sent
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, health: newHealth()} }

// Run sends notices until ctx ends. Only the leader calls it.
func (s *Service) Run(ctx context.Context) {
	defer s.health.mailFailure.Store(nil) // the next leader finds out for itself
	var running sync.WaitGroup
	defer running.Wait()
	for _, sender := range []*sender{
		{delivery: &mails{s}, gathers: true, atOnce: 1, logger: s.cfg.Logger},
		{delivery: newWebhooks(s), atOnce: 8, logger: s.cfg.Logger},
	} {
		running.Go(func() {
			s.cfg.Hub.Repeat(ctx, watch.All, time.Second, s.cfg.Now, func(ctx context.Context) (nextUs int64) {
				s.sending.RLock()
				defer s.sending.RUnlock()
				now := s.cfg.Now()
				return now.Add(sender.round(ctx, now)).UnixMicro()
			})
		})
	}
}

// Stop ends the sending before the cluster's log is closed. It waits for messages that are being sent, because the next
// leader would send them again if they stayed in the queue. A slow server delays it by at most two seconds.
func (s *Service) Stop() {
	s.stopping.Store(true)
	idle := make(chan struct{})
	go func() {
		defer close(idle)
		s.sending.Lock()
		defer s.sending.Unlock()
	}()
	timer := time.NewTimer(2 * time.Second)
	defer timer.Stop()
	select {
	case <-idle:
	case <-timer.C:
	}
}

// Problem returns why an owner of jobs cannot get notices of a kind, or "" if it can.
func (s *Service) Problem(owner, notify string) string {
	user := s.cfg.Accounts.User(owner)
	switch {
	case notify == "":
		return ""
	case notify != state.NotifyMail && notify != state.NotifyWebhook:
		return fmt.Sprintf("must be %s, %s or none", state.NotifyMail, state.NotifyWebhook)
	case owner == "" || user == nil:
		return "needs an account; log in first"
	case notify == state.NotifyWebhook && user.WebhookUrl == "":
		return "needs the URL of your webhook; set it with: consort user set-webhook URL"
	case notify == state.NotifyMail && s.cfg.Mail == nil:
		return "cannot be mail, because this server has no mail server"
	case notify == state.NotifyMail && user.Email == "":
		return "needs an email address in your account; an operator can add it"
	}
	return ""
}

// waiting returns the owners for whom notices of a kind are in the queue.
func (s *Service) waiting(notify string) (waiting []state.WaitingNotices, err error) {
	err = s.cfg.State.View(func(v *state.View) (err error) {
		waiting, err = v.WaitingNotices(notify)
		return err
	})
	return waiting, err
}

// canReceive reports whether an owner may still get notices of its jobs.
func (s *Service) canReceive(owner, notify string) bool {
	return s.Problem(owner, notify) == "" && s.cfg.Guard.Allow(auth.OwnerOf(owner), auth.ListJobs, auth.Cluster) == nil
}

// remove removes notices from the queue. It tries until it succeeds, because they would be sent again, or ctx ends.
func (s *Service) remove(ctx context.Context, notify, owner string, notices []*command.Notice) error {
	var pause retry.Backoff
	for len(notices) > 0 {
		part := notices[:min(len(notices), state.MaxNotices)]
		_, err := command.Do(ctx, s.cfg.Log, command.New(command.PrincipalScheduler, &command.MarkNotified{
			Notify: notify, Owner: owner, Notices: part,
		}))
		if err == nil {
			notices = notices[len(part):]
			pause.Reset()
			continue
		}
		if pause.Wait(ctx, 0) != nil {
			return fmt.Errorf("remove sent notices: %w", err)
		}
	}
	return nil
}

// removeOld removes the notices of an owner for jobs that were done before a time.
func (s *Service) removeOld(ctx context.Context, notify, owner string, before time.Time) error {
	for {
		var old []*command.Notice
		err := s.cfg.State.View(func(v *state.View) error {
			notices, err := v.Notices(notify, owner, state.MaxNotices)
			for _, n := range notices {
				if n.SinceUs < before.UnixMicro() {
					old = append(old, n)
				}
			}
			return err
		})
		if err != nil || len(old) == 0 {
			return err
		}
		s.cfg.Logger.Warn("notifications were dropped, because they could not be sent for a day", "owner", owner,
			"notify", notify, "jobs", len(old))
		if err := s.remove(ctx, notify, owner, old); err != nil {
			return err
		}
	}
}

// readSubject reads the job or the sweep of a notice. Both are nil if it was deleted.
func readSubject(v *state.View, n *command.Notice) (j *state.Job, s *state.Sweep, err error) {
	if ids.ValidSweep(n.Job) {
		s, err = readSweep(v, n.Job)
	} else {
		j, err = readJob(v, n.Job)
	}
	return j, s, err
}

// readJob reads a job, nil if it was deleted.
func readJob(v *state.View, id string) (*state.Job, error) {
	j, err := v.Job(id)
	if errors.Is(err, state.ErrNotFound) || err == nil && j.Deleted {
		return nil, nil
	}
	return j, err
}
