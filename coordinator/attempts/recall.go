package attempts

import (
	"context"

	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// A recall asks a site to return a lease whose code has not started. The log has no record of a recall: the leader
// derives its recalls from the state at each poll, so a new leader asks for the same attempts.

// recalledJobs returns the ids of the jobs that a site should give back. open are the site's attempts.
func (s *Service) recalledJobs(
	open []state.OpenAttempt, listed map[siteapi.AttemptRef]siteapi.AttemptInfo,
) (map[string]bool, error) {
	sweeps := map[string]bool{}
	for _, a := range open {
		if a.Sweep == "" || !a.Waiting || sweeps[a.Sweep] {
			continue
		}
		ref := siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}
		if listed[ref].Recallable || s.isUnconfirmed(ref) {
			sweeps[a.Sweep] = true
		}
	}
	if len(sweeps) == 0 {
		return nil, nil
	}

	recalled := map[string]bool{}
	err := s.cfg.State.View(func(v *state.View) error {
		for id := range sweeps {
			surplus, err := v.SurplusAtSites(id)
			if err != nil {
				return err
			}
			for _, j := range surplus {
				recalled[j.Id] = true
			}
		}
		return nil
	})
	return recalled, err
}

// recallUnconfirmed takes a lease back without asking its site, which may not start a code before the confirmation.
func (s *Service) recallUnconfirmed(ctx context.Context, ref siteapi.AttemptRef) {
	s.warn("cannot take back a job that its site has not confirmed",
		ref, s.takeBack(ctx, ref, "the job was recalled before the site confirmed it", false))
}
