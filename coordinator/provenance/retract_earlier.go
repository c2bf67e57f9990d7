package provenance

import (
	"context"
	"errors"
	"fmt"

	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/script"
)

const (
	maxEarlierJobs     = 300
	maxEarlierWarnings = 10
)

// earlierSearch looks for retracted files among the inputs of the jobs behind a script, the nearest job first.
type earlierSearch struct {
	service     *Service
	view        *state.View
	caller      auth.Principal
	memory      *searchMemory
	retractions *jobs.Retractions
	shown       string // the job whose inputs have their own warnings, apart from the rows that it has gathered

	queue     []string
	isCertain map[string]bool // by job: whether its output was seen to be read at each step
	isKnown   map[string]bool // retracted entities
	warnings  []string
}

// addEarlierWarnings warns of retracted files that went into the inputs of a script's job, as far as p may know them.
func (s *Service) addEarlierWarnings(ctx context.Context, p auth.Principal, j *jobs.Job, project *Project) error {
	if j.Definition.Script == nil {
		return nil
	}
	warnings, err := s.searchEarlier(ctx, p, []string{j.Id}, j.Id)
	project.Warnings = append(project.Warnings, warnings...)
	return err
}

// RetractedBehind warns of retracted files among the inputs of some jobs, and of the jobs behind them.
func (s *Service) RetractedBehind(ctx context.Context, p auth.Principal, ids []string) ([]string, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	return s.searchEarlier(ctx, p, ids, "")
}

func (s *Service) searchEarlier(ctx context.Context, p auth.Principal, starts []string, shown string) ([]string, error) {
	memory := newSearchMemory(ctx)
	defer memory.release()

	e := new(earlierSearch)
	err := s.search(ctx, memory, func(v *state.View) error {
		retractions, err := s.cfg.Jobs.Retractions(v, p)
		if err != nil || retractions.IsEmpty() {
			return err
		}
		e = &earlierSearch{
			service: s, view: v, caller: p, memory: memory, retractions: retractions, shown: shown,
			isCertain: map[string]bool{}, isKnown: map[string]bool{},
		}
		for _, job := range starts {
			e.enqueue(job, true)
		}
		for i := 0; i < min(len(e.queue), maxEarlierJobs) && err == nil; i++ {
			err = e.visit(e.queue[i])
		}
		return err
	})

	if content.IsUnreadable(err) || err == nil && len(e.queue) > maxEarlierJobs {
		return append(e.warnings, "not all earlier jobs were checked for retracted inputs"), nil
	}
	return e.warnings, err
}

func (e *earlierSearch) enqueue(job string, isCertain bool) {
	wasCertain, isQueued := e.isCertain[job]
	e.isCertain[job] = wasCertain || isCertain
	if !isQueued && job != "" {
		e.queue = append(e.queue, job)
	}
}

func (e *earlierSearch) visit(id string) error {
	j, err := e.service.readableJob(e.view, e.caller, id)
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := e.visitProject(j); err != nil {
		return err
	}
	return e.visitDeclared(j)
}

func (e *earlierSearch) visitProject(j *state.Job) error {
	if err := e.memory.addProject(e.view, j); err != nil {
		return err
	}
	project, err := e.service.cfg.Jobs.Project(e.view, e.caller, j)
	if err != nil {
		return err
	}

	for _, f := range project.Files {
		e.enqueue(f.Job, e.isCertain[j.Id] && f.Access == script.Read)
	}
	for _, r := range e.retractions.Among(project.Files) {
		if j.Id == e.shown {
			e.isKnown[newRetraction(r.Retraction).Entity] = true
		}
		e.warn(j.Id, r.File.Name(), newRetraction(r.Retraction), r.File.Access == script.Read)
	}
	return nil
}

func (e *earlierSearch) visitDeclared(j *state.Job) error {
	if err := e.memory.addGathered(e.view, j.Id); err != nil {
		return err
	}
	inputs, err := e.service.readableInputs(e.view, e.caller, j)
	if err != nil {
		return err
	}
	if err := addRetractionsOfInputs(e.view, inputs); err != nil {
		return err
	}

	for _, in := range inputs {
		e.enqueue(in.info.Job, e.isCertain[j.Id])
		isShown := j.Id == e.shown && !in.isMember
		if !in.hidden && !isShown && in.info.Retracted != nil {
			e.warn(j.Id, "input "+in.role, *in.info.Retracted, true)
		}
	}
	return nil
}

func (e *earlierSearch) warn(job, name string, r Retraction, wasRead bool) {
	isNew := !e.isKnown[r.Entity]
	e.isKnown[r.Entity] = true
	if !isNew || len(e.warnings) == maxEarlierWarnings {
		return
	}
	verb := choose(wasRead && e.isCertain[job], "depend", "may depend")
	e.warnings = append(e.warnings, fmt.Sprintf("the results %s on %s of job %s, which is retracted: %s", verb, name, job, r.Reason))
}
