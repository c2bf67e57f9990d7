package attempts

import (
	"errors"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// This file tells a personal site what to leave to its Slurm; see apply_slurm.go in package state.

// addForSlurm completes the lease of a job.
func addForSlurm(v *state.View, j *state.Job, l *siteapi.Lease) error {
	if !j.ForSlurm {
		return nil
	}
	l.ForSlurm = new(siteapi.ForSlurm)
	for _, c := range j.LeftToSlurm.GetAll() {
		var alternatives []siteapi.Dependency
		for _, d := range c.Any {
			alternatives = append(alternatives, siteapi.Dependency{Kind: d.Kind, Source: d.Source})
		}
		l.ForSlurm.After = append(l.ForSlurm.After, alternatives)
	}
	if j.Sweep == "" {
		return nil
	}

	sweep, err := v.Sweep(j.Sweep)
	l.ForSlurm.Round = state.Time(sweep.GetResumedUs())
	return err
}

// arrayOrders answers PollRequest.Arrays. open are the site's attempts, and listed those of its poll.
func (s *Service) arrayOrders(
	site string, r *siteapi.PollRequest, open []state.OpenAttempt, listed map[siteapi.AttemptRef]siteapi.AttemptInfo,
) (map[string]siteapi.ArrayOrder, error) {
	if len(r.Arrays) == 0 {
		return nil, nil
	}
	waiting := map[string]uint32{} // by sweep: how many of its queued rows the site knows
	for _, a := range open {
		if _, isListed := listed[siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}]; isListed && a.Sweep != "" {
			waiting[a.Sweep]++
		}
	}

	orders := map[string]siteapi.ArrayOrder{}
	return orders, s.cfg.State.View(func(v *state.View) error {
		for id := range r.Arrays {
			sweep, err := v.Sweep(id)
			if err != nil && !errors.Is(err, state.ErrNotFound) {
				return err
			}
			if !sweep.IsVisible() || sweep.Aborting || !ids.IsSiteOf(site, sweep.Owner) {
				continue
			}
			hasAll := sweep.WithoutJob() == 0 && waiting[id] == sweep.Counts.GetQueued()
			orders[id] = siteapi.ArrayOrder{
				IsWhole: hasAll || !sweep.SlurmArray, Paused: sweep.Paused, Parallel: int(sweep.Parallel),
			}
		}
		return nil
	})
}

func hasNewOrders(answer *siteapi.PollResponse, r *siteapi.PollRequest) bool {
	for id, order := range answer.Arrays {
		if known := r.Arrays[id]; known == nil || *known != order {
			return true
		}
	}
	return false
}

// outdatedDependents returns the waiting jobs that Slurm might start too early: those that depend on an array that is no
// longer the one in Slurm, and all that depend on these jobs in turn.
func (s *Service) outdatedDependents(open []state.OpenAttempt) (map[string]bool, error) {
	open = slices.DeleteFunc(slices.Clone(open), func(a state.OpenAttempt) bool { return a.LeftToSlurm == nil })
	outdated := map[string]bool{} // also has the sweeps of these jobs
	if len(open) == 0 {
		return outdated, nil
	}

	err := s.cfg.State.View(func(v *state.View) error {
		arrays := map[string]*state.Sweep{}
		isOutdated := func(d *command.Dependency) bool {
			if _, isRead := arrays[d.Array]; !isRead && d.Array != "" {
				arrays[d.Array], _ = v.Sweep(d.Array)
			}
			array := arrays[d.Array] // if it is deleted, Slurm knows best how its tasks have ended
			return outdated[d.Source] || array.IsVisible() && array.ArrayChanges != d.ArrayChanges
		}
		for hasGrown := true; hasGrown; {
			hasGrown = false
			for _, a := range open {
				if !outdated[a.Job] && slices.ContainsFunc(a.LeftToSlurm.Targets(), isOutdated) {
					outdated[a.Job], outdated[a.Sweep], hasGrown = true, true, true
				}
			}
		}
		return nil
	})
	return outdated, err
}
