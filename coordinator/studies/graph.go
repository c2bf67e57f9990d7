package studies

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/provenance"
	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/study"
)

// JobGraph is that of package provenance. With bySteps, each sweep that the job has gathered is one activity.
func (s *Service) JobGraph(ctx context.Context, p auth.Principal, list, id string, bySteps bool) (*provenance.Answer, error) {
	if !bySteps {
		return s.Provenance.JobGraph(ctx, p, list, id)
	}
	answer, err := s.Provenance.JobGraphWithoutRows(ctx, p, list, id)
	if err != nil {
		return nil, err
	}
	return s.withSteps(ctx, p, answer)
}

// Query is that of package provenance. It adds the steps for Query.WithoutRows, and also takes sweep:NAME.
func (s *Service) Query(ctx context.Context, p auth.Principal, q provenance.Query) (*provenance.Answer, error) {
	if len(q.IDs) == 1 && strings.HasPrefix(q.IDs[0], definition.SweepScheme) {
		return s.sweepGraph(ctx, p, q.IDs[0])
	}
	answer, err := s.Provenance.Query(ctx, p, q)
	if err != nil {
		return nil, err
	}
	return s.withSteps(ctx, p, answer)
}

func (s *Service) sweepGraph(ctx context.Context, p auth.Principal, id string) (*provenance.Answer, error) {
	w, err := s.Open(ctx, p, id)
	if err != nil {
		return nil, err
	}
	namespaces, err := prov.Namespaces(w.Authority)
	g, graphErr := prov.New(namespaces...)
	if err := cmp.Or(err, graphErr); err != nil {
		return nil, err
	}
	return &provenance.Answer{Graph: g, Focus: []prov.QName{prov.JobID(w.found[0].ID)}}, w.draw(g, w.found[0])
}

func (s *Service) withSteps(ctx context.Context, p auth.Principal, a *provenance.Answer) (*provenance.Answer, error) {
	gathered := slices.DeleteFunc(a.Gathered, func(g provenance.Gathered) bool {
		_, isShown := a.Graph.Get(prov.Entity, g.Entity)
		return !isShown
	})
	if len(gathered) == 0 {
		return a, nil
	}
	w := s.newStudy(p)
	for _, g := range gathered {
		w.enqueue(g.Job)
	}
	err := w.walk(ctx)
	for _, g := range gathered {
		if step := w.steps[g.Sweep]; err == nil && step != nil {
			made := prov.Statement{Kind: prov.Generation, Refs: []prov.QName{g.Entity, prov.JobID(step.ID)}}
			err = w.draw(a.Graph, step)
			if err == nil {
				err = a.Graph.Add(made)
			}
		}
	}
	if err != nil {
		a.Release()
		return nil, err
	}
	return a, nil
}

// draw adds a step and those before it.
func (w *Study) draw(g *prov.Graph, s *step) error {
	if _, isThere := g.Get(prov.Activity, prov.JobID(s.ID)); isThere {
		return nil
	}
	var lines []string
	for _, line := range study.Lines(&w.Study, &s.Step) {
		lines = append(lines, line.Topic+": "+line.Text)
	}
	err := g.AddStep(s.ID, study.Title(&s.Step), lines)
	for _, use := range s.Uses {
		if use.Step == s.ID { // later rows have read the outputs of earlier ones
			continue
		}
		if err == nil {
			err = w.draw(g, w.steps[use.Step])
		}
		if err == nil {
			err = g.AddStepUse(s.ID, use.Input, use.Step)
		}
	}
	return err
}
