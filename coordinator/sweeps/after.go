package sweeps

import (
	"context"
	"maps"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/setting"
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
