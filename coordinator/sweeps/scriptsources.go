package sweeps

import (
	"cmp"
	"fmt"

	"consort/coordinator/command"
	"consort/coordinator/state"
)

// checkScriptSources refuses sources with which the job of each row would be refused.
func (s *Service) checkScriptSources(d *state.Definition, id string) error {
	if id == "" {
		return nil
	}
	return s.cfg.State.View(func(v *state.View) error {
		stored, err := v.Sources(d.Name, d.Version, id)
		if stored == nil && err == nil {
			return fmt.Errorf("%w: %s", command.ErrInvalid, state.UnknownSources)
		}
		return err
	})
}

// takeScriptSources gives a plan the sources of the version to which a retry changes. The command that has signed the rows
// for that version has stored them.
func (s *Service) takeScriptSources(p *plan, d *state.Definition) error {
	p.Sources = ""
	for i := range p.Rows {
		p.Rows[i].Sources = ""
	}

	return s.cfg.State.View(func(v *state.View) error {
		all, err := v.SourcesOf(d.Name, d.Version)
		origins := map[string]bool{}
		for _, stored := range all {
			origins[cmp.Or(stored.Origin, stored.Sha256)] = true
		}
		if len(origins) > 1 {
			return fmt.Errorf("%w: version %s of the script was run with files of different origins (git commits "+
				"or earlier jobs), so a retry cannot tell which origin to record; repeat your consort run command "+
				"with --only-failed instead", command.ErrInvalid, d.Version)
		}
		if len(all) > 0 {
			p.Sources = all[0].Sha256
		}
		return err
	})
}
