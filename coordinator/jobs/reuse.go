package jobs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/usertext"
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

// ComputedLike returns other completed jobs that are the same job as one with an id, the newest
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

// findEarlier returns a job that computed the same as a new job, nil if none is found among maxRead. It reads the state
// of this node without waiting for the newest changes.
func (s *Service) findEarlier(p auth.Principal, body *command.CreateJob, maxRead int) *state.Job {
	var found []*state.Job
	err := s.cfg.State.View(func(v *state.View) (err error) {
		found, err = s.findComputed(v, p, body, 1, maxRead)
		return err
	})
	if err != nil {
		s.cfg.Logger.Warn("cannot search for earlier results to reuse", "job", body.Id, "error", err)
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
		digest, ok := state.RequestDigest(spelt.Digest, spelt.Inputs, spelt.Parameters, d.Record.Defaults)
		if !ok {
			return nil, nil
		}
		page, _, err := v.JobsByRequest(digest, nil, maxRead)
		if err != nil {
			return nil, err
		}
		for _, f := range page {
			j, err := s.reusable(v, p, f.Job)
			isSame := false
			if j != nil && j.Id != body.Id {
				isSame, err = didTheSame(v, d.Definition, j, spelt, spelt != body)
			}
			if isSame {
				found = append(found, j)
			}
			if err != nil || len(found) == limit {
				return found, err
			}
		}
	}
	return found, nil
}

// reusable returns a job whose results p may reuse, or nil. That it is public is not enough: the new job would be p's
// own, with all files.
func (s *Service) reusable(v *state.View, p auth.Principal, id string) (*state.Job, error) {
	p = p.WithoutPublic()
	j, err := v.Job(id)
	if err != nil || uws.Phase(j.Phase) != uws.Completed || s.cfg.Guard.Allow(p, auth.FindJob, auth.Job(j)) != nil {
		return nil, ignoreNotFound(err)
	}
	if known, err := s.mayReadInputs(v, p, j); err != nil || !known || ids.IsSiteOfOther(j.Site, p.Owner()) {
		return nil, err
	}
	if private, err := s.PrivateFor(v, p, j); err != nil || private != nil {
		return nil, err
	}
	if retracted, err := v.Retracted(j); err != nil || len(retracted) > 0 {
		return nil, err
	}
	if hasRead, err := s.hasReadRetracted(v, p, j); err != nil || hasRead {
		return nil, err
	}
	return j, nil
}

// didTheSame reports whether a completed job is the same job as a request; see spellings for isRespelt.
func didTheSame(
	v *state.View, d *definition.Definition, j *state.Job, body *command.CreateJob, isRespelt bool,
) (bool, error) {
	spec, err := v.Spec(j.Id)
	if err != nil || isRespelt && spec.CoordinatorVersion != "" || mayHaveOverwrittenInput(d, j, spec) {
		return false, err
	}
	made, err := v.Attempt(j.Id, j.ResultsEpoch)
	if err != nil || made.Facts.CodedNotes().Has(siteapi.NoteDoubt) {
		return false, ignoreNotFound(err)
	}
	did := work{spec.Parameters, state.ReceivedInputs(spec, made.Facts)}
	return isSameWork(d, did, work{body.Parameters, body.Inputs}), nil
}

// mayHaveOverwrittenInput reports whether a stored job is from the time when an input could take the path of an output,
// and has such an input. Its code then found another folder than it would find today.
func mayHaveOverwrittenInput(d *definition.Definition, j *state.Job, spec *state.Spec) bool {
	if j.EndedFromLevel12 || !d.HasInputInWorkFolder() {
		return false
	}
	given := givenValues(spec.GetParameters())
	values := d.Effective(func(name string) []string { return given[name] })
	return slices.ContainsFunc(spec.GetInputs(), func(in *command.Input) bool {
		return d.MayTakeOutputPath(in.Name, cmp.Or(in.FileName, in.Url), values)
	})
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
		for i, spelt := range requests { // the state accepts only the spelling that the old job has
			spelt.ReuseOf = old.Id
			made, err := s.propose(ctx, p, key, hash, spelt)
			switch {
			case err == nil:
				if i > 0 {
					made.Doubts = respellings(body, spelt)
				}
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

// spellings returns the request of a new job, and a copy with its numbers as the first release stored them, if that
// differs. The copy finds only jobs of that release, which has lost what their users typed.
func spellings(d *definition.Definition, body *command.CreateJob) []*command.CreateJob {
	all := []*command.CreateJob{body}
	for i, p := range body.Parameters {
		if values := d.ParameterOfValue(p.Name).InFirstSpelling(p.Values); !slices.Equal(values, p.Values) {
			if len(all) == 1 {
				all = append(all, proto.CloneOf(body))
			}
			all[1].Parameters[i].Values = values
		}
	}
	return all
}

// respellings returns a warning for each value that a job has in another spelling than its request.
func respellings(asked, spelt *command.CreateJob) (doubts []definition.Problem) {
	for i, p := range spelt.Parameters {
		if !slices.Equal(p.Values, asked.Parameters[i].Values) {
			why := "the reused results were computed with the same values written differently: " +
				usertext.Clip(strings.Join(p.Values, ", "), 100)
			doubts = append(doubts, definition.Problem{Name: p.Name, Why: why})
		}
	}
	return doubts
}
