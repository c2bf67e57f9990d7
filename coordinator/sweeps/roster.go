package sweeps

import (
	"context"

	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/shared/uws"
)

// Roster has the name, the job and the phase of each row. Unlike a Sheet, it is made without reading the jobs.
type Roster struct {
	*outline
	veil *jobs.Veil // of its reader
}

// OpenRoster is Open for callers that need no values or results.
func (s *Service) OpenRoster(ctx context.Context, p auth.Principal, name string) (Roster, error) {
	r, err := s.find(ctx, p, name, auth.ReadJob)
	if err != nil {
		return Roster{}, err
	}
	o, err := s.openOutline(ctx, r)
	return Roster{o, s.cfg.Jobs.VeilOf(p, r)}, err
}

// Name returns the name of a row.
func (r Roster) Name(i int) string { return r.veil.Row(r.outline.Name(i), i, r.plan.textsOf(i)) }

// Job returns the job of a row and its phase, as Row has them.
func (r Roster) Job(i int) (string, uws.Phase) {
	switch stored := r.current(i); {
	case stored == nil:
		return "", rowWithoutJob.Phase
	case stored.Gone:
		return "", uws.Phase(stored.Phase)
	default:
		return stored.Job, uws.Phase(stored.Phase)
	}
}
