package definitions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/definition"
)

// AllowUpload returns an error unless p may publish some definition. Call it before the files are read.
func (s *Service) AllowUpload(p auth.Principal) error {
	switch err := s.guard.Allow(p, auth.UploadDefinition, auth.Cluster); {
	case err == nil:
		return nil
	case p.Unrestricted:
		return fmt.Errorf("%w: to publish without a login, start the server with: consort dev --publish", err)
	default:
		return fmt.Errorf("%w: publishing needs the role author, and a token with the scope all", err)
	}
}

// AllowChange returns an error unless p may publish and withdraw versions of a definition that exists.
func (s *Service) AllowChange(p auth.Principal, name string) error {
	if err := s.guard.Allow(p, auth.ManageDefinition, auth.Definition(name)); err != nil {
		return fmt.Errorf("%w: only the authors of %s may change it", err, name)
	}
	return nil
}

// Upload is Publish for an author, and returns the stored version. Whoever publishes a new name becomes its author.
// Repeating an upload changes nothing, except that a version which waits for sites is published without waitsFor.
func (s *Service) Upload(
	ctx context.Context, p auth.Principal, b *definition.Bundle, draft bool, waitsFor ...string,
) (*Published, error) {
	if err := s.CheckUpload(p, b, draft); err != nil {
		return nil, err
	}
	name := b.Definition.Name
	body := &command.PublishDefinition{
		Draft: draft, Claim: s.AllowChange(p, name) != nil, ByOperator: s.guard.Stops(p), WaitsFor: waitsFor,
	}
	if err := s.publish(ctx, p.Command(body), b, nil); err != nil {
		return nil, err
	}

	if err := s.log.WaitRead(ctx); err != nil {
		return nil, err
	}
	versions, err := s.Versions(p, name)
	if err != nil {
		return nil, err
	}
	for _, v := range versions {
		if v.Digest == b.Digest && v.IsDraft() == draft {
			return s.Get(v.Ref())
		}
	}
	return nil, fmt.Errorf("%w: %q", ErrNotFound, name)
}

// EndWait publishes a version that has waited for sites.
func (s *Service) EndWait(ctx context.Context, d *state.Definition) error {
	body := &command.PublishDefinition{Name: d.Name, Version: d.Version, Digest: d.Digest}
	_, err := command.Do(ctx, s.log, command.New(command.PrincipalLeader, body))
	return err
}

// CheckUpload returns why p cannot upload a definition, as far as this is known before its files are stored.
func (s *Service) CheckUpload(p auth.Principal, b *definition.Bundle, draft bool) error {
	if err := s.AllowUpload(p); err != nil {
		return err
	}
	d := b.Definition
	if err := d.Ignored.Err(); err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if err := checkLock(b); err != nil {
		return err
	}
	switch known, err := s.Get(d.Name); {
	case errors.Is(err, ErrNotFound):
		err := s.guard.Allow(p, auth.AddDefinition, auth.Cluster)
		if err != nil && s.AllowChange(p, d.Name) != nil { // the authors keep a name whose drafts are all deleted
			return fmt.Errorf("%w: %s is a new name, and publishing a new code needs the role author", err, d.Name)
		}
		return s.CheckFiles(p, d.Name, b.Files)
	case err != nil:
		return err
	case known.Record.Name != d.Name:
		return fmt.Errorf("%w: %s is an alias of another definition; choose another name, or ask an operator to "+
			"run: consort definition free-alias %[2]s", ErrRefused, d.Name)
	}
	if err := s.AllowChange(p, d.Name); err != nil {
		return fmt.Errorf("%w; for a code of your own, choose another name", err)
	}

	if old, err := s.Get(d.Name + "@" + d.Version); err == nil && !draft {
		if old.Record.Digest == b.Digest {
			return nil // repeated
		}
		return fmt.Errorf("%w: %s %s is already published, and these files have changed: %s; set a new version in %s",
			ErrRefused, d.Name, d.Version, strings.Join(changedFiles(old.Record, b), ", "), definition.MainFile)
	}
	versions, err := s.Versions(p, d.Name)
	if err != nil {
		return err
	}
	if problem := state.StopProblem(b.Digest, versions); problem != "" && !s.guard.Stops(p) {
		return fmt.Errorf("%w: %s", command.ErrStopped, problem)
	}
	return s.CheckFiles(p, d.Name, b.Files)
}

// changedFiles returns the paths of the files of b that old does not have with the same content.
func changedFiles(old *state.Definition, b *definition.Bundle) []string {
	var paths []string
	for _, f := range b.Files {
		isSame := func(o *command.BundleFile) bool { return o.Path == f.Path && o.Sha256 == f.SHA256 }
		if !slices.ContainsFunc(old.Files, isSame) {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// Versions returns the versions of a definition that p may see, newest first. Drafts come last.
func (s *Service) Versions(p auth.Principal, name string) (all []*state.Definition, err error) {
	err = s.state.View(func(v *state.View) error {
		all, err = v.DefinitionVersions(name)
		return err
	})
	slices.Reverse(all)
	return slices.DeleteFunc(all, func(d *state.Definition) bool {
		return !s.mayRead(p, d)
	}), err
}

// ListOwn returns the current version of every definition that p may change, also of withdrawn ones.
func (s *Service) ListOwn(p auth.Principal) ([]*Published, error) {
	return s.listRemaining(func(r *state.Definition) bool { return s.AllowChange(p, r.Name) == nil })
}

// ListAll is List with the withdrawn definitions.
func (s *Service) ListAll(p auth.Principal) ([]*Published, error) {
	return s.listRemaining(func(r *state.Definition) bool { return s.mayRead(p, r) })
}

// statuses are what authors can choose. A draft that gets the status published is a draft again.
var statuses = map[string]command.SetDefinitionStatus_Status{
	"published":  command.SetDefinitionStatus_ACTIVE,
	"deprecated": command.SetDefinitionStatus_DEPRECATED,
	"withdrawn":  command.SetDefinitionStatus_WITHDRAWN,
}

// SetStatus deprecates or withdraws name@version, or undoes that. A name alone means all versions that have a better
// status, so that no withdrawn version returns by accident. An operator's stop is for the files, so it includes the
// draft from which a version was published.
func (s *Service) SetStatus(ctx context.Context, p auth.Principal, ref, word, reason string) error {
	found, err := s.FindOwn(p, ref)
	if err != nil {
		return err
	}
	status, known := statuses[word]
	isUndo, isAll := status == command.SetDefinitionStatus_ACTIVE, !strings.Contains(ref, "@")
	switch {
	case !known:
		return fmt.Errorf("%w: unknown status %.40q; supported: published, deprecated, withdrawn", command.ErrInvalid, word)
	case isUndo && isAll:
		return fmt.Errorf("%w: name the version to restore, as in %s", command.ErrInvalid, found.Record.Ref())
	case isUndo:
		reason = ""
	case strings.TrimSpace(reason) == "":
		err := fmt.Errorf("%w: give a reason, which the users of the code will read", command.ErrInvalid)
		return &command.FieldError{Field: "reason", Err: err}
	}

	versions, byOperator := []*state.Definition{found.Record}, s.guard.Stops(p)
	if isAll {
		if versions, err = s.Versions(p, found.Record.Name); err != nil {
			return err
		}
		versions = slices.DeleteFunc(versions, func(d *state.Definition) bool {
			becomesStop := byOperator && status == command.SetDefinitionStatus_WITHDRAWN && !d.WithdrawnByOperator
			return d.Status >= status && !becomesStop
		})
	} else if byOperator && (status == command.SetDefinitionStatus_WITHDRAWN || found.Record.WithdrawnByOperator) {
		if versions, err = s.Versions(p, found.Record.Name); err != nil {
			return err
		}
		versions = slices.DeleteFunc(versions, func(d *state.Definition) bool { return d.Digest != found.Record.Digest })
	}
	for _, d := range slices.Backward(versions) { // oldest first, so that the name never means an old version meanwhile
		body := &command.SetDefinitionStatus{
			Name: d.Name, Version: d.Version, Status: status, Reason: reason, ByOperator: byOperator,
		}
		if _, err := command.Do(ctx, s.log, p.Command(body)); err != nil {
			return err
		}
	}
	return nil
}

// OpenFile opens a file of a version. It fails with command.ErrNotFound if the version does not have it.
func (s *Service) OpenFile(d *state.Definition, sha256 string) (*content.Reader, error) {
	if !slices.ContainsFunc(d.Files, func(f *command.BundleFile) bool { return f.Sha256 == sha256 }) {
		return nil, fmt.Errorf("%w: the definition has no file with this SHA-256", command.ErrNotFound)
	}
	return s.files.Open(sha256)
}
