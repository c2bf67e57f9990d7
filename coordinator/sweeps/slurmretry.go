package sweeps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/setting"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// A job that Slurm has accepted stays there. This file refuses the changes of a sweep that would need its withdrawal.

// checkSlurmJobs is for a request that gives new jobs to rows of a stored sweep. abortsTasks means that the user has
// asked to replace also the tasks that wait or run.
func (s *Service) checkSlurmJobs(ctx context.Context, n *saving, abortsTasks bool) error {
	record := n.old.Record
	if err := s.checkNewLimits(record, n.limits); err != nil || len(n.rows) == 0 {
		return err
	}
	if !abortsTasks {
		if err := s.checkWaitingTasks(n); err != nil {
			return err
		}
	}

	changed := []string{record.Id}
	for _, i := range n.rows {
		if i < n.old.Len() && n.old.stored[i].GetJob() != "" {
			changed = append(changed, n.old.stored[i].Job)
		}
	}
	err := s.view(ctx, func(v *state.View) error { return checkFollowers(v, record, changed) })
	if err != nil {
		return err
	}
	return s.cfg.Jobs.CheckArrayAgain(ctx, record, n.published.Definition)
}

// checkWaitingTasks refuses to replace a task that waits in Slurm, where its owner may hold it.
func (s *Service) checkWaitingTasks(n *saving) error {
	if !n.old.Definition.IsLeftToSlurm() {
		return nil
	}
	waiting, err := s.rowsAwaitingStart(n.old.outline)
	if err != nil {
		return err
	}
	replaced := slices.Sorted(slices.Values(n.rows))
	waiting = slices.DeleteFunc(waiting, func(i int) bool {
		_, isReplaced := slices.BinarySearch(replaced, i)
		return !isReplaced
	})
	if len(waiting) == 0 {
		return nil
	}
	return fmt.Errorf("%w: nothing was changed, because Slurm's queue still has %s of the earlier version. %s",
		command.ErrInvalid, count(len(waiting), "waiting task"), waitOrAbort("sweep", n.name))
}

// checkNewLimits refuses a limit on failures for an array whose tasks Slurm would start nevertheless.
func (s *Service) checkNewLimits(r *state.Sweep, limits userapi.SweepLimits) error {
	if !r.SlurmArray || limits.MaxFailures == nil || *limits.MaxFailures == 0 {
		return nil
	}
	return s.cfg.State.View(func(v *state.View) error {
		if leased, _ := v.RowsAtSites(r); leased == 0 {
			return nil
		}
		return fmt.Errorf("%w: nothing was changed, because Slurm cannot obey --max-failures for the tasks that wait "+
			"in its queue. %s", command.ErrInvalid, waitOrAbort("sweep", r.Name))
	})
}

// checkFollowers refuses a change for which a job in Slurm's queue would not wait. changed has the ids of the sweep and
// of the jobs that are replaced.
func checkFollowers(v *state.View, r *state.Sweep, changed []string) error {
	isChanged, err := withRenewed(v, r.Owner, changed)
	if err != nil {
		return err
	}
	isOutdated := func(d *command.Dependency) bool { return isChanged[d.Source] }

	for j, err := range v.List(state.ListQuery{Owner: r.Owner, Phases: []string{string(uws.Queued)}}) {
		if err != nil {
			return err
		}
		targets := j.LeftToSlurm.Targets()
		i := slices.IndexFunc(targets, isOutdated)
		if i < 0 {
			continue
		}
		kind, name := "job", j.Id
		if j.Sweep != "" && targets[i].Kind != setting.AfterSameRow { // all its tasks wait for the same
			sweep, err := v.Sweep(j.Sweep)
			if err != nil {
				return err
			}
			kind, name = "sweep", sweep.Name
		}
		return fmt.Errorf("%w: nothing was changed, because the %s %s is in Slurm's queue (%s), and would not wait for "+
			"the new tasks. %s. If it ends because its dependency has failed, it runs after the new tasks. While you "+
			"hold it, it does not end", command.ErrInvalid, kind, name, cmp.Or(j.Reason, "just submitted"), waitOrAbort(kind, name))
	}
	return nil
}

// withRenewed returns a set of changed jobs and sweeps, and of those down their chains that get new jobs in turn.
func withRenewed(v *state.View, owner string, changed []string) (map[string]bool, error) {
	isChanged := map[string]bool{}
	for len(changed) > 0 {
		for _, id := range changed {
			isChanged[id] = true
		}
		followers := v.Followers(changed...)

		changed = nil
		for _, id := range followers {
			j, err := v.Job(id)
			if err != nil && !errors.Is(err, state.ErrNotFound) {
				return nil, err
			}
			if err != nil || isChanged[id] || j.Owner != owner || !j.FollowsSources() {
				continue
			}
			changed = append(changed, id)
			if j.Sweep != "" && !isChanged[j.Sweep] {
				isChanged[j.Sweep] = true
				changed = append(changed, j.Sweep)
			}
		}
	}
	return isChanged, nil
}

func waitOrAbort(kind, name string) string {
	return fmt.Sprintf(`Repeat the command after "consort %s wait %s", or after "consort %[1]s abort %[2]s"`, kind, name)
}
