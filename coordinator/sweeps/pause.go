package sweeps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Pause stops new rows from starting. Running rows continue. Rows that wait at sites are recalled.
func (s *Service) Pause(ctx context.Context, p auth.Principal, name string) error {
	return s.change(ctx, p, name, auth.ChangeJob, &command.ChangeSweep{Paused: new(true)})
}

// Resume ends a pause, or a stop after failures, and changes the limits. Rows that have failed stay failed.
func (s *Service) Resume(ctx context.Context, p auth.Principal, name string, limits userapi.SweepLimits) error {
	if err := checkLimits(limits); err != nil {
		return err
	}
	record, err := s.find(ctx, p, name, auth.ChangeJob)
	if err != nil {
		return err
	}
	if err := s.checkNewLimits(record, limits); err != nil {
		return err
	}
	return s.change(ctx, p, name, auth.ChangeJob, &command.ChangeSweep{Paused: new(false), Limits: limitsOf(limits)})
}

// changeLimits is for a request that needs no new plan.
func (s *Service) changeLimits(ctx context.Context, p auth.Principal, r *state.Sweep, limits userapi.SweepLimits) error {
	if limitsOf(limits) == nil {
		return nil
	}
	if err := s.checkNewLimits(r, limits); err != nil {
		return err
	}
	return s.change(ctx, p, r.Id, auth.ChangeJob, &command.ChangeSweep{Limits: limitsOf(limits)})
}

func checkLimits(l userapi.SweepLimits) error {
	for _, n := range []*int{l.Parallel, l.MaxFailures} {
		if n != nil && (*n < 0 || *n > state.MaxRows) {
			return fmt.Errorf("%w: a limit on parallel rows or on failures must be 1 to %d, or 0 for no limit", command.ErrInvalid,
				state.MaxRows)
		}
	}
	return nil
}

// limitsOf returns nil if no limit changes.
func limitsOf(l userapi.SweepLimits) *command.SweepLimits {
	if l == (userapi.SweepLimits{}) {
		return nil
	}
	convert := func(n *int) *uint32 {
		if n == nil {
			return nil
		}
		return new(uint32(*n))
	}
	return &command.SweepLimits{Parallel: convert(l.Parallel), MaxFailures: convert(l.MaxFailures)}
}

// whyHeldBack returns why no further row of a sweep starts until its owner acts, or "".
func whyHeldBack(r *state.Sweep) string {
	switch {
	case r.HasStopped() && r.WithoutJob() > 0:
		return fmt.Sprintf("it has stopped after reaching its limit of %s; retry or resume it", count(int(r.MaxFailures), "failure"))
	case r.Paused && r.HasWork():
		return "it is paused; no further row starts until it is resumed"
	}
	return ""
}

// recallNotes says for each site what happens to the rows there that the sweep wants to hold back.
func (s *Service) recallNotes(r *state.Sweep) ([]string, error) {
	if r.SlurmArray {
		return s.holdNotes(r)
	}
	if !r.HasSurplus() {
		return nil, nil
	}

	rowsAt := map[string]int{}
	err := s.cfg.State.View(func(v *state.View) error {
		surplus, err := v.SurplusAtSites(r.Id)
		for _, j := range surplus {
			if j.AttemptOpen {
				rowsAt[j.Site]++
			}
		}
		return err
	})

	var notes []string
	for _, site := range slices.Sorted(maps.Keys(rowsAt)) {
		format := "recalling %s from site %s; any row that has already started there will finish"
		switch status := s.cfg.SiteStatus(site); {
		case status.Outdated != "":
			format = "%s at site %s may still run, because the site's agent needs an upgrade"
		case !status.Online:
			format = "%s at site %s may still run, because the site is offline and cannot give jobs back"
		}
		notes = append(notes, fmt.Sprintf(format, count(rowsAt[site], "row"), site))
	}
	return notes, err
}

// rowsAwaitingStart returns the rows whose jobs may be at sites, and have no reported start. Only their sites know
// whether they have started.
func (s *Service) rowsAwaitingStart(o *outline) (atSites []int, err error) {
	err = s.cfg.State.View(func(v *state.View) error {
		for i, row := range o.stored {
			if row.GetPhase() != string(uws.Queued) {
				continue
			}
			j, err := v.Job(row.Job)
			if errors.Is(err, state.ErrNotFound) { // it was deleted just now
				continue
			}
			if err != nil {
				return err
			}
			if !j.AwaitsStart() {
				continue
			}

			isAtSite, err := v.MayBeAtSite(j)
			if err != nil {
				return err
			}
			if isAtSite {
				atSites = append(atSites, i)
			}
		}
		return nil
	})
	return atSites, err
}
