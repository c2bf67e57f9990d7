package attempts

import (
	"context"
	"errors"
	"sync"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/retry"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// discardEvery is how long the upload of an attempt can stay after the attempt has ended through another node.
const discardEvery = 5 * time.Second

// DiscardEnded removes the uploads of attempts that have ended through other nodes, until ctx ends. That can be all
// uploads of a busy site, so they cannot wait for housekeeping.
func (s *Service) DiscardEnded(ctx context.Context) {
	for retry.Sleep(ctx, discardEvery) == nil {
		if err := s.discardEnded(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("cannot delete the uploaded files of attempts that have ended", "error", err)
		}
	}
}

// discardEnded asks the leader once for all uploads, and not at all if there are none. It asks after they are listed:
// an older state could lack the attempt of a new upload.
func (s *Service) discardEnded(ctx context.Context) error {
	catchUp := sync.OnceValue(func() error { return s.cfg.Log.WaitRead(ctx) })
	return s.cfg.Uploads.DiscardExcept(ctx, func(job string, epoch uint64) bool {
		if epoch >= command.FirstSnapshotUpload {
			return true // package running deletes it
		}
		if catchUp() != nil {
			return true
		}
		if s.hasEndedLocal(job, epoch) {
			return false
		}
		if !isStayUpload(epoch) && s.isGivenUpLocal(job) { // its site may never come back to close the attempt
			s.warn("cannot delete the uploaded files of an aborted job", siteapi.AttemptRef{Job: job, Epoch: epoch},
				s.cfg.Uploads.EmptyIfIdle(job, epoch))
		}
		return true
	})
}

// isGivenUpLocal reports whether this node's state says that a job was aborted or deleted.
func (s *Service) isGivenUpLocal(id string) bool {
	var j *state.Job
	err := s.viewLocal(func(v *state.View) (err error) {
		j, err = v.Job(id)
		return err
	})
	return err == nil && (j.Deleted || uws.Phase(j.Phase).Final())
}

// hasEndedLocal reports whether this node's state has no use for an upload. After an error, it reports false.
func (s *Service) hasEndedLocal(job string, epoch uint64) bool {
	if isStayUpload(epoch) {
		err := s.viewLocal(func(v *state.View) error {
			_, err := v.WantedStay(job, epoch)
			return err
		})
		return errors.Is(err, command.ErrNotFound)
	}

	var attempt *state.Attempt
	err := s.viewLocal(func(v *state.View) (err error) {
		attempt, err = v.Attempt(job, epoch)
		return err
	})
	if err == nil {
		_, _, err = s.openAttemptLocal(Attempt{attempt.Site, job, epoch})
	}
	return errors.Is(err, command.ErrStale) || errors.Is(err, command.ErrNotFound)
}
