package studies

import (
	"context"
	"errors"
	"fmt"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/meter"
	"consort/shared/userapi"
)

// maxLater is how many jobs and sweeps a userapi.LostHistory names.
const maxLater = 50

// LostHistory returns the later jobs that would lose a part of their history by a deletion. It changes nothing.
func (s *Service) LostHistory(ctx context.Context, p auth.Principal, d userapi.Deletion) (*userapi.LostHistory, error) {
	ids, err := s.jobsOfDeletion(ctx, p, d)
	if err != nil {
		return nil, err
	}
	lost := &userapi.LostHistory{Later: []userapi.LaterStep{}}
	found, err := s.Provenance.Dependents(ctx, p, ids)
	if _, isTooLarge := errors.AsType[*meter.LimitError](err); isTooLarge { // it must remain possible to delete
		lost.Incomplete = true
		return lost, nil
	}
	if err != nil {
		return nil, err
	}

	lost.Hidden = found.Hidden
	lost.Incomplete = found.Incomplete
	placeOfSweep := map[string]int{}
	for _, j := range found.Jobs {
		if i, isListed := placeOfSweep[j.Sweep]; isListed {
			lost.Later[i].Jobs++
			continue
		}
		if len(lost.Later) == maxLater {
			lost.More++
			continue
		}

		step, err := s.laterStep(ctx, p, j)
		if errors.Is(err, command.ErrNotFound) { // deleted meanwhile
			continue
		}
		if err != nil {
			return nil, err
		}
		if step.IsSweep {
			placeOfSweep[step.ID] = len(lost.Later)
		}
		lost.Later = append(lost.Later, step)
	}
	return lost, nil
}

func (s *Service) jobsOfDeletion(ctx context.Context, p auth.Principal, d userapi.Deletion) (ids []string, err error) {
	if err := s.Guard.Allow(p, auth.ListJobs, auth.Cluster); err != nil {
		return nil, err
	}
	if (d.Sweep == "") == (len(d.Jobs) == 0) || len(d.Jobs) > userapi.MaxCheckedJobs {
		return nil, fmt.Errorf("%w: name either a sweep, or 1 to %d jobs", command.ErrInvalid, userapi.MaxCheckedJobs)
	}
	if d.Sweep == "" {
		return d.Jobs, nil
	}

	sweep, err := s.Sweeps.Head(ctx, p, d.Sweep)
	if err != nil {
		return nil, err
	}
	err = s.State.View(func(v *state.View) error {
		ids, err = v.JobsOfSweep(sweep.Id)
		return err
	})
	return ids, err
}

// laterStep describes the sweep of a job if p may read that, and otherwise the job.
func (s *Service) laterStep(ctx context.Context, p auth.Principal, j *state.Job) (userapi.LaterStep, error) {
	step := userapi.LaterStep{ID: j.Id, Code: s.Jobs.ShownName(j.Definition, j.DefinitionVersion), Jobs: 1}
	if j.Sweep != "" {
		if sweep, err := s.Sweeps.Head(ctx, p, j.Sweep); err == nil {
			step.ID, step.Name, step.IsSweep = sweep.Id, sweep.Name, true
			return step, nil
		}
	}
	shown, err := s.Jobs.Head(ctx, p, "", j.Id) // without what p may not know of its label
	step.Name = shown.GetLabel()
	return step, err
}
