package jobs

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/uws"
)

const (
	// maxComputed is how many jobs ComputedLike returns.
	maxComputed = 10
	// maxComputedRead is how many jobs it reads for that.
	maxComputedRead = 1000
	// maxEarlierRead is how many jobs are read at each create to find an earlier one.
	maxEarlierRead = 20
)

// ComputedLike returns other completed jobs with the same definition, inputs and parameters as a job, the newest
// first. It leaves out jobs that p may not read, and those whose files are deleted or retracted. A job with a secret,
// or with an input whose content is unknown or hidden from p, has no such jobs.
func (s *Service) ComputedLike(ctx context.Context, p auth.Principal, id string) ([]*state.Job, error) {
	body := new(command.CreateJob)
	err := s.view(ctx, func(v *state.View) error {
		j, err := findJob(v, "", id)
		if err != nil {
			return err
		}
		if err := s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j)); err != nil {
			return err
		}
		if known, err := s.mayReadInputs(v, p, j); err != nil || !known {
			return err
		}
		spec, err := v.Spec(id) // large values stay in their file, as in the digest
		if err != nil {
			return err
		}
		body = &command.CreateJob{
			Id: id, Definition: j.Definition, Version: j.DefinitionVersion, Digest: j.Digest,
			Parameters: spec.Parameters, Inputs: spec.Inputs,
		}
		return nil
	})
	if err != nil || body.Id == "" {
		return nil, err
	}
	return s.computed(ctx, p, body)
}

// mayReadInputs reports whether p, who may read a job, may also know all its inputs. Otherwise, p could guess a hidden
// file: a job with the same file would count as one with the same request.
func (s *Service) mayReadInputs(v *state.View, p auth.Principal, j *state.Job) (bool, error) {
	if s.cfg.Guard.Allow(p, auth.ReadSources, auth.Job(j)) == nil {
		return true, nil
	}
	spec, err := v.Spec(j.Id)
	if err != nil {
		return false, err
	}
	for _, in := range spec.Inputs {
		if readable, err := s.MayReadInput(v, p, j, in); err != nil || !readable {
			return false, err
		}
	}
	return true, nil
}

func (s *Service) computed(
	ctx context.Context, p auth.Principal, body *command.CreateJob,
) (found []*state.Job, err error) {
	err = s.view(ctx, func(v *state.View) error {
		found, err = s.findComputed(v, p, body, maxComputed, maxComputedRead)
		return err
	})
	return found, err
}

// findEarlier returns a job that computed the same as a new job, nil if none is found. It reads the state of this node
// without waiting for the newest changes.
func (s *Service) findEarlier(p auth.Principal, body *command.CreateJob) *state.Job {
	var found []*state.Job
	err := s.cfg.State.View(func(v *state.View) (err error) {
		found, err = s.findComputed(v, p, body, 1, maxEarlierRead)
		return err
	})
	if err != nil {
		s.cfg.Logger.Warn("look for what was computed already", "job", body.Id, "error", err)
		return nil
	}
	if len(found) == 0 {
		return nil
	}
	return found[0]
}

// findComputed reads at most maxRead jobs that computed the same, and returns at most limit of those that p may reuse.
func (s *Service) findComputed(
	v *state.View, p auth.Principal, body *command.CreateJob, limit, maxRead int,
) ([]*state.Job, error) {
	d, err := s.cfg.Definitions.Get(body.Definition + "@" + body.Version)
	if err != nil {
		return nil, err
	}
	var found []*state.Job
	for _, spelt := range spellings(d.Definition, body) {
		more, err := s.findBySpelling(v, p, spelt, d.Record.Defaults, limit-len(found), maxRead)
		if found = append(found, more...); err != nil || len(found) == limit {
			return found, err
		}
	}
	return found, nil
}

// findBySpelling is findComputed for the jobs whose values are spelt as those of body.
func (s *Service) findBySpelling(
	v *state.View, p auth.Principal, body *command.CreateJob, defaults []*command.Parameter, limit, maxRead int,
) ([]*state.Job, error) {
	digest, ok := state.RequestDigest(body.Digest, body.Inputs, body.Parameters, defaults)
	if !ok {
		return nil, nil
	}
	page, _, err := v.JobsByRequest(digest, nil, maxRead)
	if err != nil {
		return nil, err
	}
	var found []*state.Job
	for _, f := range page {
		j, err := v.Job(f.Job)
		if errors.Is(err, state.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if j.Id == body.Id || uws.Phase(j.Phase) != uws.Completed ||
			s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j)) != nil {
			continue
		}
		if known, err := s.mayReadInputs(v, p, j); err != nil {
			return nil, err
		} else if !known {
			continue
		}
		retracted, err := v.Retracted(j)
		if err != nil {
			return nil, err
		}
		if len(retracted) > 0 {
			continue
		}
		found = append(found, j)
		if len(found) == limit {
			break
		}
	}
	return found, nil
}

// retracted returns the identifiers of the retracted files among a job's inputs. An error is only logged, because the
// job exists already.
func (s *Service) retracted(job string, inputs []*command.Input) []string {
	if len(inputs) == 0 {
		return nil
	}
	var found []string
	err := s.cfg.State.View(func(v *state.View) (err error) {
		found, err = v.RetractedInputs(inputs)
		return err
	})
	if err != nil {
		s.cfg.Logger.Warn("look for retracted inputs", "job", job, "error", err)
	}
	for i, local := range found {
		found[i] = prov.QName{Prefix: "ent", Local: local}.String()
	}
	return found
}

// reuse creates a job that has the results of an earlier one; it returns nil if there is none.
func (s *Service) reuse(
	ctx context.Context, p auth.Principal, key string, hash []byte, body *command.CreateJob,
) (*Created, error) {
	candidates, err := s.computed(ctx, p, body)
	if err != nil {
		return nil, err
	}
	d, err := s.cfg.Definitions.Get(body.Definition + "@" + body.Version)
	if err != nil {
		return nil, err
	}
	requests := spellings(d.Definition, proto.CloneOf(body))
	for _, old := range candidates {
		for _, spelt := range requests { // the state accepts only the spelling that the old job has
			spelt.ReuseOf = old.Id
			made, err := s.propose(ctx, p, key, hash, spelt)
			switch {
			case err == nil:
				return made, nil
			case errors.Is(err, command.ErrKeyConflict), !isRefused(err):
				return nil, err
			}
		}
	}
	return nil, nil
}

// isRefused reports whether the state refused to reuse a job: it was deleted meanwhile, or has too many files.
func isRefused(err error) bool {
	return errors.Is(err, command.ErrNotFound) || errors.Is(err, command.ErrIllegalPhase) ||
		errors.Is(err, command.ErrInvalid) ||
		errors.Is(err, command.ErrTooLarge)
}

// spellings returns the request of a new job, and copies with its numbers as other jobs may have stored
// them. The index of requests compares text.
func spellings(d *definition.Definition, body *command.CreateJob) []*command.CreateJob {
	all := []*command.CreateJob{body}
	for _, respell := range []func(*definition.Parameter, []string) []string{
		(*definition.Parameter).InFirstSpelling, (*definition.Parameter).InStandardSpelling,
	} {
		var other *command.CreateJob
		for i, p := range body.Parameters {
			if values := respell(d.ParameterOfValue(p.Name), p.Values); !slices.Equal(values, p.Values) {
				if other == nil {
					other = proto.CloneOf(body)
					all = append(all, other)
				}
				other.Parameters[i].Values = values
			}
		}
	}
	return all
}
