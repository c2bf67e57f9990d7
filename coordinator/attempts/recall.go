package attempts

import (
	"context"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// A recall asks a site to return a lease whose code has not started. The log has no record of a recall: the leader
// derives its recalls from the state at each poll, so a new leader asks for the same attempts.

// recalledJobs returns the ids of the jobs that a site should give back. open are the site's attempts.
func (s *Service) recalledJobs(
	open []state.OpenAttempt, listed map[siteapi.AttemptRef]siteapi.AttemptInfo,
) (map[string]bool, error) {
	recalled, sweeps := map[string]bool{}, map[string]bool{}
	for _, a := range open {
		ref := siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}
		if !a.Waiting || !listed[ref].Recallable && !s.isUnconfirmed(ref) {
			continue
		}
		if s.hasLostRight(&a) {
			recalled[a.Job] = true
		}
		if a.Sweep != "" {
			sweeps[a.Sweep] = true
		}
	}
	if len(sweeps) == 0 {
		return recalled, nil
	}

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

// hasLostRight reports whether the access rule of an attempt's code or site does not allow its owner any more.
func (s *Service) hasLostRight(a *state.OpenAttempt) bool {
	j := s.cfg.State.Active(a.Job)
	if j == nil || ids.IsScript(j.Definition) && ids.IsPersonal(a.Site) { // these have no rules
		return false
	}
	return s.cfg.Guard.Admit(j.Owner, auth.Definition(j.Definition)) != nil ||
		s.cfg.Guard.Admit(j.Owner, auth.Site(a.Site)) != nil
}

// recallUnconfirmed takes a lease back without asking its site, which may not start a code before the confirmation.
func (s *Service) recallUnconfirmed(ctx context.Context, ref siteapi.AttemptRef) {
	s.warn("cannot take back a job that its site has not confirmed",
		ref, s.takeBack(ctx, ref, "the job was recalled before the site confirmed it", false))
}
