package jobs

import (
	"errors"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/setting"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// This file decides what is left to the Slurm of a personal site; see apply_slurm.go in package state. What Slurm has
// accepted is never taken back, so it gets a dependency only on jobs that it has accepted.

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

	left     *command.After
	obstacle string // why the job must wait in Consort
	// early has the targets that Slurm may accept soon, which no event says. A row without a job is nil.
	early []*state.Job
}

// eagerTime is for how long after its submission a job looks often at targets that are on their way to Slurm.
const eagerTime = 2 * siteapi.SbatchPatience

// leaveToSlurm completes the outlook of a job that waits, if Slurm can wait in its place.
func (s *Service) leaveToSlurm(v *state.View, f *follower) error {
	if !f.ForSlurm || f.hasNewSources() {
		return nil
	}
	h, err := s.planHandOver(v, f)
	switch {
	case err != nil, h.obstacle != "":
	case h.early == nil:
		f.outlook.condition = condition{}
		f.outlook.leftToSlurm = h.left
	default:
		f.outlook.polled = true
		f.outlook.unsure = s.cfg.WallClock().Sub(state.Time(f.CreatedUs)) < eagerTime
	}
	return err
}

// planHandOver is for a job script whose outlook is pending.
func (s *Service) planHandOver(v *state.View, f *follower) (*handOver, error) {
	d, err := s.cfg.Definitions.OfJob(f.Definition, f.DefinitionVersion)
	if err != nil {
		return nil, err
	}
	h := &handOver{Service: s, view: v, site: d.OwnSite().Name, left: new(command.After)}
	if h.obstacle, err = h.ownObstacle(f, d); h.obstacle != "" || err != nil {
		return h, err
	}

	for _, pending := range f.outlook.awaited {
		c := new(command.After_Condition)
		for _, target := range pending.Any {
			source, err := h.source(target)
			if err = ignoreNotFound(err); err != nil {
				return nil, err
			}
			if source == "" {
				h.obstacle = "Slurm cannot wait for " + targetText(target)
				return h, nil
			}
			c.Any = append(c.Any, &command.Dependency{Kind: target.Kind, Source: source})
		}
		h.left.All = append(h.left.All, c)
	}
	return h, nil
}

// ownObstacle returns why a job must wait in Consort whatever its targets are, or "".
func (h *handOver) ownObstacle(f *follower, d *definition.Definition) (string, error) {
	if why := h.WhyNotForSlurm(d); why != "" {
		return why, nil
	}
	record, err := h.view.Definition(f.Definition, f.DefinitionVersion)
	if err != nil {
		return "", err
	}
	sweep, err := h.view.Sweep(f.Sweep)
	if err = ignoreNotFound(err); err != nil {
		return "", err
	}

	hasChoice := slices.ContainsFunc(f.outlook.awaited, func(c *command.After_Condition) bool { return len(c.Any) > 1 })
	hasSeveral := len(f.outlook.awaited) > 1 || d.OwnSite().Slurm.Request(d.Run.Environment).HasDependency()
	switch {
	case f.Epoch > 0: // Slurm gets one chance
		return "Slurm has not taken it", nil
	case f.Sweep != "" && !sweep.GetSlurmArray():
		return "its tasks are jobs of their own", nil
	case len(f.spec.Inputs) > 0 || f.ReuseLater:
		return "it needs inputs or the results of other jobs", nil
	case d.OwnSite().Paths != nil || slices.ContainsFunc(record.Files, isListOfFiles):
		return "its files must be placed after the jobs that it waits for", nil
	case hasChoice && hasSeveral:
		return `Slurm cannot combine "," and "?" in a dependency`, nil
	}
	return "", nil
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
		if errors.Is(err, state.ErrNotFound) || err == nil && row.Job == "" {
			h.early = append(h.early, nil)
			return sweep.Id, nil
		}
		if err != nil {
			return "", err
		}
		return h.job(row.Job)
	}

	// Slurm may have forgotten the failed tasks, or have them in an earlier array.
	c := sweep.Counts
	if c.GetHeld() > 0 || c.GetFailed()+c.GetAborted() > 0 && d.Kind != setting.AfterAny {
		return "", nil
	}
	array, err := h.arrays.of(h.view, sweep)
	if err != nil || array.isSplit {
		return "", err
	}
	if array.isEarly {
		h.early = append(h.early, array.lastTask)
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
	if j.Sweep != "" {
		if sweep, err := h.view.Sweep(j.Sweep); !sweep.GetSlurmArray() {
			return "", err
		}
	}

	batchID, err := slurmID(h.view, j)
	if batchID == "" {
		h.early = append(h.early, j)
	}
	return id, err
}

func (h *handOver) runsHere(name, version string) (bool, error) {
	d, err := h.cfg.Definitions.OfJob(name, version)
	return err == nil && d.OwnSite().Name == h.site, err
}

// isForSbatch reports whether a job is a job script for its owner's Slurm.
func (s *Service) isForSbatch(j *state.Job) bool {
	d, err := s.cfg.Definitions.OfJob(j.Definition, j.DefinitionVersion)
	return err == nil && d.IsLeftToSlurm() // without its definition, no job starts
}

// isSkipped reports whether a job has ended because of its dependency, or is a job script that has failed before Slurm
// accepted it. j may be nil.
func (s *Service) isSkipped(v *state.View, j *state.Job) bool {
	if j.GetFailedBy() != "" {
		return true
	}
	if j.GetFailure() == nil || j.StartedUs > 0 || !s.isForSbatch(j) {
		return false
	}
	id, _ := slurmID(v, j) // in doubt, nothing starts
	return id == "" || strings.Contains(j.Failure.Message, siteapi.NeverSatisfied)
}

// checkGivenUp fails a job that Slurm has given up, although its dependencies hold here: a dependency on an id of Slurm
// has failed, or Slurm has forgotten a task. Only a retry of a target submits such a job again.
func checkGivenUp(v *state.View, f *follower) error {
	if f.Epoch == 0 || f.outlook.failure != "" {
		return nil
	}
	last, err := v.Attempt(f.Id, f.Epoch)
	if err != nil || !strings.HasSuffix(last.Message, siteapi.NeverSatisfied) {
		return ignoreNotFound(err)
	}
	for _, d := range f.outlook.after.Targets() {
		begunUs, err := begunAt(v, d)
		if err != nil || begunUs > last.LeasedUs {
			return ignoreNotFound(err)
		}
	}
	f.outlook.failure = siteapi.NeverSatisfied + " (DependencyNeverSatisfied), so the job was cancelled"
	return nil
}

// begunAt returns when the present work of a target was submitted.
func begunAt(v *state.View, d *command.Dependency) (us int64, _ error) {
	id := d.Source
	if d.RowIndex != nil {
		row, err := v.Row(d.Source, *d.RowIndex)
		if err != nil {
			return 0, ignoreNotFound(err)
		}
		id = row.Job
	}
	if ids.ValidSweep(id) {
		sweep, err := v.Sweep(id)
		return sweep.GetResumedUs(), ignoreNotFound(err)
	}
	j, err := v.JobOrDeleted(id)
	return j.GetCreatedUs(), ignoreNotFound(err)
}
