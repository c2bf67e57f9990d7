package jobs

import (
	"context"
	"fmt"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/sbatch"
	"consort/shared/setting"
	"consort/shared/uws"
)

// Consort does not imitate holds, singleton or Slurm's ids. This file refuses a job script if one of them would change
// its meaning, because the job itself or an earlier job of its name waits in Consort.

// slurmRequest returns what the owner's sbatch gets. It has no options for any other job.
func slurmRequest(d *definition.Definition) sbatch.Request {
	if !d.IsLeftToSlurm() {
		return new(definition.ScriptSlurm).Request(nil)
	}
	return d.OwnSite().Slurm.Request(d.Run.Environment)
}

// checkSlurmOptions is for a single job that is about to be queued.
func (s *Service) checkSlurmOptions(ctx context.Context, p auth.Principal, j *state.Job, spec *state.Spec) error {
	d, err := s.cfg.Definitions.OfJob(j.Definition, j.DefinitionVersion)
	if err != nil || slurmRequest(d).QueueOption() == "" {
		return err
	}
	return s.view(ctx, func(v *state.View) error {
		why, err := s.whyWaitsHere(v, &follower{Job: j, spec: spec, owner: p}, map[string]bool{})
		if why != "" {
			return refuseWaiting(d, "the job would wait in Consort, because "+why)
		}
		if err != nil {
			return err
		}
		return s.checkNamesakes(v, j, d)
	})
}

// CheckNewArray is checkSlurmOptions for a new sweep, of which first is a row. noArray is why it is not one array.
func (s *Service) CheckNewArray(
	ctx context.Context, p auth.Principal, published *definitions.Published, first Request, noArray string,
) error {
	d := published.Definition
	if slurmRequest(d).QueueOption() == "" {
		return nil
	}
	if noArray != "" {
		return refuseWaiting(d, "the tasks would wait in Consort as jobs of their own, because "+noArray)
	}

	checked, err := s.check(ctx, p, d, first, false)
	if err != nil {
		return err
	}
	for _, target := range checked.after.Targets() {
		if target.Kind == setting.AfterSameRow { // the other rows wait for the rest of that sweep
			target.Kind = setting.AfterAny
			target.RowIndex = nil
		}
	}
	j := &state.Job{Owner: p.Owner(), Definition: d.Name, DefinitionVersion: d.Version, Priority: orZero(first.Priority)}
	return s.checkSlurmOptions(ctx, p, j, &state.Spec{Inputs: checked.inputs, After: checked.after})
}

// CheckArrayAgain is checkSlurmOptions for new jobs in a stored sweep, which keeps its options.
func (s *Service) CheckArrayAgain(ctx context.Context, sweep *state.Sweep, d *definition.Definition) error {
	return s.view(ctx, func(v *state.View) error {
		return s.checkNamesakes(v, &state.Job{Owner: sweep.Owner, Sweep: sweep.Id}, d)
	})
}

func refuseWaiting(d *definition.Definition, why string) error {
	return fmt.Errorf("%w: %s needs a job that enters Slurm's queue at once, but %s; nothing was submitted. Leave "+
		"that option out, or submit the job in place when nothing else has to come first",
		command.ErrInvalid, slurmRequest(d).QueueOption(), why)
}

// whyWaitsHere returns why a job script cannot go to Slurm before its targets have ended, or "". seen has the jobs
// that were looked at, because chains can join, and can form a cycle until the leader ends it.
func (s *Service) whyWaitsHere(v *state.View, f *follower, seen map[string]bool) (why string, err error) {
	if f.outlook, err = s.outlookOf(v, f, f.spec.Inputs); err != nil || !f.outlook.pending {
		return "", err
	}
	h, err := s.planHandOver(v, f)
	if err != nil {
		return "", err
	}
	if h.obstacle != "" {
		return h.obstacle, nil
	}

	for _, target := range h.early {
		if !target.GetWaiting() || seen[target.Id] {
			continue
		}
		seen[target.Id] = true
		spec, err := v.Spec(target.Id)
		if err != nil {
			return "", err
		}
		why, err := s.whyWaitsHere(v, &follower{Job: target, spec: spec, owner: f.owner}, seen)
		if why != "" || err != nil {
			return "it depends on job " + target.Id + ", which waits in Consort", err
		}
	}
	return "", nil
}

// checkNamesakes refuses a singleton that would overtake a job of its name, which Slurm cannot see yet.
func (s *Service) checkNamesakes(v *state.View, j *state.Job, d *definition.Definition) error {
	if !slurmRequest(d).IsSingleton() {
		return nil
	}
	kind, name, err := s.findNamesake(v, j, d)
	if name == "" || err != nil {
		return err
	}
	return fmt.Errorf("%w: --dependency=singleton cannot wait for the %s %s of the same name, which is not in Slurm's "+
		"queue yet; nothing was submitted. Wait for it with: consort %[2]s wait %[3]s, or replace singleton with "+
		"afterany:%[3]s", command.ErrInvalid, kind, name)
}

// findNamesake returns "job" with an id, or "sweep" with a name.
func (s *Service) findNamesake(v *state.View, j *state.Job, d *definition.Definition) (kind, name string, _ error) {
	isLater := map[string]bool{}
	if j.Sweep != "" {
		var err error
		if isLater, err = v.Downstream(j.Sweep); err != nil {
			return "", "", err
		}
	}

	isInSlurm := map[string]bool{} // by sweep: Slurm has a task of its array, and so all that the site has
	var lacking []*state.Job
	for other, err := range v.List(state.ListQuery{Owner: j.Owner, Phases: []string{string(uws.Queued)}}) {
		if err != nil {
			return "", "", err
		}
		if isLater[other.Id] || isLater[other.Sweep] || !s.sharesName(d, other.Definition, other.DefinitionVersion) {
			continue
		}
		id, err := slurmID(v, other)
		if err != nil {
			return "", "", err
		}
		if id == "" && !staysAhead(other, j.Priority, d) {
			lacking = append(lacking, other)
		}
		if id != "" && other.ForSlurm && other.Sweep != "" {
			isInSlurm[other.Sweep] = true
		}
	}
	for _, other := range lacking {
		if other.Sweep == "" {
			return "job", other.Id, nil
		}
		if !isInSlurm[other.Sweep] || !other.AttemptOpen || !other.ForSlurm {
			sweep, err := v.Sweep(other.Sweep)
			return "sweep", sweep.GetName(), err
		}
	}

	sweeps, err := v.OpenSweeps()
	i := slices.IndexFunc(sweeps, func(other *state.Sweep) bool {
		isEarlier := other.IsVisible() && other.Owner == j.Owner && !isLater[other.Id]
		return isEarlier && other.WithoutJob() > 0 && s.sharesName(d, other.Definition, other.DefinitionVersion)
	})
	if i < 0 || err != nil {
		return "", "", err
	}
	return "sweep", sweeps[i].Name, nil
}

// staysAhead reports whether a queued job enters Slurm before a new job script. The queue and the agent keep the order of
// equal jobs. But only a job in a copy needs a slot, and a sweep can take its tasks back.
func staysAhead(earlier *state.Job, priority int32, d *definition.Definition) bool {
	if earlier.Sweep != "" || earlier.Waiting {
		return false
	}
	if earlier.AttemptOpen {
		return true
	}
	return earlier.Priority >= priority && (earlier.ForSlurm || d.OwnSite().InPlace == nil)
}

// sharesName reports whether a stored definition is a job script for the same Slurm, with one of the names of d.
func (s *Service) sharesName(d *definition.Definition, name, version string) bool {
	if !ids.IsScript(name) {
		return false
	}
	other, err := s.cfg.Definitions.OfJob(name, version)
	if err != nil || !other.IsLeftToSlurm() || other.OwnSite().Name != d.OwnSite().Name {
		return false // a job whose definition cannot be read never starts
	}
	return sbatch.ShareName(slurmNames(d), slurmNames(other))
}

func slurmNames(d *definition.Definition) []string {
	usual := ""
	if script := d.JobScript(); script != nil {
		usual = script.JobName
	}
	return slurmRequest(d).JobNames(usual)
}
