package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/receive"
	"consort/shared/userapi"
)

func (r *scriptRun) attachTo(ctx context.Context) error {
	job, err := r.findJob(ctx, r.c, r.attach)
	if err != nil {
		s, sweepErr := r.c.Sweep(ctx, r.attach)
		if sweepErr != nil {
			return err
		}
		return r.attachToSweep(ctx, s)
	}

	origin := r.originOf(job.ID)
	if origin == nil {
		return &advice{fmt.Errorf("cannot attach to job %s: it was not started by consort run on this machine, "+
			"belongs to a sweep, or was already downloaded", job.ID),
			"If you have moved its project, run \"consort status --moved-from OLD\" there. Otherwise, get its " +
				"files with: consort job results get " + job.ID + " -d DIRECTORY"}
	}
	if err := r.redirect(origin); err != nil {
		return err
	}
	origin.ResumeJob(job, r.options)
	r.tie.set(tied{Job: job.ID})
	if r.python != nil {
		r.python.answer.Job = job.ID
	}
	return r.finishJob(ctx, job, origin)
}

// redirect applies the options of an --attach to a saved origin.
func (r *scriptRun) redirect(origin *receive.Origin) (err error) {
	r.account.AsWritten = origin.AsWritten
	if origin.InPlace != "" {
		r.notify("The job's files stay in %s.", origin.InPlace)
		return nil
	}

	origin.OnlyAsked = origin.IsDelivered && r.asked.Fetch != nil && r.asked.Results == ""
	origin.Fetch = append(origin.Fetch, r.asked.Fetch...)
	if r.asked.Results != "" {
		origin.Results, err = filepath.Abs(r.asked.Results)
	} else if _, err = os.Stat(origin.Here); err != nil {
		err = &advice{err, "If you have moved the project, run \"consort status --moved-from OLD\" there. Otherwise, choose a " +
			"directory for the job's files with -d."}
	}
	if err != nil {
		return err
	}

	if r.python == nil {
		r.notify("The job's files will be saved in %s.", cmp.Or(origin.AtSite, origin.Results))
	}
	return nil
}

// originOf returns the origin of a job or a sweep that this machine has submitted, or nil.
func (r *scriptRun) originOf(id string) *receive.Origin {
	here := realPath(".")
	r.record, _ = history.Open(r.stateDir(), here) // see Damage
	var origin *receive.Origin
	var err error
	if step := r.record.Submitted(id, project.Of(here)); step != nil {
		origin, err = receive.Resume(r.record, step)
	}
	if err := cmp.Or(r.record.Damage, err); err != nil {
		r.insist("Warning: %v", err)
	}
	return origin
}

// attachToSweep waits for a sweep or an array, and fetches the files of its rows.
func (r *scriptRun) attachToSweep(ctx context.Context, s *userapi.Sweep) error {
	origin := r.originOf(s.ID)
	if origin == nil {
		return &advice{fmt.Errorf("cannot attach to the sweep %s: this machine has no record of submitting it", s.Name),
			"Repeat the command that created the sweep, or download its files with: consort sweep results get " +
				s.Name}
	}
	if err := r.checkAttachedSweep(s, origin.Step.Project); err != nil {
		return err
	}
	if r.asked.Results != "" {
		origin.Tasks = nil
	}
	if err := r.redirect(origin); err != nil {
		return err
	}

	r.asked.Sweep = s.Name
	origin.ResumeSweep()
	r.tie.set(tied{Sweep: s.ID})
	if r.python != nil {
		r.python.answer.Sweep = s.ID
	}
	if !origin.IsArray {
		s.DefinitionVersion = origin.Rows.Version // finishRows refuses the files of another script
	}
	return r.finishRows(ctx, &userapi.SweepChange{Sweep: s}, origin)
}
