package attempts

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/sftpserver"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

// MissingFile is an error about a file that a job needs and that is missing or damaged. Its text is for the job's user.
type MissingFile struct {
	Name string
	// Shared means that the file belongs to the definition: all of its jobs wait until the operator has restored it.
	// Without it, the job's user must act.
	Shared bool
	Why    string // follows the name, for a file that the coordinators never had
	Err    error
}

func (e *MissingFile) Error() string {
	if e.Why != "" {
		return e.Name + " " + e.Why
	}
	if e.Shared {
		return e.Name + " is missing or damaged on the coordinator; the job starts when the operator has restored it"
	}
	return e.Name + " is missing or damaged on the coordinator; provide it again in a new job, or run this job " +
		"again when the operator has restored it"
}

func (e *MissingFile) Unwrap() error { return e.Err }

func inputName(name, file string) string {
	if file == "" {
		return "input " + name
	}
	return fmt.Sprintf("input %s (%.100s)", name, file)
}

func definitionFile(d *state.Definition, f *command.BundleFile) *MissingFile {
	return &MissingFile{Name: fmt.Sprintf("file %s of %s %s", f.Path, ids.ShortName(d.Name), d.Version), Shared: true}
}

// returnForMissingFile takes back an attempt that needs a missing file: the site cannot help it, and the job must not
// fail for it. It returns the error for the site.
func (s *Service) returnForMissingFile(ctx context.Context, a Attempt, missing *MissingFile) error {
	_, err := s.propose(ctx, a, returnLease(a, missing.Error(), !missing.Shared))
	s.cfg.Logger.Error(
		"a file that a job needs cannot be read", "job", a.Job, "file", missing.Name, "error",
		errors.Join(missing.Err, err),
	)
	return command.ErrStale
}

// CheckDefinition fails with a MissingFile if no job of a definition can start, because one of its files is missing.
func (s *Service) CheckDefinition(d *state.Definition) error {
	files := slices.Clone(d.Files)
	for _, p := range s.packagesOf(d) {
		files = append(files, &command.BundleFile{Path: p.File, Sha256: p.SHA256})
	}
	for _, f := range files {
		if err := s.checkFile(definitionFile(d, f), f.Sha256); err != nil {
			return err
		}
	}
	return nil
}

// checkInputs fails with a MissingFile if a site could not fetch an input that its lease names.
func (s *Service) checkInputs(l *siteapi.Lease) error {
	atSite, err := s.checkStays(siteapi.AttemptRef{Job: l.Job, Epoch: l.Epoch})
	if err != nil {
		return err
	}
	for _, in := range l.Inputs {
		if in.SHA256 == "" || atSite[in.SHA256] { // without a hash, the site fetches it from a URL
			continue
		}
		if err := s.checkFile(&MissingFile{Name: inputName(in.Name, in.FileName)}, in.SHA256); err != nil {
			return err
		}
	}
	return nil
}

// checkFile returns missing if the store does not have the file.
func (s *Service) checkFile(missing *MissingFile, sha256 string) error {
	_, err := s.cfg.Files.Stat(sha256)
	if errors.Is(err, content.ErrAway) { // the site waits for it
		return nil
	}
	if content.IsUnreadable(err) {
		missing.Err = err
		return missing
	}
	return err
}

// Secrets returns the values of the secret parameters to the site that runs the attempt.
func (s *Service) Secrets(ctx context.Context, a Attempt) (siteapi.Secrets, error) {
	answer := siteapi.Secrets{Parameters: []siteapi.Parameter{}}
	_, attempt, err := s.openAttempt(ctx, a)
	if err != nil {
		return answer, err
	}
	var spec *state.Spec
	err = s.viewLocal(func(v *state.View) error {
		j, err := v.Job(a.Job)
		if err != nil {
			return err
		}
		if uws.Phase(j.Phase).Final() { // the values were deleted
			return command.ErrStale
		}
		spec, err = v.Spec(a.Job)
		return err
	})
	if err != nil {
		return answer, err
	}
	for _, p := range spec.Parameters {
		if !p.Secret {
			continue
		}
		values, err := s.cfg.Specs.SecretValues(p)
		if content.IsUnreadable(err) && attempt.RunningUs > 0 { // the site only searches the results, which must not be lost
			return answer, fmt.Errorf("%w: the value of %s is missing or damaged", command.ErrInvalid, p.Name)
		}
		if content.IsUnreadable(err) {
			return answer, s.returnForMissingFile(ctx, a, &MissingFile{Name: "the value of " + p.Name, Err: err})
		}
		if err != nil {
			return answer, fmt.Errorf("read secret parameter %s of job %s: %w", p.Name, a.Job, err)
		}
		answer.Parameters = append(answer.Parameters, siteapi.Parameter{Name: p.Name, Values: values, Secret: true})
	}
	return answer, nil
}

// makeSafe returns when sealed files would survive the loss of this node.
func (s *Service) makeSafe(ctx context.Context, sealed []sftpserver.ManifestFile) error {
	files := make([]content.File, len(sealed))
	for i, f := range sealed {
		files[i] = content.File{SHA256: f.SHA256, Size: f.Size}
	}
	return s.cfg.Files.MakeSafe(ctx, files)
}

// AwaitedFile returns a sentence for the user if a job's site waits for a file that cannot be read at the moment.
func (s *Service) AwaitedFile(j *state.Job) string {
	var spec *state.Spec
	err := s.cfg.State.View(func(v *state.View) error {
		a, err := v.Attempt(j.Id, j.Epoch)
		if err == nil && (a.State == state.AttemptLeased || a.State == state.AttemptStaging) {
			spec, err = v.Spec(j.Id)
		}
		return err
	})
	if err != nil {
		return ""
	}
	for _, in := range spec.GetInputs() {
		switch err := s.checkNotAway(in.Sha256); {
		case err != nil && in.Source == command.Input_PARAMETERS:
			return "waiting for its large parameters: " + err.Error()
		case err != nil:
			return fmt.Sprintf("waiting for input %s: %v", in.Name, err)
		}
	}
	for _, p := range spec.GetParameters() {
		if err := s.checkNotAway(p.Sha256); err != nil {
			return fmt.Sprintf("waiting for the value of %s: %v", p.Name, err)
		}
	}
	return ""
}

func (s *Service) checkNotAway(sha256 string) error {
	if sha256 == "" { // no stored file
		return nil
	}
	if _, err := s.cfg.Files.Stat(sha256); errors.Is(err, content.ErrAway) {
		return err
	}
	return nil
}
