package jobs

import (
	"context"
	"errors"

	"consort/coordinator/auth"
	"consort/coordinator/state"
)

// errNoRight means that a job can start when its owner has a membership again.
var errNoRight = errors.New("the job's owner lacks a right that the job needs")

// awaitRight keeps a job waiting until the accounts change.
func (s *Service) awaitRight(ctx context.Context, f *follower, refusal error) error {
	if err := s.keepWaiting(ctx, f, auth.WaitReason(refusal)); err != nil {
		return err
	}
	return errNoRight
}

// spareIfLapsed keeps a job from failing if a new login of its owner would make its sources readable again.
func (s *Service) spareIfLapsed(v *state.View, f *follower) {
	f.lapse = s.cfg.Guard.Refuse(f.owner, nil, func(renewed auth.Principal) bool {
		trial := *f
		trial.owner = renewed
		o, err := s.outlookOf(v, &trial, f.spec.Inputs)
		return err == nil && o.failure == ""
	})
	if f.lapse != nil {
		f.outlook = &outlook{inputs: f.spec.Inputs, after: f.spec.After}
	}
}

// noteNoRight remembers a job that has errNoRight. rights is the version of the accounts before the job was read.
func (r *chainRun) noteNoRight(job string, rights uint64) {
	if rights == r.s.cfg.Accounts.RightsVersion() {
		r.noRight[job] = true
	} else { // the event may have passed
		r.add(job)
	}
}

// releaseNoRight looks again at the jobs that have errNoRight.
func (r *chainRun) releaseNoRight() {
	for job := range r.noRight {
		r.add(job)
	}
	clear(r.noRight)
}
