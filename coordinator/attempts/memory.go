package attempts

import (
	"context"
	"errors"
	"fmt"

	"consort/coordinator/command"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// errTooLittleMemory means that the sweep of a job raised its memory after the scheduler had chosen the site.
var errTooLittleMemory = errors.New("it cannot provide the memory that the job needs")

// raiseMemory returns the memory for the next attempt, if this one was killed for memory and the job asks for more:
// twice as much, as far as the definition and some site allow. If there is no more, the message of r gets the reason.
func (s *Service) raiseMemory(ctx context.Context, a Attempt, r *siteapi.FailRequest) (*command.RaisedMemory, error) {
	if r.Class != definition.ClassDefinition || siteapi.FailureCode(r.Code, r.Message, a.Site) != siteapi.FailureMemory {
		return nil, nil
	}
	j, _, err := s.openAttempt(ctx, a)
	if errors.Is(err, command.ErrStale) || err == nil && (j.Deleted || uws.Phase(j.Phase).Final()) {
		return nil, nil // the report is repeated, or the job was aborted
	}
	if err != nil {
		return nil, err
	}
	var spec *state.Spec
	if err := s.viewLocal(func(v *state.View) (err error) { spec, err = v.Spec(a.Job); return err }); err != nil {
		return nil, err
	}
	d, err := s.cfg.Definitions.OfJob(j.Definition, j.DefinitionVersion)
	if err != nil || !d.RaisesMemory(spec.MoreMemory) {
		return nil, err
	}

	had := spec.ResourcesWith(j.RaisedMemory).GetMemoryBytes()
	wanted := min(2*had, int64(d.Limits.Memory.Max))
	if wanted <= had {
		r.Message += "; that is the maximum for this code"
		return nil, nil
	}
	if !s.cfg.Presence.IsOnline(a.Site) { // a new leader does not know yet what sites can give
		return nil, fmt.Errorf("%w: the site's agent has not contacted the current leader yet", command.ErrChanged)
	}
	raised := &command.RaisedMemory{Bytes: s.cfg.MostMemory(shape.From(j, spec).AddDefinition(d), wanted)}
	if raised.Bytes <= had {
		r.Message += "; no site can provide more"
		return nil, nil
	}
	return raised, nil
}

// checkRaisedMemory fails if a site has a new lease with more memory than it can give.
func (s *Service) checkRaisedMemory(j *state.Job, a *state.Attempt, spec *state.Spec) error {
	if a.RaisedMemory.GetBySweep() && s.isUnconfirmed(siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}) &&
		!shape.From(j, spec).MayContinue(s.cfg.Presence.Poll(a.Site)) {
		return errTooLittleMemory
	}
	return nil
}
