package jobs

import (
	"context"
	"errors"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/uws"
)

// UnseenProblems returns up to limit jobs of p, newest first, that need a look: those that failed or reached their run
// limit since p last looked at them (MarkSeen), and those that are HELD.
func (s *Service) UnseenProblems(ctx context.Context, p auth.Principal, limit int) ([]*state.Job, error) {
	if err := s.cfg.Guard.Allow(p, auth.ListJobs, auth.Cluster); err != nil {
		return nil, err
	}
	var found []*state.Job
	err := s.view(ctx, func(v *state.View) (err error) {
		found, err = v.UnseenProblems(p.Owner(), limit)
		return err
	})
	return slices.DeleteFunc(found, func(j *state.Job) bool {
		return s.cfg.Guard.Allow(p, auth.FindJob, auth.Job(j)) != nil
	}), err
}

// MarkSeen stores that p has seen how a job ended. Call it whenever p looks at a job: it changes something only if the
// job is one of p's UnseenProblems and has ended. In all other cases it just reads the job on this node.
func (s *Service) MarkSeen(ctx context.Context, p auth.Principal, id string) error {
	var unseen *state.Job
	err := s.cfg.State.View(func(v *state.View) error {
		j, err := v.Job(id)
		if errors.Is(err, state.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		if j.Owner == p.Owner() && uws.Phase(j.Phase).Final() && state.HasUnseenProblem(j) {
			unseen = j
		}
		return nil
	})
	if err != nil || unseen == nil {
		return err
	}
	if err := s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(unseen)); err != nil {
		return err
	}
	_, err = command.Do(ctx, s.cfg.Log, command.New(p.Owner(), &command.MarkSeen{Id: id}))
	return err
}
