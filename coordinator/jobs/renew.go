package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/script"
)

// A job that has waited gets a new job when a source of the same owner is made again: if it failed only because of its
// sources, or if it has used results that are replaced. The new job waits in the same way, and so does the next one
// down the chain.

// readRenewal gives a job that has waited an outlook, that of its new job, if it needs one.
func (s *Service) readRenewal(v *state.View, f *follower) error {
	asked := f.spec.Asked
	isDue, err := false, error(nil)
	if f.FailedBy != "" {
		asked = f.spec.Inputs
		isDue, err = mayRecover(v, f)
	} else {
		isDue, err = isOutdated(v, f)
	}
	if !isDue || err != nil {
		return err
	}

	isCause := func(in *command.Input) bool { return in.Awaits() == f.FailedBy }
	o, err := s.outlookOf(v, f, asked)
	switch {
	case err != nil:
		return err
	case o.failure != "" && f.FailedBy != "": // its new job would fail at once, too
		return nil
	case o.failure != "":
		o.inputs = asked
	case !o.pending && ids.ValidSweep(f.FailedBy) && slices.ContainsFunc(asked, isCause):
		// All rows may have completed, and still lack the result. That changes only if the sweep gets work.
		if sweep, err := v.Sweep(f.FailedBy); err != nil || sweep.ResumedUs <= f.SourcesReadUs {
			return err
		}
	}
	f.outlook = o
	return nil
}

// mayRecover reports whether the source that has failed a job, or an alternative to that source, may be made again.
func mayRecover(v *state.View, f *follower) (bool, error) {
	isCause := func(d *command.Dependency) bool { return d.Source == f.FailedBy }
	for _, c := range f.spec.After.GetAll() {
		if !slices.ContainsFunc(c.Any, isCause) {
			continue
		}
		for _, d := range c.Any {
			if isOwn, err := isOwnSource(v, f.Owner, d.Source); isOwn || err != nil {
				return isOwn, err
			}
		}
	}
	return isOwnSource(v, f.Owner, f.FailedBy)
}

// isOwnSource reports whether a job or sweep belongs to an owner, and the owner has not given it up.
func isOwnSource(v *state.View, owner, id string) (bool, error) {
	if ids.ValidSweep(id) {
		sweep, err := v.Sweep(id)
		return sweep.IsVisible() && sweep.Owner == owner && !sweep.Aborting, ignoreNotFound(err)
	}
	j, err := v.Job(id)
	return err == nil && j.Owner == owner && j.ReplacedBy != "", ignoreNotFound(err)
}

// isOutdated reports whether a job has used awaited results that their owner, who is its own, makes again.
func isOutdated(v *state.View, f *follower) (bool, error) {
	for _, source := range f.Awaits {
		outdated, err := isOwnSource(v, f.Owner, source)
		if outdated && ids.ValidSweep(source) {
			outdated, err = usesOldRows(v, f, source)
		}
		if outdated || err != nil {
			return outdated, err
		}
	}
	return false, nil
}

// usesOldRows reports whether a job has gathered a job that is not in its row any more.
func usesOldRows(v *state.View, f *follower, id string) (bool, error) {
	sweep, err := v.Sweep(id)
	if err != nil || sweep.ResumedUs <= f.SourcesReadUs {
		return false, err
	}
	rows, err := v.SweepRows(id)
	if err != nil {
		return false, err
	}
	isCurrent := make(map[string]bool, len(rows))
	for _, row := range rows {
		isCurrent[row.Job] = true
	}

	results, err := v.Gathered(f.Id, f.spec)
	for _, in := range f.spec.Inputs {
		isOld := func(r *command.Input) bool { return r.Upload == in.Upload && !isCurrent[r.FromJob] }
		switch {
		case in.Gathering.GetSweep() != id || in.InputOf != "":
		case in.Source == command.Input_JOB && isOld(in), slices.ContainsFunc(results, isOld):
			return true, nil
		}
	}
	return false, err
}

// renew creates the job that takes the place of f.
func (s *Service) renew(ctx context.Context, f *follower) error {
	if f.outlook.unsure {
		return nil
	}
	if f.Sweep != "" {
		return s.renewRow(ctx, f)
	}
	body := s.renewal(f)
	_, err := s.doAsLeader(ctx, body)
	if errors.Is(err, command.ErrClosed) || errors.Is(err, command.ErrInvalid) || errors.Is(err, command.ErrNotFound) {
		body.Failure = err.Error() // so that the user reads why the chain stops here
		mayBeGone := func(in *command.Input) bool { return in.InputOf != "" && in.InputOf != f.Id }
		body.Inputs = slices.DeleteFunc(body.Inputs, mayBeGone)
		_, err = s.doAsLeader(ctx, body)
	}
	return err
}

// renewRow lets the sweep of a job make the new one, because it keeps the secrets, and counts its jobs. In an
// aborted sweep, the row counts as aborted until the sweep resumes.
func (s *Service) renewRow(ctx context.Context, f *follower) error {
	var body *command.ResetRows
	err := s.cfg.State.View(func(v *state.View) error {
		sweep, err := v.Sweep(f.Sweep)
		if err != nil || !sweep.IsVisible() {
			return err
		}
		row, err := v.RowOf(f.Job)
		if err == nil && row.Job == f.Id {
			body = &command.ResetRows{Id: sweep.Id, Revision: sweep.Revision,
				Rows: []*command.ResetRows_Row{{Index: row.Index, Version: row.Version, Job: f.Id}}}
		}
		return err
	})
	if body == nil {
		return ignoreNotFound(err)
	}
	_, err = s.doAsLeader(ctx, body)
	return err
}

// renewal returns the command that repeats the request of f.
func (s *Service) renewal(f *follower) *command.CreateJob {
	body := &command.CreateJob{
		Id: ids.NewJob(s.cfg.WallClock()), Owner: f.Owner, Replaces: f.Id, AbortReplaced: true, Run: true,
		Definition: f.Definition, Version: f.DefinitionVersion, Digest: f.Digest, CoordinatorVersion: s.cfg.Version,
		Resources: f.spec.Resources, Retry: f.spec.Retry, SiteChoice: f.spec.SiteChoice, MoreMemory: f.spec.MoreMemory,
		Label: f.Label, Notify: f.Notify, Priority: f.Priority, ReuseLater: f.ReuseLater, Portals: f.spec.Portals,
		RunLimitSeconds: f.RunLimitSeconds, MaxRunLimitSeconds: f.MaxRunLimitSeconds,
		RetentionSeconds: f.RetentionSeconds, MaxRetentionSeconds: f.MaxRetentionSeconds, Sources: f.spec.Sources,
		After: f.outlook.after, ForSlurm: f.ForSlurm,
	}
	if f.RetentionSeconds == 0 { // its owner chose the time
		body.DestructionUs = f.DestructionUs
	}
	for _, p := range f.spec.Parameters {
		if p.Secret && ids.IsScript(f.Definition) {
			body.Failure = "the job's secrets are not kept; " + script.SecretAdvice
			continue
		}
		if p.Secret {
			body.Failure = fmt.Sprintf("parameter %s is secret, and is not kept; run the job with: "+
				"consort job submit --like %s -p %s=VALUE", p.Name, body.Id, p.Name)
			continue
		}
		body.Parameters = append(body.Parameters, p)
	}
	for _, in := range f.outlook.inputs {
		in = proto.CloneOf(in)
		if in.Sha256 != "" && (!in.IsAwaited() || f.FailedBy == "") { // the job that made the file may be gone
			in.InputOf = f.Id
		}
		body.Inputs = append(body.Inputs, in)
	}
	code := auth.Definition(f.Definition)
	waitsForRight := s.cfg.Guard.Admit(f.Owner, code) != nil // as the new job does, like any other
	if !waitsForRight && s.cfg.Guard.Allow(f.owner, auth.CreateJob, code) != nil {
		body.Failure = "you may not run " + ids.ShortName(f.Definition) + " any more"
	}
	return body
}
