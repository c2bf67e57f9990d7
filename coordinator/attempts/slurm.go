package attempts

import (
	"errors"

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
	isCancelling := false
	for _, a := range open {
		if _, isListed := listed[siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}]; isListed && a.Sweep != "" {
			waiting[a.Sweep]++
		}
		isCancelling = isCancelling || a.Cancelling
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
			// An abort ends a pause, but must not release the aborted tasks.
			isPaused := sweep.Paused || isCancelling && r.Arrays[id] != nil && r.Arrays[id].Paused
			orders[id] = siteapi.ArrayOrder{
				IsWhole: hasAll || !sweep.SlurmArray, Paused: isPaused, Parallel: int(sweep.Parallel),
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
