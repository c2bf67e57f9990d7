package provenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/prov"
)

// MaxReason is the largest length of the reason of a retraction, in bytes.
const MaxReason = 1 << 10

// Retract marks a file as one that should not be used, or withdraws such a retraction. The owner of the job that made
// or uploaded the file may do this, and operators. If the file is already retracted, nothing changes, and message says
// when, by whom and why it was. The error is ErrNotRetracted if there is no retraction to withdraw.
func (s *Service) Retract(
	ctx context.Context, p auth.Principal, entity, reason string, withdraw bool,
) (message string, err error) {
	if len(reason) > MaxReason || !utf8.ValidString(reason) || reason == "" && !withdraw {
		return "", &InvalidError{
			Parameter: "reason", Value: reason, Problem: fmt.Sprintf("must be a string of 1 to %d bytes", MaxReason),
		}
	}

	var body *command.Retract
	err = s.view(ctx, func(v *state.View) error {
		t, err := s.findFileTarget(v, p, entity)
		if err != nil {
			return err
		}
		f, err := s.findFile(v, p, t.name)
		if err != nil {
			return err
		}
		body = &command.Retract{Entity: t.name, Sha256: f.info.SHA256, Reason: reason, Withdraw: withdraw}
		_, err = s.findIndexedFile(v, p, t.name)
		body.OfProject = errors.Is(err, ErrNotFound)
		return s.checkMayRetract(v, p, f)
	})
	if err != nil {
		return "", err
	}

	result, err := s.cfg.Log.Propose(ctx, p.Command(body))
	if err != nil {
		return "", err
	}

	switch result.Code {
	case command.Result_OK:
		return result.Message, nil
	case command.Result_NOT_FOUND:
		return "", fmt.Errorf("%w: %s", ErrNotRetracted, result.Message)
	}
	return "", &InvalidError{Parameter: "entity", Value: entity, Problem: result.Message}
}

// checkMayRetract returns an error unless p may change the job that made or uploaded a file. Only operators may retract
// other files.
func (s *Service) checkMayRetract(v *state.View, p auth.Principal, f *readableFile) error {
	if s.cfg.Guard.Allow(p, auth.RetractAny, auth.Cluster) == nil {
		return nil
	}
	if owner, _, isOfProject := prov.ParseProjectFileID(f.local); isOfProject {
		return s.cfg.Guard.Allow(p, auth.ChangeJob, auth.Job(&state.Job{Owner: owner}))
	}
	if maker, _, made := makerOf(f.local); made {
		job, err := v.JobOrDeleted(maker)
		if err != nil {
			return err
		}
		if !job.Deleted {
			return s.cfg.Guard.Allow(p, auth.ChangeJob, auth.Job(job))
		}
		if ids.IsScriptOf(job.Definition, p.Owner()) { // a deleted job has no owner, but the name of a script has
			return s.cfg.Guard.Allow(p, auth.ChangeJob, auth.Job(&state.Job{Owner: p.Owner()}))
		}
	} else if uploaded, err := s.hasUploaded(v, p, f.local); uploaded || err != nil {
		return err
	}
	return fmt.Errorf("%w: you can retract only files that your own jobs produced or uploaded; only operators can "+
		"retract other files", auth.ErrForbidden)
}

// hasUploaded reports whether a file was uploaded for a job that p may change. Jobs that took it from another job do not
// count: everybody who can read a job can do this.
func (s *Service) hasUploaded(v *state.View, p auth.Principal, local string) (bool, error) {
	var cursor []byte
	for read := 0; read < maxRightsChecks; read += readAtOnce {
		uses, next, err := v.UsesOf(local, cursor, readAtOnce)
		if err != nil {
			return false, err
		}
		for _, u := range uses {
			job, err := v.JobOrDeleted(u.Job)
			if err != nil {
				return false, err
			}
			if job.Deleted || s.cfg.Guard.Allow(p, auth.ChangeJob, auth.Job(job)) != nil {
				continue
			}
			if uploaded, err := wasUploadedFor(v, u.Job, local); err != nil || uploaded {
				return uploaded, err
			}
		}
		if cursor = next; next == nil {
			break
		}
	}
	return false, nil
}

// wasUploadedFor reports whether a file was sent for a job, and not taken from another one.
func wasUploadedFor(v *state.View, job, local string) (bool, error) {
	spec, err := v.Spec(job)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(spec.Inputs, func(in *command.Input) bool {
		return in.Source == command.Input_UPLOAD && in.InputOf == "" && prov.UploadID(in.Upload).Local == local
	}), nil
}

// Retractions lists the current retractions of files that p may read.
func (s *Service) Retractions(
	ctx context.Context, p auth.Principal, cursor string, limit int,
) (*Page[Retraction], error) {
	queryKey := newQueryKey("retractions")
	position, err := s.openCursor(queryKey, cursor)
	if err != nil {
		return nil, err
	}

	page := new(Page[Retraction])
	err = s.view(ctx, func(v *state.View) error {
		for read := 0; read < maxRightsChecks; {
			found, next, err := v.Retractions(position, pageSize(limit)-len(page.Items))
			if err != nil {
				return err
			}
			read += len(found) + 1
			for _, r := range found {
				f, err := s.findFile(v, p, r.Entity)
				if err == nil {
					err = s.checkFound(v, p, f)
				}
				if errors.Is(err, ErrNotFound) || err == nil && r.WithdrawnUs != 0 {
					continue
				}
				if err != nil {
					return err
				}
				page.Items = append(page.Items, newRetraction(r))
			}
			if position = next; next == nil || len(page.Items) == pageSize(limit) {
				break
			}
		}
		page.Next = s.sealCursor(queryKey, position)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return page, nil
}

func newRetraction(r *state.Retraction) Retraction {
	return Retraction{
		Entity: node{fileNode, r.Entity}.qname().String(), Time: state.Time(r.TimeUs), By: r.By, Reason: r.Reason,
		SHA256: r.Sha256,
	}
}

// currentRetraction returns the retraction of a file, or nil if there is none or it was withdrawn.
func currentRetraction(v *state.View, local string) (*Retraction, error) {
	r, err := v.Retraction(local)
	if errors.Is(err, state.ErrNotFound) || err == nil && r.WithdrawnUs != 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	found := newRetraction(r)
	return &found, nil
}

// addRetractions adds the retractions of inputs, results and members of collections to the facts about a job. In its
// document, prov.FromJob makes an invalidation from each that is not withdrawn.
func addRetractions(facts *prov.Job, v *state.View) (err error) {
	retractions, _, err := v.Retractions(nil, 1)
	if err != nil || len(retractions) == 0 {
		return err // without any retraction, there is no need to check each file
	}

	for i := range facts.Results {
		result := &facts.Results[i]
		if result.Retracted, result.Withdrawn, err = retractionsOf(v, prov.ResultID(facts.ID, result.ID)); err != nil {
			return err
		}
		for n := range result.Members {
			member := &result.Members[n]
			if member.Retracted, member.Withdrawn, err = retractionsOf(v, prov.MemberID(facts.ID, result.ID, member.Path)); err != nil {
				return err
			}
		}
	}
	for _, in := range facts.AllInputs() {
		if in.Retracted, in.Withdrawn, err = retractionsOf(v, prov.InputID(in)); err != nil {
			return err
		}
	}
	return nil
}

// retractionsOf returns the current retraction of an entity, or nil, and those that were withdrawn.
func retractionsOf(
	v *state.View, entity prov.QName,
) (current *prov.Retraction, withdrawn []prov.Retraction, err error) {
	newest, err := v.Retraction(entity.Local)
	if errors.Is(err, state.ErrNotFound) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	for _, r := range append(newest.Former, newest) {
		retraction := prov.Retraction{Time: state.Time(r.TimeUs), By: r.By, Reason: r.Reason}
		if r.WithdrawnUs == 0 {
			return &retraction, withdrawn, nil
		}
		retraction.Withdrawn, retraction.WithdrawnBy = state.Time(r.WithdrawnUs), r.WithdrawnBy
		withdrawn = append(withdrawn, retraction)
	}
	return nil, withdrawn, nil
}
