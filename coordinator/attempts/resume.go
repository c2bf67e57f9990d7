package attempts

import (
	"context"
	"errors"

	"consort/coordinator/command"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// resume continues an attempt that a site lists and that is not open in the state. It returns false if the attempt is
// over, so that the site can forget it. An attempt that is not over and cannot continue now is left as it is.
func (s *Service) resume(ctx context.Context, site, workFolder string, ref siteapi.AttemptRef) bool {
	var job *state.Job
	canResume := false
	err := s.cfg.State.View(func(v *state.View) (err error) {
		if job, err = v.Job(ref.Job); err != nil || ref.Epoch > job.Epoch {
			return err
		}
		a, err := v.Attempt(ref.Job, ref.Epoch)
		canResume = err == nil && a.Site == site && a.WorkFolderId == workFolder && state.CanResume(job, a)
		return err
	})
	switch {
	case errors.Is(err, state.ErrNotFound):
		return false
	case err != nil:
		s.warn("cannot check whether an attempt that a site reports may continue", ref, err)
		return true
	case ids.IsSiteOfOther(site, job.Owner):
		return false
	case ref.Epoch > job.Epoch:
		return s.resumeUnknown(ctx, site, workFolder, ref, job)
	case canResume: // it was given up because its site was silent, or had lost the work folder
		s.warn("cannot continue an attempt that was given up, and that its site has reported again",
			ref, s.reportFor(ctx, site, ref, state.AttemptLeased))
	}
	return canResume
}

// resumeUnknown continues an attempt that began after the backup from which this node was restored. The site must be
// one that can have the job.
func (s *Service) resumeUnknown(
	ctx context.Context, site, workFolder string, ref siteapi.AttemptRef, j *state.Job,
) bool {
	if j.Deleted || uws.Phase(j.Phase).Final() || ref.Epoch > j.Epoch+state.MaxSkippedEpochs {
		return false
	}
	mayDiffer, err := s.wasUnsettled(j)
	if err != nil {
		s.warn("cannot check whether an attempt that a site reports may continue", ref, err)
		return true
	}
	if mayDiffer {
		s.cfg.Logger.Warn("a site runs an attempt whose values or inputs are not in the restored backup; the site "+
			"stops it, and the job must run again", "job", ref.Job, "epoch", ref.Epoch, "site", site)
		return false
	}
	if j.AttemptOpen || j.Phase != string(uws.Queued) {
		return true
	}
	var needs *shape.Needs
	err = s.cfg.State.View(func(v *state.View) (err error) {
		needs, err = shape.Of(v, ref.Job)
		return err
	})
	if err == nil && ids.IsPersonal(site) && !s.isReadable(site, j) {
		return false
	}
	if err == nil && needs.MayContinue(s.cfg.Presence.Poll(site)) {
		err = command.DoIfCurrent(ctx, s.cfg.Log, &command.GrantLeases{
			Site: site, WorkFolderId: workFolder, Resume: true, Leases: []*command.Lease{{Job: ref.Job, Epoch: ref.Epoch}},
			Energy: s.energyOf(site),
		})
	}
	s.warn("cannot continue an attempt that a site reports, but that is not in the restored backup", ref, err)
	return true
}

// wasUnsettled reports whether a job may have been a draft, or waited for other jobs, in the restored state. An attempt
// that began after the backup may then have other values or inputs than the job gets now. A restored snapshot of the
// data folder has no time of the restore, so there every former draft and every job of a chain counts.
func (s *Service) wasUnsettled(j *state.Job) (bool, error) {
	if j.Phase == string(uws.Pending) || j.Waiting {
		return true, nil
	}
	settledUs := max(j.PlaceUs, j.SourcesReadUs)
	if settledUs == j.CreatedUs && len(j.Awaits) == 0 {
		return false, nil
	}

	nodes, err := s.cfg.State.Nodes()
	if err != nil {
		return false, err
	}
	return settledUs >= nodes.ResumedUs, nil
}

// reportFor records a state of an attempt that the site's poll has shown.
func (s *Service) reportFor(ctx context.Context, site string, ref siteapi.AttemptRef, attemptState string) error {
	return command.DoIfCurrent(ctx, s.cfg.Log, &command.ReportAttempt{
		Job: ref.Job, Epoch: ref.Epoch, Site: site, State: attemptState,
	})
}

// isReadable reports whether a personal site may read the code of a job of its owner.
func (s *Service) isReadable(site string, j *state.Job) bool {
	_, _, err := s.cfg.Definitions.ForSite(site, j.Definition+"@"+j.DefinitionVersion)
	return err == nil || ids.IsScript(j.Definition)
}
