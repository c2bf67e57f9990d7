package attempts

import (
	"context"
	"errors"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/script"
	"consort/shared/siteapi"
)

// SilenceLimits decides how long a site may be silent before its attempts are given up.
type SilenceLimits struct {
	Silence time.Duration // default 72 h
	Grace   time.Duration // beyond the run limit, for definitions that do not wait for Silence; default 15 min
}

// WithDefaults returns the limits with the defaults for those that are 0.
func (l SilenceLimits) WithDefaults() SilenceLimits {
	if l.Silence == 0 {
		l.Silence = 72 * time.Hour
	}
	if l.Grace == 0 {
		l.Grace = 15 * time.Minute
	}
	return l
}

// For returns the limit for a job: its definition's policy for lost attempts decides, and its run limit in seconds. The
// result can be shorter or longer than Silence.
func (l SilenceLimits) For(lostPolicy string, runLimit int64) time.Duration {
	if lostPolicy != "requeue" && lostPolicy != "stop" || runLimit == 0 {
		return l.Silence
	}
	return time.Duration(runLimit)*time.Second + l.Grace
}

// readLease returns all that a site needs to run an attempt. It fails with a MissingFile if the job's large parameters
// cannot be read.
func (s *Service) readLease(ref siteapi.AttemptRef) (lease *siteapi.Lease, err error) {
	err = s.cfg.State.View(func(v *state.View) error {
		j, err := v.Job(ref.Job)
		if err != nil {
			return err
		}
		a, err := v.Attempt(ref.Job, ref.Epoch)
		if err != nil {
			return err
		}
		d, err := v.Definition(j.Definition, j.DefinitionVersion)
		if err != nil {
			return err
		}
		spec, err := s.cfg.Specs.Spec(v, ref.Job)
		if content.IsUnreadable(err) {
			return &MissingFile{Name: "the file with its large parameters", Err: err}
		}
		if err != nil {
			return err
		}
		lease = s.makeLease(j, a, spec, d)
		_, authority := v.Cluster()
		lease.IRI = prov.JobIRI(authority, j.Id)
		returns, err := v.ReturnsBefore(ref.Job, ref.Epoch)
		if err != nil {
			return err
		}
		lease.NeverRan = returns.Count > 0 && returns.Count == ref.Epoch-1
		s.addCredentials(lease)
		if err := addForSlurm(v, j, lease); err != nil {
			return err
		}
		if err := s.checkRaisedMemory(j, a, spec); err != nil {
			return err
		}
		s.addEmptyLogs(v, lease)
		if err := s.addSignature(v, d, lease); err != nil {
			return err
		}
		if spec.Sources != "" {
			sources, err := v.Sources(d.Name, d.Version, spec.Sources)
			if err != nil {
				return err
			}
			lease.DirectoryRanks = sources.GetDirectoryRanks()
		}
		return addCheckpoint(v, j, lease)
	})
	return lease, err
}

// addSignature leaves it to the site to refuse a job without one.
func (s *Service) addSignature(v *state.View, record *state.Definition, l *siteapi.Lease) error {
	if l.Key, l.Signature = record.Key, record.Signature; !ids.IsScript(record.Name) {
		return nil
	}
	d, err := s.cfg.Definitions.OfJob(record.Name, record.Version)
	if content.IsUnreadable(err) {
		return &MissingFile{Name: "the definition of the script", Err: err}
	} else if err != nil {
		return err
	}
	l.Signature, err = v.ScriptSignature(record, script.Request(d, l.Parameters, l.Inputs))
	if errors.Is(err, state.ErrNotFound) {
		return nil
	}
	return err
}

func (s *Service) makeLease(j *state.Job, a *state.Attempt, spec *state.Spec, d *state.Definition) *siteapi.Lease {
	l := shape.Request(j, spec, d)
	l.Job, l.Epoch, l.WorkFolderID, l.Owner, l.Label = j.Id, j.Epoch, a.WorkFolderId, j.Owner, j.Label
	l.Definition = siteapi.Definition{Name: d.Name, Version: d.Version, Digest: d.Digest}
	l.MaxFiles, l.MaxBytes, l.Resources = MaxFiles, MaxBytes, shape.Resources(spec.ResourcesWith(a.RaisedMemory))
	l.IsRow = j.Sweep != ""
	if ids.IsPersonal(a.Site) {
		l.Row, l.Sweep = j.Row, j.Sweep
		l.Deferred = len(spec.After.GetAll()) > 0
		l.WasHeld = j.HeldInSlurm
	}
	l.TakesFiles = ids.IsPersonal(a.Site) || ids.IsScript(d.Name)
	if lost := spec.Retry.GetLost(); lost == "stop" {
		l.SilenceSeconds = int64(s.cfg.SilenceLimits.For(lost, j.RunLimitSeconds).Seconds())
	}
	for _, on := range spec.Retry.GetOn() {
		if class := definition.Class(on); state.AllowsRetry(spec.Retry, class, j.FailedAttempts) {
			l.RetryClasses = append(l.RetryClasses, class)
		}
	}
	for _, f := range d.Files {
		l.Definition.Files = append(l.Definition.Files, siteapi.File{Path: f.Path, SHA256: f.Sha256, Size: f.Size})
	}
	return l
}

// giveUpForgotten gives up an attempt that its site forgot and whose lease cannot be made again.
func (s *Service) giveUpForgotten(ctx context.Context, ref siteapi.AttemptRef, missing *MissingFile) error {
	var site string
	err := s.cfg.State.View(func(v *state.View) error {
		a, err := v.Attempt(ref.Job, ref.Epoch)
		if err == nil {
			site = a.Site
		}
		return err
	})
	if err != nil {
		return err
	}
	return command.DoIfCurrent(ctx, s.cfg.Log, &command.FailAttempt{
		Job: ref.Job, Epoch: ref.Epoch, Site: site, Class: string(definition.ClassLost), Message: missing.Error(),
	})
}
