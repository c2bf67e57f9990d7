package sweeps

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/sbatch"
	"consort/shared/setting"
	"consort/shared/userapi"
)

// This file decides whether a sweep is an array in Slurm; see apply_slurm.go in package state.

const (
	singleTasksNote = "tasks are submitted as Slurm jobs of their own: "
	noJobArray      = "it is no job array"
	overJobLimit    = "the array has more tasks than your limit of jobs allows"
)

// chooseArray makes a new sweep a Slurm array if it can be one. A stored sweep stays what it is.
func (s *Service) chooseArray(p auth.Principal, n *saving, r *userapi.SubmitSweep, change *userapi.SweepChange) error {
	why := ""
	switch {
	case !n.published.Definition.IsArray():
		why = noJobArray
	case n.old == nil:
		why = s.whyNoArray(p, n)
		n.isSlurmArray = why == ""
		change.NoSlurmArray = why
	case !n.old.Record.SlurmArray:
		why = cmp.Or(n.old.Record.NoSlurmArray, "it was not created as one")
	default:
		change.Notes = append(change.Notes, s.notesOnRetry(n.old.Record, len(n.rows))...)
	}
	if r.OnlySlurmArray && why != "" {
		return fmt.Errorf("%w: the sweep %s cannot be one array in Slurm, because %s", command.ErrInvalid, n.name, why)
	}
	return nil
}

// checkSlurm refuses a submit that Slurm could not obey as sbatch would. It follows chooseArray.
func (s *Service) checkSlurm(
	ctx context.Context, p auth.Principal, n *saving, r *userapi.SubmitSweep, change *userapi.SweepChange,
) error {
	if n.old != nil {
		return s.checkSlurmJobs(ctx, n, r.Replace && !r.OnlyFailed)
	}
	if !n.published.Definition.IsLeftToSlurm() {
		return nil
	}

	first, err := n.plan.request(&n.plan.Rows[0])
	if err != nil {
		return err
	}
	first.Row = n.plan.Rows[0].Name
	first.UploadsByHash = true
	noArray := ""
	if !n.isSlurmArray {
		noArray = cmp.Or(change.NoSlurmArray, noJobArray)
	}
	return s.cfg.Jobs.CheckNewArray(ctx, p, n.published, first, noArray)
}

func (s *Service) whyNoArray(p auth.Principal, n *saving) string {
	_, room := s.roomOf(p.Owner())
	isNoTask := func(r planRow) bool { return !sbatch.IsTask(r.Name) }
	switch why := s.cfg.Jobs.WhyNotForSlurm(n.published.Definition); {
	case why != "":
		return why
	case n.limits.MaxFailures != nil && *n.limits.MaxFailures > 0:
		return "Slurm cannot obey --max-failures"
	case int64(len(n.plan.Rows)) > room:
		return overJobLimit
	case slices.ContainsFunc(n.plan.Rows, isNoTask) || len(n.plan.countSourceRows()) > 0:
		return "its rows are no plain task numbers"
	case s.followsRowsInConsort(n.plan):
		return "each task waits for a row of a sweep that is not one array in Slurm"
	}
	return ""
}

// followsRowsInConsort reports whether the rows get their turns one by one, so that none should wait for the others.
func (s *Service) followsRowsInConsort(p *plan) (found bool) {
	_ = s.cfg.State.View(func(v *state.View) error { // an unreadable sweep counts as none of Slurm
		for _, text := range p.Settings[setting.AfterField] {
			for _, d := range setting.ParseAfter(text) {
				if d.Kind == setting.AfterSameRow {
					target, _ := v.Sweep(d.Target)
					found = found || !target.GetSlurmArray() || mayHaveSeveralArrays(target)
				}
			}
		}
		return nil
	})
	return found
}

// mayHaveSeveralArrays is true during a retry. With aftercorr, each task would then wait for all of these arrays.
func mayHaveSeveralArrays(s *state.Sweep) bool {
	return !s.HasEnded() && s.ArrayChanges > 0
}

// checkArrayFits ends a Slurm array that would never be whole, because its own rows may fill their owner's limit.
func (f *feeder) checkArrayFits(ctx context.Context, r *state.Sweep) error {
	if !r.SlurmArray {
		return nil
	}
	limit, room := f.roomOf(r.Owner)
	if room > 0 {
		return nil
	}
	isStuck := false
	err := f.cfg.State.View(func(v *state.View) error {
		leased, isWhole := v.RowsAtSites(r)
		isStuck = r.WithoutJob() > 0 || leased > 0 && !isWhole && (room < 0 || limit < 10 && hasWaitingRow(v, r))
		return nil
	})
	if err != nil || !isStuck {
		return err
	}
	_, err = f.do(ctx, &command.ChangeSweep{Id: r.Id, NoSlurmArray: overJobLimit})
	return cmp.Or(err, command.ErrChanged)
}

// hasWaitingRow is for a limit below 10, where roomOf keeps no reserve, so that the room is never negative.
func hasWaitingRow(v *state.View, r *state.Sweep) bool {
	rows, _ := v.SweepRows(r.Id) // the next round reads them again
	return slices.ContainsFunc(rows, func(row *state.SweepRow) bool {
		j, _ := v.Job(row.Job)
		return j.GetWaiting()
	})
}

// notesOnRetry says what follows if some tasks of an array run again. Users of Slurm expect neither of the two things.
func (s *Service) notesOnRetry(old *state.Sweep, rows int) (notes []string) {
	if !old.SlurmArray || rows == 0 {
		return nil
	}
	if _, room := s.roomOf(old.Owner); int64(rows) > room { // see checkArrayFits
		notes = append(notes, singleTasksNote+overJobLimit)
	}

	var renewed []string
	_ = s.cfg.State.View(func(v *state.View) error { // the retry works without the note
		for _, id := range v.Followers(old.Id) {
			j, err := v.Job(id)
			if err != nil || j.Owner != old.Owner || j.FailedBy != old.Id || !j.FollowsSources() {
				continue
			}
			if own, _ := v.Sweep(j.Sweep); !own.GetAborting() {
				renewed = append(renewed, id)
			}
		}
		return nil
	})
	if len(renewed) > 0 {
		notes = append(notes, fmt.Sprintf("%s that had waited for this array, such as %s, will run after it, unchanged and "+
			"with the same --with files; do not submit such a job again", count(len(renewed), "job"), renewed[0]))
	}
	return notes
}

// holdNotes is recallNotes for a Slurm array, whose tasks stay in Slurm's queue.
func (s *Service) holdNotes(r *state.Sweep) ([]string, error) {
	if !r.Paused || r.Counts.GetQueued() == 0 {
		return nil, nil
	}
	d, err := s.cfg.Definitions.OfJob(r.Definition, r.DefinitionVersion)
	if err != nil || s.cfg.SiteStatus(d.OwnSite().Name).Online {
		return nil, err
	}
	return []string{fmt.Sprintf("%s may still run, because the site %s is offline; to hold them now, use scontrol hold",
		count(int(r.Counts.GetQueued()), "task"), d.OwnSite().Name)}, nil
}
