package cli

import (
	"context"
	"fmt"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/receive"
	"consort/shared/userapi"
)

// rememberSweep saves what --attach needs. The files of an earlier array with that name stay known.
func (r *scriptRun) rememberSweep(id string, origin *receive.Origin) {
	if earlier := r.readOrigin(id); earlier != nil && origin.Tasks == nil && earlier.Results == origin.Results {
		origin.Tasks = earlier.Tasks
	}
	if err := r.saveOrigin(id, origin); err != nil {
		r.notify("Warning: --attach will not work for this sweep: %v", err)
	}
}

// attachToSweep waits for a sweep or an array, and fetches the files of its rows.
func (r *scriptRun) attachToSweep(ctx context.Context, s *userapi.Sweep) error {
	origin := r.readOrigin(s.ID)
	if origin == nil {
		return &advice{fmt.Errorf("cannot attach to the sweep %s: this machine has no record of submitting it", s.Name),
			"Repeat the command that created the sweep, or download its files with: consort sweep results get " +
				s.Name}
	}
	if r.asked.Results != "" {
		origin.Tasks = nil
	}
	if err := r.redirect(origin); err != nil {
		return err
	}

	r.asked.Sweep = s.Name
	r.resumeSweepStep(s.ID, origin)
	r.tie.set(tied{Sweep: s.ID})
	if r.python != nil {
		r.python.answer.Sweep = s.ID
	}
	if !origin.IsArray {
		s.DefinitionVersion = origin.Rows.Version // finishRows refuses the files of another script
	}
	return r.finishRows(ctx, &userapi.SweepChange{Sweep: s}, origin)
}

// resumeSweepStep finds the step of an attached sweep, and the rows that were delivered earlier.
func (r *scriptRun) resumeSweepStep(id string, origin *receive.Origin) {
	r.record = r.openHistory(origin.Here, origin.Here)
	for _, step := range r.record.Steps() {
		if step.ID != id || step.Kind != history.Run {
			continue
		}
		origin.Step = step
		if step.IsDelivered && !origin.IsArray {
			r.earlierRows = new(*step)
		}
	}

	step := origin.Step
	if step == nil {
		return
	}
	step.Inputs = r.record.LoadInputs(step)
	step.HasFailed = false
	step.Rows = map[string]bool{}
	step.OtherRows = map[string]bool{}
}
