package jobs

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
)

// Sources are what a job got from other jobs and its reader may not know: only this one job is shared with the reader.
type Sources struct {
	Inputs     map[int]*command.Input // by their index in Spec.Inputs, where they have only a name
	GoneInputs map[int]*command.Input // likewise, by their index in Job.GoneInputs
	ReusedFrom string                 // the job whose results were copied
	Keys       bool                   // WithoutKeys has changed a value or an input
}

// errHiddenInput is the reason why a reader cannot open an input.
var errHiddenInput = fmt.Errorf("%w: this file was produced by another job, and is not shared with you", command.ErrNotFound)

// isHidden reports whether an input of a Job was hidden from its reader.
func isHidden(in *command.Input) bool {
	return (in.Source == command.Input_JOB || in.IsAwaited() && in.Gathering == nil) && in.FromJob == ""
}

// hiddenReason replaces a reason that names a source which the reader may not know.
const hiddenReason = "an input comes from a job or sweep that is not shared with you"

// MayReadInput reports whether p, who may read the job j, may also know one of its inputs.
func (s *Service) MayReadInput(v *state.View, p auth.Principal, j *state.Job, in *command.Input) (bool, error) {
	switch {
	case in.FromJob != "":
		return s.MayReadResult(v, p, j, in.FromJob, in.FromResult)
	case s.ReadsSources(p, j):
		return true, nil
	case in.Gathering == nil && ids.IsScript(j.Definition):
		return s.mayReadRowFiles(v, p, j, in)
	case in.Gathering == nil:
		return true, nil
	}
	return s.mayReadGathered(v, p, j, in)
}

// MayReadSource reports whether p may know what a job j got from the job with the id source.
func (s *Service) MayReadSource(v *state.View, p auth.Principal, j *state.Job, source string) (bool, error) {
	if s.cfg.Guard.Allow(p, auth.ReadSources, auth.Job(j)) == nil {
		return true, nil
	}
	maker, err := v.Job(source)
	if errors.Is(err, state.ErrNotFound) {
		return false, nil
	}
	return err == nil && s.cfg.Guard.Allow(p, auth.FindJob, auth.Job(maker)) == nil, err
}

// hideSources returns the job as p may see it. It does not change j, which other callers can have, too.
func (s *Service) hideSources(p auth.Principal, j *Job) (*Job, error) {
	if s.cfg.Guard.Allow(p, auth.ReadSources, auth.Job(j.Job)) == nil && s.readsKeys(p, auth.Job(j.Job)) && !p.Publishes {
		return j, nil
	}
	hidden := j
	err := s.cfg.State.View(func(v *state.View) (err error) {
		hidden, err = s.hideSourcesInView(v, p, j)
		return err
	})
	return hidden, err
}

func (s *Service) hideSourcesInView(v *state.View, p auth.Principal, j *Job) (*Job, error) {
	if !s.readsKeys(p, auth.Job(j.Job)) {
		j = j.WithoutKeys()
	}
	if s.ReadsSources(p, j.Job) && s.ReadsPrivate(p, auth.Job(j.Job)) {
		return j, nil
	}
	reader := *j
	if err := s.hidePrivate(v, p, &reader); err != nil {
		return nil, err
	}
	if s.ReadsSources(p, j.Job) {
		reader.Job = proto.CloneOf(j.Job)
		s.hideMessage(v, p, reader.Job)
		return &reader, nil
	}

	reader.Job, reader.Spec, reader.Hidden.Inputs = proto.CloneOf(j.Job), proto.CloneOf(j.Spec), map[int]*command.Input{}
	reader.Job = s.veiled(v, p, reader.Job)
	reader.hidesSources = true
	reader.Spec.After = nil
	reader.noTransfers = s.cfg.Guard.Allow(p, auth.SendResults, auth.Job(j.Job)) != nil
	for i, in := range j.Spec.Inputs {
		readable, err := s.MayReadInput(v, p, j.Job, in)
		if err != nil {
			return nil, err
		}
		if !readable {
			reader.hideInput(i, in)
		}
	}
	if err := s.closeInputs(v, p, &reader); err != nil {
		return nil, err
	}
	reader.Spec.FormerLogs = slices.DeleteFunc(reader.Spec.FormerLogs, func(l *command.LogFile) bool {
		return !reader.opening.hasLog(j.Job, nil, l.Name)
	})
	reader.GoneInputs, reader.Hidden.GoneInputs = slices.Clone(j.GoneInputs), map[int]*command.Input{}
	for i, in := range j.GoneInputs {
		readable, err := s.MayReadInput(v, p, j.Job, in)
		if err != nil {
			return nil, err
		}
		if !readable {
			reader.Hidden.GoneInputs[i] = in
			reader.GoneInputs[i] = &command.Input{Name: in.Name, Source: command.Input_JOB, Gone: true}
		}
	}
	if j.ReusedFrom != "" {
		readable, err := s.MayReadSource(v, p, j.Job, j.ReusedFrom)
		if err != nil {
			return nil, err
		}
		if !readable {
			reader.Job.ReusedFrom, reader.Hidden.ReusedFrom = "", j.ReusedFrom
		}
	}
	return &reader, nil
}

// hideInput leaves only the name of the i-th input.
func (j *Job) hideInput(i int, in *command.Input) {
	j.Hidden.Inputs[i] = in
	j.Spec.Inputs[i], j.Spec.Asked = &command.Input{Name: in.Name, Source: command.Input_JOB}, nil
	if !in.IsAwaited() {
		return
	}
	j.Spec.Inputs[i].Source, j.Awaits, j.FailedBy = in.Source, nil, ""
	if j.Waiting || j.Failure != nil {
		j.Reason = hiddenReason
	}
	if j.Failure != nil {
		j.Failure.Message = hiddenReason
		j.Failure.Code = ""
	}
}
