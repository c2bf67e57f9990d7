package testjobs

import (
	"cmp"
	"context"
	"errors"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/uws"
)

// endRun stores the outcome of a run, if its jobs show it. A failure counts before a difference.
func (t *Tester) endRun(ctx context.Context, r *state.SiteTest) error {
	d, err := t.cfg.Definitions.OfJob(r.Definition, r.Running.Version)
	if err != nil {
		return err
	}
	found := map[string]verdict{} // the first one of each outcome
	err = t.cfg.State.View(func(v *state.View) error {
		for _, id := range r.Running.Jobs {
			one, err := judge(v, d, id)
			if err != nil {
				return err
			}
			if _, known := found[one.outcome]; !known {
				found[one.outcome] = one
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	worst := cmp.Or(found[definition.Failed], found[open], found[definition.Differs], found[""], found[definition.Passed])
	if worst.outcome == open {
		return nil
	}
	return command.DoIfCurrent(ctx, t.cfg.Log, &command.EndTests{
		Site: r.Site, Definition: r.Definition, FirstJob: r.Running.Jobs[0],
		Outcome: worst.outcome, Message: worst.message, Job: worst.job,
	})
}

// verdict is what a test job shows. The outcome is empty for a job that somebody has aborted or deleted.
type verdict struct{ job, outcome, message string }

// open is the outcome of a job that has not ended.
const open = "open"

func judge(v *state.View, d *definition.Definition, id string) (verdict, error) {
	j, err := v.Job(id)
	if errors.Is(err, state.ErrNotFound) {
		return verdict{job: id}, nil
	}
	if err != nil {
		return verdict{}, err
	}
	test := d.Test(j.Label)
	switch phase := uws.Phase(j.Phase); {
	case test == nil:
		return verdict{job: id}, nil
	case phase == uws.Error, phase == uws.Held, j.OverRunLimit:
		return verdict{id, definition.Failed, test.Name + ": " + cmp.Or(j.Failure.GetMessage(), j.Reason)}, nil
	case !phase.Final():
		return verdict{job: id, outcome: open}, nil
	case phase != uws.Completed:
		return verdict{job: id}, nil
	}

	results, err := v.Results(id)
	if err != nil {
		return verdict{}, err
	}
	values := map[string]string{}
	for _, value := range results.Values {
		values[value.Name] = value.Text
	}
	if differences := test.Differences(values); differences != "" {
		return verdict{id, definition.Differs, test.Name + ": " + differences}, nil
	}
	return verdict{job: id, outcome: definition.Passed}, nil
}
