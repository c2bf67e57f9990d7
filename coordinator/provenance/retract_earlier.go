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
	memory := newSearchMemory(ctx)
	defer memory.release()

	e := new(earlierSearch)
	err := s.search(ctx, memory, func(v *state.View) error {
		retractions, err := s.cfg.Jobs.Retractions(v, p)
		if err != nil || retractions.IsEmpty() {
			return err
		}
		e = &earlierSearch{
			service: s, view: v, caller: p, memory: memory, retractions: retractions,
			isCertain: map[string]bool{}, isKnown: map[string]bool{},
		}
		e.enqueue(j.Id, true)
		for i := 0; i < min(len(e.queue), maxEarlierJobs) && err == nil; i++ {
			err = e.visit(e.queue[i])
		}
		return err
	})
	if err != nil && !content.IsUnreadable(err) {
		return err
	}

	project.Warnings = append(project.Warnings, e.warnings...)
	if err != nil || len(e.queue) > maxEarlierJobs {
		project.Warnings = append(project.Warnings, "not all earlier jobs were checked for retracted inputs; consort prov cite checks all")
	}
	return nil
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
		if !in.hidden && in.info.Retracted != nil {
			e.warn(j.Id, "input "+in.role, *in.info.Retracted, true)
		}
	}
	return nil
}

// warn leaves out the first job, whose own inputs have their own warnings.
func (e *earlierSearch) warn(job, name string, r Retraction, wasRead bool) {
	isNew := !e.isKnown[r.Entity]
	e.isKnown[r.Entity] = true
	if !isNew || job == e.queue[0] || len(e.warnings) == maxEarlierWarnings {
		return
	}
	verb := choose(wasRead && e.isCertain[job], "depend", "may depend")
	e.warnings = append(e.warnings, fmt.Sprintf("the results %s on %s of job %s, which is retracted: %s", verb, name, job, r.Reason))
}
