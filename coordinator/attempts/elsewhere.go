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

// couldNotTake reports whether a site has failed a job before its code could start: in its preparation, or because the
// batch system refused it.
func couldNotTake(r *siteapi.FailRequest) bool {
	isOfSite := r.Class == definition.ClassSiteConfig || r.Class == definition.ClassSiteTransient
	return isOfSite && (r.Refused || !r.Facts.Accepted.IsZero() && r.Facts.Staged.IsZero())
}

// triesElsewhere reports whether a failed job goes to another site, whatever its policy for retries is. That needs a
// site which accepts the job and has not failed it, so the job does not go round.
func (s *Service) triesElsewhere(ctx context.Context, a Attempt, r *siteapi.FailRequest) (bool, error) {
	if !couldNotTake(r) {
		return false, nil
	}
	j, _, err := s.openAttempt(ctx, a)
	if errors.Is(err, command.ErrStale) || err == nil && (j.Deleted || uws.Phase(j.Phase).Final()) {
		return false, nil // the report is repeated, or the job was aborted
	}
	if err != nil || !j.MayTryElsewhere(a.Site) {
		return false, err
	}
	var spec *state.Spec
	if err := s.viewLocal(func(v *state.View) (err error) { spec, err = v.Spec(a.Job); return err }); err != nil {
		return false, err
	}
	d, err := s.cfg.Definitions.OfJob(j.Definition, j.DefinitionVersion)
	if err != nil {
		return false, nil // no site could run it, and the report must be accepted
	}
	if !s.cfg.Presence.IsOnline(a.Site) { // a new leader does not know yet what sites accept
		return false, fmt.Errorf("%w: the site's agent has not contacted the current leader yet", command.ErrChanged)
	}

	isOverLimit := state.IsOverLimit(r.Class, siteapi.FailureCode(r.Code, r.Message, a.Site))
	return s.cfg.HasOtherSite(shape.From(j, spec).AddDefinition(d), a.Site, isOverLimit), nil
}
