package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/setting"
	"consort/shared/uws"
)

// standing is how far the target of a dependency has come.
type standing struct {
	hasStarted bool
	hasEnded   bool   // and no site runs it any more, so the next job can use its directory
	fault      string // why it has ended without completing; it follows the target's name
	isSkipped  bool   // it, or one of its rows, has never run; see Service.isSkipped
	unknown    string // why nothing can be said about it; likewise
	advice     string // as in condition
	polled     bool   // as in condition
}

const stillStopping = "; an aborted job has not stopped at its site yet"

// addDependencies adds the dependencies of a job to the outlook of its inputs.
func (s *Service) addDependencies(v *state.View, f *follower, o *outlook) error {
	o.after = proto.CloneOf(f.spec.After)
	if o.failure != "" {
		return nil
	}

	var pending []condition
	for _, alternatives := range o.after.GetAll() {
		c, err := s.conditionOfAny(v, f, alternatives.Any)
		if err != nil || c.failure != "" {
			o.condition = c
			return err
		}
		if c.pending {
			pending = append(pending, c)
			o.awaited = append(o.awaited, &command.After_Condition{Any: c.open})
			o.polled = o.polled || c.polled
		}
	}
	if len(pending) == 0 || o.pending {
		return nil
	}

	o.pending = true
	o.reason = "waits for " + pending[0].awaited
	if len(pending) > 1 {
		o.reason += fmt.Sprintf(", and for %d more", len(pending)-1)
	}
	o.reason += pending[0].advice
	return nil
}

// conditionOfAny is ready if one dependency holds, and has a failure if none can.
func (s *Service) conditionOfAny(v *state.View, f *follower, alternatives []*command.Dependency) (condition, error) {
	var waiting, failed condition
	var awaited []string
	for _, d := range alternatives {
		now, err := s.standingOf(v, f.owner, d)
		if err != nil {
			return condition{}, err
		}
		if now.isSkipped && d.Kind != setting.AfterOK && d.Kind != setting.AfterSameRow && s.isForSbatch(f.Job) {
			now.unknown = "has never run" // under sbatch, it would not have ended
		}
		switch c := now.conditionFor(d); {
		case c.failure != "":
			failed = c
		case c.pending:
			awaited = append(awaited, c.awaited)
			waiting.open = append(waiting.open, d)
			waiting.polled = waiting.polled || c.polled
			waiting.advice = cmp.Or(waiting.advice, c.advice)
		default:
			return c, nil
		}
	}
	if len(awaited) == 0 {
		return failed, nil
	}

	const shown = 2 // so that the reason is not cut
	if len(awaited) > shown {
		awaited = append(awaited[:shown], fmt.Sprintf("%d more", len(awaited)-shown))
	}
	waiting.pending = true
	waiting.awaited = strings.Join(awaited, " or ")
	return waiting, nil
}

var awaitedEvents = map[string]string{
	setting.AfterOK: "complete", setting.AfterSameRow: "complete", setting.AfterAny: "end", setting.AfterNotOK: "fail",
	setting.AfterStart: "start",
}

func (now standing) conditionFor(d *command.Dependency) condition {
	never := func(why string) condition {
		failure := fmt.Sprintf("the dependency %s cannot be satisfied: %s %s", d.Kind, targetText(d), why)
		return condition{failure: failure, failedBy: d.Source}
	}

	switch {
	case now.unknown != "":
		return never(now.unknown)
	case d.Kind == setting.AfterStart && now.hasStarted:
	case !now.hasEnded:
		return condition{
			pending: true, awaited: targetText(d) + " to " + awaitedEvents[d.Kind], advice: now.advice,
			polled: now.polled || d.Kind == setting.AfterStart || d.RowIndex != nil,
		}
	case d.Kind == setting.AfterAny:
	case d.Kind == setting.AfterNotOK && now.fault == "":
		return never("has completed")
	case d.Kind != setting.AfterNotOK && now.fault != "":
		return never(now.fault)
	}
	return condition{}
}

func targetText(d *command.Dependency) string {
	switch {
	case ids.ValidJob(d.Source):
		return "job " + d.Source
	case d.Kind == setting.AfterSameRow:
		return "the same row of sweep " + d.Name
	case d.Row != "":
		return "row " + d.Row + " of sweep " + d.Name
	}
	return "sweep " + d.Name
}

var (
	deletedTarget  = standing{unknown: "was deleted"}
	unsharedTarget = standing{unknown: "is not shared with you any more"}
)

func (s *Service) standingOf(v *state.View, p auth.Principal, d *command.Dependency) (standing, error) {
	if ids.ValidJob(d.Source) {
		return s.standingOfJob(v, p, d)
	}

	sweep, err := v.Sweep(d.Source)
	switch {
	case ignoreNotFound(err) != nil:
		return standing{}, err
	case !sweep.IsVisible():
		return deletedTarget, nil
	case !s.mayReadSweep(p, sweep):
		return unsharedTarget, nil
	case d.RowIndex != nil:
		return s.standingOfRow(v, sweep, *d.RowIndex)
	}
	return s.standingOfSweep(v, sweep)
}

// standingOfJob changes d to name the new job, if its job was replaced.
func (s *Service) standingOfJob(v *state.View, p auth.Principal, d *command.Dependency) (standing, error) {
	j, err := lastReplacement(v, d.Source)
	switch {
	case errors.Is(err, state.ErrNotFound):
		return deletedTarget, nil
	case err != nil:
		return standing{}, err
	case !j.Deleted && s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j)) != nil:
		return unsharedTarget, nil
	}

	d.Source = j.Id
	if !j.Deleted && !uws.Phase(j.Phase).Final() {
		return standing{hasStarted: j.StartedUs > 0}, nil
	}
	if isReset, err := isRowReset(v, j); isReset || err != nil {
		return standing{polled: true}, err
	}

	now := standing{hasStarted: true, hasEnded: true}
	switch {
	case j.AttemptOpen:
		return standing{hasStarted: true, advice: stillStopping, polled: j.Deleted}, nil
	case state.HasCompleted(j) && !j.Deleted, uws.Phase(j.Phase) == uws.Completed:
	case j.Deleted && uws.Phase(j.Phase) == uws.Archived: // its record no longer says how it ended
		return deletedTarget, nil
	default:
		now.fault = "did not complete (it is " + j.Phase + ")"
		now.isSkipped = s.isSkipped(v, j)
	}
	return now, nil
}

func (s *Service) standingOfRow(v *state.View, sweep *state.Sweep, index uint32) (standing, error) {
	row, err := v.Row(sweep.Id, index)
	if err != nil || row.Phase == "" {
		return standing{advice: stoppedAdvice(sweep)}, ignoreNotFound(err)
	}
	if phase := uws.Phase(row.Phase); !phase.Final() {
		return standing{hasStarted: phase == uws.Executing || phase == uws.Suspended}, nil
	}
	j, err := unfinishedJob(v, row)
	if j.GetAttemptOpen() || err != nil {
		return standing{hasStarted: true, advice: stillStopping}, err
	}

	now := standing{hasStarted: true, hasEnded: true, isSkipped: s.isSkipped(v, j)}
	if why := whyRowIsMissing(row); why != "" {
		now.fault = "did not complete (it is " + why + ")"
	}
	return now, nil
}

func (s *Service) standingOfSweep(v *state.View, sweep *state.Sweep) (standing, error) {
	if !sweep.HasEnded() {
		return standing{hasStarted: sweep.WithoutJob()+sweep.Counts.GetQueued() == 0, advice: stoppedAdvice(sweep)}, nil
	}
	if changes, err := mayChange(v, sweep, map[string]bool{}); changes || err != nil {
		return standing{polled: true}, err
	}

	now := standing{hasStarted: true, hasEnded: true}
	completed := sweep.Counts.GetCompleted()
	if completed == sweep.Rows {
		return now, nil
	}

	rows, err := v.SweepRows(sweep.Id)
	if err != nil {
		return standing{}, err
	}
	for _, row := range rows {
		j, err := unfinishedJob(v, row)
		if j.GetAttemptOpen() || err != nil {
			return standing{hasStarted: true, advice: stillStopping, polled: true}, err
		}
		now.isSkipped = now.isSkipped || s.isSkipped(v, j)
	}
	now.fault = fmt.Sprintf("has completed only %d of %d rows; run the others again with consort sweep retry %s",
		completed, sweep.Rows, sweep.Name)
	return now, nil
}

// unfinishedJob returns the job of a row that has ended without completing, or nil. Its site may still have it.
func unfinishedJob(v *state.View, row *state.SweepRow) (*state.Job, error) {
	if uws.Phase(row.Phase) == uws.Completed {
		return nil, nil
	}
	j, err := v.JobOrDeleted(cmp.Or(row.Job, row.Earlier))
	return j, ignoreNotFound(err)
}
