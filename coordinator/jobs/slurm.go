package jobs

import (
	"errors"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/setting"
	"consort/shared/uws"
)

// This file decides what is left to the Slurm of a personal site; see apply_slurm.go in package state.

// WhyNotForSlurm returns why the jobs of a definition wait in Consort, or "" if Slurm gets them at once.
func (s *Service) WhyNotForSlurm(d *definition.Definition) string {
	switch {
	case !d.IsLeftToSlurm():
		return "it does not run at your own site with Slurm"
	case d.OwnSite().InPlace == nil:
		return "it runs in copies of the project, and not in place (--chdir)"
	}
	return ""
}

// handOver is the search for the dependencies that Slurm can wait for.
type handOver struct {
	*Service
	view *state.View
	site string
	// isEarly is set if a target is on its way to Slurm. No event says when the target has arrived.
	isEarly bool
}

// leaveToSlurm completes the outlook of a job that waits, if Slurm can wait in its place. Slurm gets one chance.
func (s *Service) leaveToSlurm(v *state.View, f *follower) error {
	if !f.ForSlurm || f.Epoch > 0 || len(f.spec.Inputs) > 0 || f.ReuseLater || f.hasNewSources() {
		return nil
	}
	if f.Sweep != "" {
		if sweep, err := v.Sweep(f.Sweep); !sweep.GetSlurmArray() { // it may have left Slurm while the row waited
			return ignoreNotFound(err)
		}
	}
	d, err := s.cfg.Definitions.OfJob(f.Definition, f.DefinitionVersion)
	if err != nil {
		return err
	}
	record, err := v.Definition(f.Definition, f.DefinitionVersion)
	if err != nil || d.OwnSite().Paths != nil || slices.ContainsFunc(record.Files, isListOfFiles) {
		return err // the site places and describes these files before the submit
	}

	h := &handOver{Service: s, view: v, site: d.OwnSite().Name}
	left := new(command.After)
	for _, pending := range f.outlook.awaited {
		c := new(command.After_Condition)
		for _, d := range pending.Any {
			source, err := h.source(d)
			if source == "" {
				f.outlook.polled = f.outlook.polled || h.isEarly
				return ignoreNotFound(err)
			}
			own := &command.Dependency{Kind: d.Kind, Source: source}
			sweep := d.Source
			if j, err := v.Job(source); err == nil { // a task can also be named by its job id
				sweep = j.Sweep
			}
			if array, err := v.Sweep(sweep); err == nil {
				if !array.SlurmArray {
					return nil
				}
				own.Array = array.Id
				own.ArrayChanges = array.ArrayChanges
			}
			c.Any = append(c.Any, own)
		}
		left.All = append(left.All, c)
	}
	f.outlook.condition = condition{}
	f.outlook.leftToSlurm = left
	return nil
}

func isListOfFiles(f *command.BundleFile) bool { return f.Path == definition.FolderFile && f.Size > 0 }

// source returns the job or the sweep by which the site knows a target, or "" if Slurm cannot wait for the target.
func (h *handOver) source(d *command.Dependency) (string, error) {
	if ids.ValidJob(d.Source) {
		return h.job(d.Source)
	}
	sweep, err := h.view.Sweep(d.Source)
	if err != nil || !sweep.SlurmArray || sweep.Aborting {
		return "", err
	}
	if isHere, err := h.runsHere(sweep.Definition, sweep.DefinitionVersion); !isHere {
		return "", err
	}
	if d.RowIndex != nil {
		row, err := h.view.Row(sweep.Id, *d.RowIndex)
		if h.isEarly = errors.Is(err, state.ErrNotFound) || err == nil && row.Job == ""; err != nil || h.isEarly {
			return "", err
		}
		return h.job(row.Job)
	}

	// Slurm may have forgotten the failed tasks, or have them in an earlier array.
	c := sweep.Counts
	if c.GetHeld() > 0 || c.GetFailed()+c.GetAborted() > 0 && d.Kind != setting.AfterAny {
		return "", nil
	}
	if _, isWhole := h.view.RowsAtSites(sweep); !isWhole {
		h.isEarly = true
		return "", nil
	}
	return sweep.Id, nil
}

func (h *handOver) job(id string) (string, error) {
	j, err := h.view.Job(id)
	if err != nil || !j.ForSlurm || uws.Phase(j.Phase).Final() {
		return "", err
	}
	if isHere, err := h.runsHere(j.Definition, j.DefinitionVersion); !isHere {
		return "", err
	}
	if h.isEarly = !j.AttemptOpen; h.isEarly {
		return "", nil
	}
	return id, nil
}

func (h *handOver) runsHere(name, version string) (bool, error) {
	d, err := h.cfg.Definitions.OfJob(name, version)
	return err == nil && d.OwnSite().Name == h.site, err
}
