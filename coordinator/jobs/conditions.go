package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/uws"
)

// condition is what the source of an AWAITED input means for its job at present. The zero value means that it is ready.
type condition struct {
	pending bool
	// unsure: it is pending, but no event of the source need follow. That lasts only while the leader changes rows.
	unsure   bool
	failure  string
	failedBy string // the source, if a new job or new rows of it could help
	advice   string // if it is pending until somebody acts

	// These are for a dependency that is pending.
	awaited string                // such as "job X to complete"
	polled  bool                  // Chains gets no event when that happens
	open    []*command.Dependency // the alternatives that can still come true
}

// outlook is the condition of all inputs of a job.
type outlook struct {
	condition
	inputs []*command.Input // with the newest jobs in place of replaced ones
	after  *command.After   // likewise
	reason string           // if it is pending

	awaited     []*command.After_Condition // the dependencies that are pending
	leftToSlurm *command.After             // see leaveToSlurm
}

// outlookOf returns the outlook of a job with its dependencies and some inputs. One failure decides it.
func (s *Service) outlookOf(v *state.View, f *follower, inputs []*command.Input) (*outlook, error) {
	o, err := s.outlookOfInputs(v, f.owner, inputs)
	if err != nil {
		return nil, err
	}
	return o, s.addDependencies(v, f, o)
}

func (s *Service) outlookOfInputs(v *state.View, p auth.Principal, inputs []*command.Input) (*outlook, error) {
	o := &outlook{inputs: slices.Clone(inputs)}
	var pending []*command.Input
	for i, in := range inputs {
		if in.Awaits() == "" {
			continue
		}
		var c condition
		var err error
		if in.Gathering != nil {
			c, err = s.conditionOfSweep(v, p, in)
		} else {
			o.inputs[i] = proto.CloneOf(in)
			c, err = s.conditionOfJob(v, p, o.inputs[i])
		}
		switch {
		case err != nil:
			return nil, err
		case c.failure != "":
			c.failure = "input " + in.Name + ": " + c.failure
			return &outlook{condition: c}, nil
		case c.pending:
			o.pending, o.unsure, pending = true, o.unsure || c.unsure, append(pending, o.inputs[i])
			o.advice = cmp.Or(o.advice, c.advice)
		}
	}
	o.reason = state.WaitReason(pending) + o.advice
	return o, nil
}

// Awaited says what a job of p would get that awaits the job with an id: the job that has completed in its place, or
// why there will be none. Both are empty while it would wait.
func (s *Service) Awaited(p auth.Principal, id string) (completed, failure string, err error) {
	var c condition
	in := &command.Input{FromJob: id}
	err = s.cfg.State.View(func(v *state.View) (err error) {
		c, err = s.conditionOfJob(v, p, in)
		return err
	})
	if err != nil || c.pending || c.failure != "" {
		return "", c.failure, err
	}
	return in.FromJob, "", nil
}

// conditionOfJob is for an input that awaits a job. If that job was replaced, it changes in to await the new one.
func (s *Service) conditionOfJob(v *state.View, p auth.Principal, in *command.Input) (condition, error) {
	j, err := lastReplacement(v, in.FromJob)
	switch {
	case errors.Is(err, state.ErrNotFound), err == nil && j.Deleted:
		return condition{failure: fmt.Sprintf("job %s was deleted", cmp.Or(j.GetId(), in.FromJob))}, nil
	case err != nil:
		return condition{}, err
	case s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j)) != nil:
		return condition{failure: fmt.Sprintf("you may not read job %s any more", in.FromJob)}, nil
	}

	in.FromJob = j.Id
	if !uws.Phase(j.Phase).Final() {
		return condition{pending: true}, nil
	}
	if isReset, err := isRowReset(v, j); isReset || err != nil {
		return condition{pending: true, unsure: true}, err
	}
	if uws.Phase(j.Phase) == uws.Completed {
		return condition{}, nil
	}
	if state.HasCompleted(j) {
		return condition{failure: fmt.Sprintf("the results of job %s have expired", j.Id), failedBy: j.Id}, nil
	}
	return condition{failure: fmt.Sprintf("job %s did not complete (it is %s)", j.Id, j.Phase), failedBy: j.Id}, nil
}

// lastReplacement returns the newest job that has taken the place of a job, or that job itself. It may be deleted.
func lastReplacement(v *state.View, id string) (*state.Job, error) {
	j, err := v.JobOrDeleted(id)
	for err == nil && j.ReplacedBy != "" {
		j, err = v.JobOrDeleted(j.ReplacedBy)
	}
	return j, err
}

// stoppedAdvice returns condition.advice for a sweep that cannot end by itself, or "".
func stoppedAdvice(sweep *state.Sweep) string {
	if (sweep.Paused || sweep.HasStopped()) && sweep.WithoutJob() > 0 {
		return "; " + sweep.Name + " is not starting any more rows: resume or abort it"
	}
	return ""
}

// isRowReset reports whether the row of a job is about to get another job.
func isRowReset(v *state.View, j *state.Job) (bool, error) {
	if j.Sweep == "" {
		return false, nil
	}
	sweep, err := v.Sweep(j.Sweep)
	if err != nil || !sweep.IsVisible() || sweep.Aborting {
		return false, ignoreNotFound(err)
	}
	row, err := v.RowOf(j)
	return err == nil && row.Phase == "", ignoreNotFound(err)
}

func ignoreNotFound(err error) error {
	if errors.Is(err, state.ErrNotFound) {
		return nil
	}
	return err
}

// conditionOfSweep is for an input that awaits a sweep. It knows only the phases of the rows, not their results.
func (s *Service) conditionOfSweep(v *state.View, p auth.Principal, in *command.Input) (condition, error) {
	g := in.Gathering
	sweep, err := v.Sweep(g.Sweep)
	switch {
	case ignoreNotFound(err) != nil:
		return condition{}, err
	case !sweep.IsVisible():
		return condition{failure: fmt.Sprintf("sweep %s was deleted", g.Name)}, nil
	case !s.mayReadSweep(p, sweep):
		return condition{failure: fmt.Sprintf("you may not read sweep %s any more", g.Name)}, nil
	case !sweep.HasEnded():
		return condition{pending: true, advice: stoppedAdvice(sweep)}, nil
	}
	if changes, err := mayChange(v, sweep, map[string]bool{}); changes || sweep.Pass.GetShare() != nil || err != nil {
		return condition{pending: true, unsure: true}, err
	}
	if completed := sweep.Counts.GetCompleted(); completed == sweep.Rows || g.Partial && completed > 0 {
		return condition{}, nil
	}

	rows, err := v.SweepRows(sweep.Id)
	if err != nil {
		return condition{}, err
	}
	return condition{failure: missingFailure(g, missingRows(rows), len(rows)), failedBy: sweep.Id}, nil
}

// missingRows names the rows that have not completed.
func missingRows(rows []*state.SweepRow) (missing []string) {
	for _, row := range rows {
		if why := whyRowIsMissing(row); why != "" {
			missing = append(missing, rowText(row, why))
		}
	}
	return missing
}

// mayChange reports whether rows of a sweep may be outdated, because of a change of a sweep before it in the chain.
func mayChange(v *state.View, sweep *state.Sweep, seen map[string]bool) (bool, error) {
	for _, id := range sweep.Sources {
		if seen[id] {
			continue
		}
		seen[id] = true
		source, err := v.Sweep(id)
		if ignoreNotFound(err) != nil {
			return false, err
		}
		if !source.IsVisible() {
			continue
		}
		if changes, err := mayChange(v, source, seen); changes || source.Unsettled || err != nil {
			return true, err
		}
	}
	return false, nil
}

// whyRowIsMissing is empty for a row that has completed.
func whyRowIsMissing(row *state.SweepRow) string {
	switch {
	case row.Gone:
		return "deleted"
	case uws.Phase(row.Phase) != uws.Completed:
		return row.Phase
	}
	return ""
}

func rowText(row *state.SweepRow, why string) string {
	name := cmp.Or(row.Name, fmt.Sprint("number ", row.Index+1)) // a row that never had a job has no name here
	return fmt.Sprintf("%s (%s)", name, why)
}

// missingText names the first rows that a gathering job lacks. It fits into the reason of a job.
func missingText(g *command.Gathering, missing []string, rows int) string {
	const room = 450 // bytes
	shown := 1
	for size := len(missing[0]); shown < len(missing) && size+len(missing[shown]) < room; shown++ {
		size += len(missing[shown]) + 2
	}
	text := fmt.Sprintf("sweep %s lacks %d of %d rows: %s", g.Name, len(missing), rows,
		strings.Join(missing[:shown], ", "))
	if shown < len(missing) {
		text += fmt.Sprintf(" and %d more, which consort sweep table shows", len(missing)-shown)
	}
	return text
}

func missingFailure(g *command.Gathering, missing []string, rows int) string {
	text := missingText(g, missing, rows) + "; run them again with consort sweep retry " + g.Name
	if len(missing) < rows {
		text += ", or run without them: " + definition.SweepResult{Sweep: g.Name, Result: g.Result,
			Partial: true}.String()
	}
	return text
}
