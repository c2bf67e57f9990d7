package notify

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"consort/coordinator/state"
	"consort/shared/retry"
)

// The times of a sender.
const (
	quiet       = 2 * time.Minute  // a mail waits until no other job of its owner was done for this time,
	maxGather   = 10 * time.Minute // but not longer than this
	firstRetry  = 10 * time.Second // the pauses after failures grow
	lastRetry   = 30 * time.Minute
	firstMails  = 5 * time.Minute // the pauses between mails to one owner grow
	lastMails   = time.Hour
	giveUpAfter = 24 * time.Hour
	// minTrying is how long this node must have tried before it gives up: the cluster may have been off for a day.
	minTrying = time.Hour
	// maxRound is the longest time between two rounds.
	maxRound = time.Minute
)

// errServer means that no notice can be sent at the moment, whoever gets it.
var errServer = errors.New("the mail server does not work")

// delivery is how the notices of one kind are sent.
type delivery interface {
	// waiting returns the owners with notices in the queue.
	waiting() ([]state.WaitingNotices, error)
	// send sends notices to an owner and removes them from the queue, also if they can never be sent. It can leave some
	// for the next call.
	send(ctx context.Context, owner string) error
	// giveUp removes notices of an owner that are older than a time.
	giveUp(ctx context.Context, owner string, before time.Time) error
}

// sender decides when the notices of one kind are sent. It remembers only owners who got a notice in the last hours.
type sender struct {
	delivery
	gathers bool // one message for all jobs that are done within a few minutes
	atOnce  int  // owners to whom it sends at the same time
	logger  *slog.Logger

	server recipient
	owners map[string]*recipient
}

// recipient is when somebody can get the next message. The times are of this machine.
type recipient struct {
	next         time.Time
	failingSince time.Time     // zero: the last try succeeded
	failures     retry.Backoff // pauses after failures
	messages     retry.Backoff // pauses between mails
}

func newRecipient() *recipient {
	return &recipient{
		failures: retry.Backoff{First: firstRetry, Max: lastRetry}, messages: retry.Backoff{First: firstMails, Max: lastMails},
	}
}

func (r *recipient) failed() {
	if r.failingSince.IsZero() {
		r.failingSince = time.Now()
	}
	r.next = time.Now().Add(r.failures.Next())
}

func (r *recipient) succeeded(gathers bool) {
	r.failingSince = time.Time{}
	r.failures.Reset()
	if !gathers {
		return
	}
	if time.Since(r.next) > firstMails { // the pause did not delay this mail
		r.messages.Reset()
	}
	r.next = time.Now().Add(r.messages.Next())
}

// givesUp reports whether old notices can be given up.
func (r *recipient) givesUp() bool {
	return !r.failingSince.IsZero() && time.Since(r.failingSince) > minTrying
}

// round sends what is due, and returns how long the next round can wait. now is the cluster's time.
func (s *sender) round(ctx context.Context, now time.Time) time.Duration {
	waiting, err := s.waiting()
	if err != nil {
		s.logger.Error("cannot read the queue of notifications", "error", err)
		return maxRound
	}

	var due []string
	for _, w := range waiting {
		if s.pause(w, now) <= 0 {
			due = append(due, w.Owner)
		}
	}
	s.sendTo(ctx, due)

	next := maxRound
	for _, w := range waiting {
		if now.Sub(time.UnixMicro(w.FirstUs)) > giveUpAfter && (s.server.givesUp() || s.of(w.Owner).givesUp()) {
			if err := s.giveUp(ctx, w.Owner, now.Add(-giveUpAfter)); err != nil && ctx.Err() == nil {
				s.logger.Error("cannot drop old notifications", "owner", w.Owner, "error", err)
			}
		}
		next = min(next, max(0, s.pause(w, now)))
	}
	s.forget()
	return next
}

// pause returns how long the notices of an owner must wait. Notices are gathered while more jobs of the owner can end.
func (s *sender) pause(w state.WaitingNotices, now time.Time) time.Duration {
	pause := max(time.Until(s.server.next), time.Until(s.of(w.Owner).next))
	if !s.gathers || w.ActiveJobs == 0 {
		return pause
	}
	first, last := time.UnixMicro(w.FirstUs), time.UnixMicro(w.LastUs)
	return max(pause, min(last.Add(quiet).Sub(now), first.Add(maxGather).Sub(now)))
}

// of returns the recipient for an owner.
func (s *sender) of(owner string) *recipient {
	r := s.owners[owner]
	if r == nil {
		if s.owners == nil {
			s.owners = map[string]*recipient{}
			s.server.failures = newRecipient().failures
		}
		r = newRecipient()
		s.owners[owner] = r
	}
	return r
}

// sendTo sends the notices of some owners. If the server does not work, it does not try the others.
func (s *sender) sendTo(ctx context.Context, owners []string) {
	results := make([]error, len(owners))
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(s.atOnce)
	for i, owner := range owners {
		group.Go(func() error {
			results[i] = running.Err()
			if results[i] == nil {
				results[i] = s.send(running, owner)
			}
			if errors.Is(results[i], errServer) {
				return results[i] // ends running
			}
			return nil
		})
	}
	_ = group.Wait() // the error is in results

	for i, owner := range owners {
		err := results[i]
		switch {
		case errors.Is(err, context.Canceled): // not tried, or this node stops
			continue
		case err == nil:
			s.server.succeeded(false)
			s.of(owner).succeeded(s.gathers)
			continue
		case errors.Is(err, errServer):
			s.server.failed()
		default:
			s.of(owner).failed()
		}
		s.logger.Warn("a notification could not be sent; will try again", "owner", owner, "error", err)
	}
}

// forget forgets the owners who got no message for so long that the pauses begin anew.
func (s *sender) forget() {
	for owner, r := range s.owners {
		if time.Since(r.next) > lastMails {
			delete(s.owners, owner)
		}
	}
}
