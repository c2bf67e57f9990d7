package provenance

import (
	"context"
	"fmt"
	"math"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/prov"
)

// JobGraph returns the provenance document of a job that p may read, in any phase. First the facts about the job are
// collected from the state and the content store (collectFacts). Then prov.FromJob makes the graph from them. It
// waits for memory, and has the errors of the meter.
func (s *Service) JobGraph(ctx context.Context, p auth.Principal, list, id string) (*Answer, error) {
	return s.jobGraph(ctx, p, list, id, jobGraphOptions{})
}

// JobGraphWithoutRows is JobGraph with Query.WithoutRows.
func (s *Service) JobGraphWithoutRows(ctx context.Context, p auth.Principal, list, id string) (*Answer, error) {
	return s.jobGraph(ctx, p, list, id, jobGraphOptions{withoutRows: true})
}

// JobGraphWithFacts is JobGraph with Answer.Facts, for a crate. So it has only the results that p can download.
func (s *Service) JobGraphWithFacts(ctx context.Context, p auth.Principal, list, id string) (*Answer, error) {
	return s.jobGraph(ctx, p, list, id, jobGraphOptions{forCrate: true})
}

type jobGraphOptions struct{ withoutRows, forCrate bool }

func (s *Service) jobGraph(ctx context.Context, p auth.Principal, list, id string, o jobGraphOptions) (*Answer, error) {
	job, attempts, err := s.cfg.Jobs.GetWithAttempts(ctx, p, list, id)
	if err != nil {
		return nil, err
	}
	if !o.forCrate {
		job = job.Described()
	}
	withoutRows := o.withoutRows
	memory := newSearchMemory(ctx)
	defer memory.release()
	project, err := s.viewProject(ctx, p, job, memory, withoutRows)
	if err == nil && withoutRows && len(project.Gathered())+len(GatheredBy(job)) > 0 { // their inputs are not drawn
		err = s.addEarlierWarnings(ctx, p, job, project)
	}
	if err != nil {
		return nil, err
	}
	stored := &storedJob{job, attempts, p, project.documented(), withoutRows}

	internalBytes, _ := stored.internalSize()
	release, err := reserve(ctx, stored.estimateMemory(allFacts.maxMembers)+internalFactor*internalBytes, stored)
	if err != nil {
		return nil, err
	}
	answer := &Answer{Job: job, Focus: []prov.QName{prov.JobID(id)}, release: release}
	if withoutRows {
		answer.Gathered = stored.leaveOutRows()
	}
	if answer.Facts, answer.Graph, err = s.makeJobGraph(ctx, stored); err != nil {
		release()
		return nil, err
	}
	if !o.forCrate {
		answer.Facts = nil
	}
	return answer, nil
}

func (s *Service) makeJobGraph(ctx context.Context, stored *storedJob) (*prov.Job, *prov.Graph, error) {
	facts, err := s.collectFacts(ctx, stored, allFacts)
	if err != nil {
		return nil, nil, err
	}
	authority, err := s.readAuthority()
	if err != nil {
		return nil, nil, err
	}
	graph, err := prov.FromJob(*facts, authority)
	return facts, graph, err
}

// readAuthority returns the IRI that the identifiers in documents begin with.
func (s *Service) readAuthority() (authority string, err error) {
	err = s.cfg.State.View(func(v *state.View) error {
		_, authority = v.Cluster()
		return nil
	})
	if err != nil {
		return "", fmt.Errorf("read the authority: %w", err)
	}
	return authority, nil
}

// factLimits excludes facts that may need much memory.
type factLimits struct {
	maxMembers   int64 // larger collections are described without their files
	withInternal bool  // include the provenance that the code wrote
}

var allFacts = factLimits{maxMembers: math.MaxInt64, withInternal: true}

// collectFacts collects what is known about a job.
func (s *Service) collectFacts(ctx context.Context, stored *storedJob, limits factLimits) (*prov.Job, error) {
	job := stored.job.WithoutKeys() // also for its owner, who passes the provenance on
	facts := &prov.Job{
		Coordinator: prov.Program{Name: "consort", Version: job.Spec.GetCoordinatorVersion()},
		Definition:  newDefinitionFacts(job.Definition, job.Digest),
	}
	addStatus(facts, job)
	for _, r := range s.cfg.Guard.PublicResults(stored.caller, job.Job) {
		if r.Job == job.Id {
			facts.PublicAuthor = r.Author
			facts.PublicTitle = r.Title
		}
	}
	addParameters(facts, job)
	addInputs(facts, job)
	addProject(facts, stored.project)
	addAttempts(facts, job, stored.attempts)
	addFormerInternalLog(facts, job)
	addFetchedContent(facts)
	s.hideSources(facts, stored)
	if err := s.addResults(ctx, facts, job, limits.maxMembers); err != nil {
		return nil, err
	}

	err := s.cfg.State.View(func(v *state.View) error {
		d, err := v.Definition(facts.Definition.Name, facts.Definition.Version)
		if err != nil {
			return err
		}
		addConfigFiles(facts, d)
		if err := s.addGathered(facts, v, stored); err != nil {
			return err
		}
		if err := markDeletedInputs(facts, v); err != nil {
			return err
		}
		return addRetractions(facts, v)
	})
	if err != nil {
		return nil, fmt.Errorf("read the facts about job %s: %w", job.Id, err)
	}

	addGeneratedConfigs(facts, stored.attempts)
	if limits.withInternal {
		s.addInternalProvenance(facts)
	}
	return facts, nil
}
