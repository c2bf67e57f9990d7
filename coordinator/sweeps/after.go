package sweeps

import (
	"context"
	"maps"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/setting"
	"consort/shared/uws"
)

// withExactAfter returns settings whose dependencies are checked, and named by their ids.
func (s *Service) withExactAfter(
	ctx context.Context, p auth.Principal, settings map[string][]string,
) (map[string][]string, error) {
	exact, err := s.cfg.Jobs.ExactAfter(ctx, p, settings[setting.AfterField])
	if err != nil || len(exact) == 0 {
		return settings, err
	}
	settings = maps.Clone(settings)
	settings[setting.AfterField] = exact
	return settings, nil
}

// RowIndex finds a row by its name, also before the row has a job. It fails with command.ErrNotFound.
func (s *Service) RowIndex(sweep, name string) (uint32, error) {
	o, err := s.outline(sweep)
	if err != nil {
		return 0, err
	}
	for i := range o.plan.Rows {
		if o.plan.Rows[i].Name == name {
			return uint32(i), nil
		}
	}
	return 0, command.ErrNotFound
}

// awaitedByRows says for which dependency the first queued row waits, or is "".
func (s *Service) awaitedByRows(p auth.Principal, sheet *Sheet) (reason string) {
	if sheet.plan.Settings[setting.AfterField] == nil {
		return ""
	}
	i := slices.IndexFunc(sheet.stored, func(r *state.SweepRow) bool { return r.GetPhase() == string(uws.Queued) })
	if i < 0 {
		return ""
	}

	_ = s.cfg.State.View(func(v *state.View) error { // the sweep can be shown without the reason
		j, err := s.cfg.Jobs.GetInView(v, p, sheet.stored[i].Job)
		if err == nil && j.Waiting {
			reason = "the next row: " + j.Reason
		}
		return err
	})
	return reason
}
