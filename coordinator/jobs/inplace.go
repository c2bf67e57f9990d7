package jobs

import (
	"context"
	"fmt"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/uws"
)

// A site starts a job in place only once for a signature. The checks here tell the user before the site refuses.

var errRunsOnce = fmt.Errorf("%w: a job that runs in place starts only once; to run it again, repeat your "+
	"consort sbatch or consort run command", command.ErrInvalid)

// checkFirstInPlace refuses a single job in place if another job of its version has reached the site, or still may.
// Package sweeps checks the rows.
func (s *Service) checkFirstInPlace(ctx context.Context, d *definition.Definition, r Request) error {
	if d.OwnSite().InPlace == nil || r.Row != "" {
		return nil
	}
	return s.view(ctx, func(v *state.View) error {
		others, err := v.JobsOfScript(d.Name, d.Version)
		if err != nil {
			return err
		}
		for _, id := range others {
			j, err := v.JobOrDeleted(id)
			if err != nil {
				return err
			}
			if j.Site != "" || !uws.Phase(j.Phase).Final() {
				return errRunsOnce
			}
		}
		return nil
	})
}

// HasRunInPlace reports whether the job has started in place, so that only its owner's key can start it again.
func (j *Job) HasRunInPlace() bool { return j.Definition.OwnSite().InPlace != nil && j.StartedUs > 0 }

// checkCollected refuses an input that asks for the files of a job or sweep with the definition d, if that runs in place.
func checkCollected(declared *definition.Input, d *definition.Definition, source string) error {
	own := d.OwnSite()
	if own.InPlace == nil {
		return nil
	}
	return invalidInput(declared.Name, "%s runs in place, so its files stay at %s; refer to them as SITE:/path, "+
		"and wait for them with --after", source, own.Name)
}
