package jobs

import (
	"maps"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/definition"
)

// Plan returns the job that a request of p would make, as far as sites look at it. The job has no id and no files. Where
// the request has a wrong value, the job has the default; Check reports it. The caller has applied ResolveLinks.
func (s *Service) Plan(p auth.Principal, published *definitions.Published, r Request) *Job {
	j := PlanWithoutQuotas(p, published, r)
	references := inputReferences(j.Definition, r.Parameters)
	for _, name := range slices.Sorted(maps.Keys(references)) {
		for _, ref := range references[name] {
			j.Spec.Inputs = append(j.Spec.Inputs, s.urlsBehind(p, j.Definition.Input(name), ref)...)
		}
	}
	if greatest := s.AccountRunLimit(j.Owner, j.Definition, j.Spec.SiteChoice.GetWanted()); greatest > 0 {
		j.RunLimitSeconds = min(j.RunLimitSeconds, greatest)
	}
	return j
}

// urlsBehind returns the inputs by URL that a reference to the input of an earlier job gives.
func (s *Service) urlsBehind(p auth.Principal, declared *definition.Input, ref definition.Reference) []*command.Input {
	id, name, member, isOfJob := ref.JobResult()
	if !isOfJob {
		return nil
	}

	var inputs []*command.Input
	_ = s.cfg.State.View(func(v *state.View) error { // Check reports a wrong reference
		j, err := s.GetInView(v, p, id)
		if err != nil || s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j.Job)) != nil {
			return err
		}
		if in := j.namedInput(ref, name); in != nil {
			inputs, err = s.reuseInput(p, declared, j, in.Name, member)
		}
		return err
	})
	return slices.DeleteFunc(inputs, func(in *command.Input) bool { return in.Source != command.Input_URL })
}

// PlanWithoutQuotas is Service.Plan for a principal that has no quotas, such as the owner of tests.
func PlanWithoutQuotas(p auth.Principal, published *definitions.Published, r Request) *Job {
	d := published.Definition
	asked, _ := d.Resources(r.Parameters)
	j := &Job{
		Job: &state.Job{
			Owner: p.Owner(), Definition: d.Name, DefinitionVersion: d.Version, Digest: published.Record.Digest,
			RunLimitSeconds: seconds(d.Duration.Default), Key: d.Key,
		},
		Spec:       &state.Spec{Resources: resources(d, asked), SiteChoice: siteChoice(r.Values, nil)},
		Definition: d,
	}
	if r.RunLimit != nil {
		j.RunLimitSeconds = *r.RunLimit
	}
	if greatest := seconds(d.Duration.Max); greatest > 0 && (j.RunLimitSeconds == 0 || j.RunLimitSeconds > greatest) {
		j.RunLimitSeconds = greatest
	}

	references := inputReferences(d, r.Parameters)
	for _, name := range slices.Sorted(maps.Keys(references)) {
		for _, ref := range references[name] {
			if ref.Kind == definition.FromJob || d.Input(name).IsText(ref) {
				continue
			}
			if files, err := fetchedInput(d.Input(name), ref); err == nil {
				j.Spec.Inputs = append(j.Spec.Inputs, files...)
			}
		}
	}
	return j
}

// Needs returns what the job needs from a site.
func (j *Job) Needs() *shape.Needs { return shape.From(j.Job, j.Spec).AddDefinition(j.Definition) }
