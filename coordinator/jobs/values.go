package jobs

import (
	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

// Returned returns the values that the code has returned. They stay when the job is archived.
func (j *Job) Returned() []userapi.Value {
	var values []userapi.Value
	for _, v := range j.Results.GetValues() {
		values = append(values, userapi.NewValue(j.Definition, v.Returned()))
	}
	return values
}

// FirstValues returns the first value that each of some jobs has returned, by their ids. The caller has checked the
// right to read them.
func (s *Service) FirstValues(p auth.Principal, list []*state.Job) (map[string]*userapi.Value, error) {
	first := map[string]*userapi.Value{}
	return first, s.cfg.State.View(func(v *state.View) error {
		for _, j := range list {
			if j.ResultsEpoch == 0 {
				continue
			}
			d, err := s.cfg.Definitions.OfJob(j.Definition, j.DefinitionVersion)
			if err != nil || !d.ReturnsValues() { // the list is useful without it
				continue
			}
			results, err := v.Results(j.Id)
			if ignoreNotFound(err) != nil {
				return err
			}
			private, err := s.withheldFrom(v, p, j)
			if err != nil {
				return err
			}
			if values := private.Shared(results).GetValues(); len(values) > 0 {
				first[j.Id] = new(userapi.NewValue(d, values[0].Returned()))
			}
		}
		return nil
	})
}
