package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/uws"
)

// MaxWait is the longest time Wait blocks (UWS 1.1 lets a server cap it).
const MaxWait = 50 * time.Second

// Job is all that users can see of a job.
type Job struct {
	*state.Job
	Spec       *state.Spec
	Definition *definition.Definition
	Values     definition.Values // effective values of the parameters, defaults included, without secrets
	Results    *state.Results    // nil if there are none
	Attempt    *state.Attempt    // the newest one; nil before the first lease
	Hidden     Sources           // what the caller may not know
	Private    *Private          // the outputs that the caller does not get, and that Results lacks

	// GoneInputs are the inputs of an imported job that have only provenance, and no file. They are not in Spec.Inputs.
	GoneInputs []*command.Input
	gonePlaces []int // among all inputs

	// ResultsPart is the earlier part of a script whose files are the results, because Attempt has brought none; or nil.
	ResultsPart *state.Attempt

	keyedURLs    map[int]string // by their index in Spec.Inputs, which has them without their keys; see InputURL
	noTransfers  bool           // its reader may not have results sent that stay at their site
	hidesSources bool           // its reader may not know Spec.Sources, which is a hash of what other jobs have made
	isShared     bool           // its reader gets no private files
	lacksLogs    bool           // some of its logs are private
	lacksMain    bool           // its main result is private
	quotesScript bool           // see mayQuoteScript
	wholeSpec    *state.Spec    // Spec before anything was hidden from its reader

	// See public.go.
	opening      *opening
	closedInputs []*command.Input
	described    *description
	opensNothing bool
}

// Get returns a job that p may read. If list is not empty, the job must be in this list.
func (s *Service) Get(ctx context.Context, p auth.Principal, list, id string) (*Job, error) {
	return s.get(ctx, p, auth.ReadJob, list, id)
}

func (s *Service) get(ctx context.Context, p auth.Principal, a auth.Action, list, id string) (*Job, error) {
	j, err := s.read(ctx, list, id, func(_ *state.View, j *state.Job) error {
		return s.cfg.Guard.Allow(p, a, auth.Job(j))
	})
	if err != nil {
		return nil, err
	}
	return s.hideSources(p, j)
}

// getShared is Get for many callers that want the same job at the same moment.
func (s *Service) getShared(ctx context.Context, p auth.Principal, list, id string) (*Job, error) {
	j, err := s.shared.get(ctx, id, func(ctx context.Context) (*Job, error) {
		return s.read(ctx, "", id, func(*state.View, *state.Job) error { return nil }) // each caller is checked below
	})
	if err != nil {
		return nil, err
	}

	if list != "" && j.Job.Definition != list {
		return nil, command.ErrNotFound
	}
	if err := s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j.Job)); err != nil {
		return nil, err
	}
	counted, size := meter.From(ctx), sizeOfAll(j.Spec.Parameters)
	if size > maxInline && !counted.Holds(memoryToShow(size)) {
		if err := counted.Take(memoryToShow(size)); err != nil {
			return nil, err
		}
	}
	return s.hideSources(p, j)
}

// read reads a job if allow accepts it. allow may read more from the same view.
func (s *Service) read(ctx context.Context, list, id string, allow func(*state.View, *state.Job) error) (*Job, error) {
	var j *Job
	err := s.view(ctx, func(v *state.View) error {
		h, err := findJob(v, list, id)
		if err != nil {
			return err
		}
		if err = allow(v, h); err != nil {
			return err
		}
		j, err = s.load(meter.From(ctx), v, h)
		return err
	})
	if need, isLacking := errors.AsType[lacksMemory](err); isLacking {
		if err = meter.From(ctx).Take(int(need)); err == nil {
			return s.read(ctx, list, id, allow)
		}
	}
	if err != nil {
		return nil, err
	}
	if err := s.addDefinition(j); err != nil {
		return nil, err
	}
	return j, nil
}

// GetInView reads a job in a view that the caller has open. The caller has checked that p may read it. A deleted job is
// state.ErrNotFound.
func (s *Service) GetInView(v *state.View, p auth.Principal, id string) (*Job, error) {
	h, err := findJob(v, "", id)
	if err != nil {
		return nil, err
	}
	j, err := s.load(nil, v, h)
	if err != nil {
		return nil, err
	}
	if err := s.addDefinition(j); err != nil {
		return nil, err
	}
	return s.hideSourcesInView(v, p, j)
}

// load reads all that belongs to a job, except its definition.
func (s *Service) load(counted *meter.Meter, v *state.View, h *state.Job) (*Job, error) {
	j := &Job{Job: h, quotesScript: mayQuoteScript(v, h)}
	stored, err := v.Spec(h.Id)
	if err != nil {
		return nil, err
	}
	if j.Spec, err = s.withLargeValues(counted, stored, h.Id); content.IsUnreadable(err) { // the rest of the job can still be shown
		s.cfg.Logger.Error("cannot read the file with a job's large parameter values, so the job is shown without them",
			"job", h.Id, "error", err)
		j.Spec, err = stored, nil
		stored.Inputs = slices.DeleteFunc(stored.Inputs, isLargeValues)
	}
	if err != nil {
		return nil, err
	}
	j.takeGoneInputs()
	j.takeKeys()
	j.wholeSpec = j.Spec
	if j.Epoch > 0 {
		if j.Attempt, err = v.Attempt(h.Id, j.Epoch); err != nil {
			return nil, err
		}
	}
	if j.ResultsEpoch > 0 && j.ResultsEpoch == j.Attempt.GetContinues() {
		if j.ResultsPart, err = v.Attempt(h.Id, j.ResultsEpoch); err != nil {
			return nil, err
		}
	}
	if j.ResultsEpoch > 0 {
		j.Results, err = v.Results(h.Id)
	}
	return j, err
}

// findJob reads a job that users can see: one that is not deleted, in the list that was requested.
func findJob(v *state.View, list, id string) (*state.Job, error) {
	j, err := v.Job(id)
	if err != nil {
		return nil, err
	}
	if j.Deleted || (list != "" && j.Definition != list) {
		return nil, state.ErrNotFound
	}
	return j, nil
}

// addDefinition adds the definition and the effective values.
func (s *Service) addDefinition(j *Job) error {
	d, err := s.cfg.Definitions.OfJob(j.Job.Definition, j.DefinitionVersion)
	if err != nil {
		return fmt.Errorf("definition of job %s: %w", j.Id, err)
	}
	j.Definition = d
	j.setValues()
	return nil
}

func (j *Job) setValues() {
	j.Values = j.Definition.Effective(func(name string) []string {
		for _, p := range j.Spec.Parameters {
			if p.Name == name {
				return p.Values
			}
		}
		return nil
	})
	for _, in := range j.Spec.Inputs {
		j.Values = j.Values.WithoutText(in.Name)
	}
}

// DefinitionNotice says that the version of a job is deprecated or withdrawn, and why. It is empty for other versions.
func (s *Service) DefinitionNotice(j *Job) string {
	published, err := s.cfg.Definitions.Get(j.Job.Definition + "@" + j.DefinitionVersion)
	if err != nil {
		return "" // the job was just read with this definition, so the node is stopping
	}
	return published.Record.Notice()
}

// NewerVersion returns the version of the code that has followed that of a job, or "".
func (s *Service) NewerVersion(p auth.Principal, j *Job) string {
	return s.cfg.Definitions.Newer(p, j.Job.Definition, j.DefinitionVersion)
}

// Head returns the record of a job that p may read, which is enough for resources like /phase.
func (s *Service) Head(ctx context.Context, p auth.Principal, list, id string) (*state.Job, error) {
	var j *state.Job
	err := s.view(ctx, func(v *state.View) (err error) {
		if j, err = findJob(v, list, id); err != nil {
			return err
		}
		if err = s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j)); err == nil {
			j = s.veiled(v, p, j)
		}
		return err
	})
	return j, err
}

// GetWithAttempts is Get, and also returns the attempts of the same version of the job, oldest first.
func (s *Service) GetWithAttempts(
	ctx context.Context, p auth.Principal, list, id string,
) (j *Job, attempts []*state.Attempt, err error) {
	j, err = s.read(ctx, list, id, func(v *state.View, h *state.Job) (err error) {
		if err = s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(h)); err == nil {
			attempts, err = v.Attempts(id)
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	if j, err = s.hideSources(p, j); err != nil {
		return nil, nil, err
	}
	for i, a := range attempts {
		attempts[i] = j.SharedAttempt(a)
	}
	return j, attempts, nil
}

// Wait returns the job when its phase changes, or after timeout (at most MaxWait). It returns at once if the phase is
// not the one given, or one in which UWS does not wait. It fails with command.ErrNotFound when the job is deleted,
// and with ErrBusy if too many requests of p wait.
func (s *Service) Wait(
	ctx context.Context, p auth.Principal, list, id string, phase uws.Phase, timeout time.Duration,
) (*Job, error) {
	if timeout <= 0 {
		return s.Get(ctx, p, list, id)
	}
	sub := s.cfg.Hub.Subscribe(watch.Job(id))
	defer sub.Close()
	h, err := s.Head(ctx, p, list, id)
	if err != nil {
		return nil, err
	}
	first := uws.Phase(h.Phase)
	if !first.Blocking() || (phase != "" && phase != first) {
		return s.Get(ctx, p, list, id)
	}
	if !s.waiters.enter(p.Owner()) {
		return nil, ErrBusy
	}
	defer s.waiters.leave(p.Owner())
	meter.From(ctx).ReleaseAll()

	timer := time.NewTimer(min(timeout, MaxWait))
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-timer.C:
			return s.Get(ctx, p, list, id)
		case <-sub.C():
		}
		// Most events of a job change its phase, and then a thousand callers may wait for the same answer.
		if j, err := s.getShared(ctx, p, list, id); err != nil || uws.Phase(j.Phase) != first || sub.Closed() {
			return j, err
		}
	}
}
