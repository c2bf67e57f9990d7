package definitions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
	"consort/shared/uws"
)

// ErrPackagesMissing is returned with ErrRefused if the author must upload packages first.
var ErrPackagesMissing = errors.New(`"consort definition publish FOLDER" uploads them`)

// checkLock refuses a definition whose jobs would get other packages than it lists.
func checkLock(b *definition.Bundle) error {
	if b.Definition.Packages == nil {
		return nil
	}
	_, err := wanted.Read(b, func(path string) ([]byte, error) {
		switch f := b.File(path); {
		case f == nil:
			return nil, fs.ErrNotExist
		case f.Size > config.MaxFile:
			return nil, fmt.Errorf("the file %s is larger than the limit of %s", path, config.Size(config.MaxFile))
		default:
			return f.Bytes()
		}
	})
	if err != nil {
		return fmt.Errorf(`%w: %.2000s; "consort definition publish FOLDER" creates the lock file`, ErrRefused, err)
	}
	return nil
}

// readLock adds its lock to the definition of a record.
func (s *Service) readLock(record *state.Definition, d *definition.Definition) error {
	if record.Lock == "" {
		return nil
	}
	text, err := s.Files(record)[packages.LockFile].Bytes()
	if err == nil {
		d.Lock, err = packages.ParseLock(text)
	}
	return err
}

// MissingPackages returns the packages that p must upload for a version of a code. It fails with command.ErrOverLimit
// if they do not fit the quota.
func (s *Service) MissingPackages(p auth.Principal, name string, all []packages.Package) ([]packages.Package, error) {
	if err := s.AllowUpload(p); err != nil && s.guard.AllowScripts(p) != nil {
		return nil, err
	}
	if !ids.ValidName(name) || s.AllowChange(p, name) != nil {
		name = ""
	}
	missing, uncounted, err := s.missingPackages(p.Owner(), name, all)
	if err != nil {
		return nil, err
	}
	return missing, s.checkLimit(p, func(*state.View, *state.Usage) (int64, error) { return uncounted, nil })
}

// missingPackages returns those that neither an owner nor a version of a code has. A file of another user is missing,
// because to know its hash must not be enough to read it. uncounted is by how much the owner's use would grow at least.
func (s *Service) missingPackages(
	owner, name string, all []packages.Package,
) (missing []packages.Package, uncounted int64, err error) {
	err = s.state.View(func(v *state.View) error {
		versions, err := v.DefinitionVersions(name)
		if err != nil {
			return err
		}
		versions = slices.CompactFunc(versions, func(a, b *state.Definition) bool {
			return a.Lock == b.Lock && a.LacksPackages() == b.LacksPackages()
		})
		for _, pkg := range all {
			isOwn, err := v.OwnsInput(owner, pkg.Size, pkg.SHA256)
			mayBeOnItsWay, sizeErr := v.OwnsInput(owner, pkg.Size, "")
			if err := errors.Join(err, sizeErr); err != nil {
				return err
			}
			if !mayBeOnItsWay {
				uncounted += pkg.Size
			}
			hasIt := func(d *state.Definition) bool { return v.HasPackage(d, pkg.SHA256) }
			if file, err := v.Content(pkg.SHA256); err != nil || file.Size != pkg.Size || file.AtSite ||
				!isOwn && !slices.ContainsFunc(versions, hasIt) {
				missing = append(missing, pkg)
			}
		}
		return nil
	})
	return missing, uncounted, err
}

// holdPackages makes the principal of c hold the packages of the version that c publishes. from may be nil.
func (s *Service) holdPackages(ctx context.Context, c *command.Command, b *definition.Bundle, from PackageFiles) error {
	d, body := b.Definition, c.GetPublishDefinition()
	if err := checkLock(b); err != nil || d.Lock == nil {
		return err
	}
	if err := s.log.WaitRead(ctx); err != nil { // another node may have taken the uploads
		return err
	}
	if old, err := s.Get(d.Name + "@" + d.Version); err == nil && !body.Draft && !d.IsPrivate() && old.Record.Name == d.Name &&
		(!old.Record.LacksPackages() || c.Principal == command.PrincipalLeader) {
		return nil // it is repeated, or refused
	}

	all, name := d.Lock.All(), d.Name
	if body.Claim || d.IsPrivate() {
		name = ""
	}
	missing, _, err := s.missingPackages(c.Principal, name, all)
	if err == nil && len(missing) > 0 {
		err = s.storePackages(ctx, d, missing, from)
	}
	if err != nil {
		return err
	}
	var files []*command.File
	for _, pkg := range all {
		files = append(files, &command.File{Sha256: pkg.SHA256, Size: pkg.Size})
	}
	body.Lock, body.Packages = d.Lock.SHA256, int32(len(all))
	return s.hold(ctx, c.Principal, &command.HoldPackages{Lock: d.Lock.SHA256, Files: files})
}

// hold proposes a command in as many parts as its files need.
func (s *Service) hold(ctx context.Context, owner string, all *command.HoldPackages) error {
	for from := 0; from == 0 || from < len(all.Files); from += state.PackagesAtOnce {
		files := all.Files[from:min(from+state.PackagesAtOnce, len(all.Files))]
		part := &command.HoldPackages{Lock: all.Lock, OfFolder: all.OfFolder, Files: files}
		if _, err := command.Do(ctx, s.log, command.New(owner, part)); err != nil {
			return err
		}
	}
	return nil
}

// PackageFiles has the paths of packages on this machine, by their SHA-256.
type PackageFiles map[string]string

func (s *Service) storePackages(
	ctx context.Context, d *definition.Definition, missing []packages.Package, from PackageFiles,
) error {
	lacking := fmt.Errorf("%w: the server is missing packages of %s %s: %s; %w",
		ErrRefused, d.Name, d.Version, packages.Count(missing), ErrPackagesMissing)
	for _, pkg := range missing {
		f, err := os.Open(from[pkg.SHA256])
		if err != nil {
			return lacking
		}
		stored, err := s.files.Put(ctx, f, pkg.Size)
		if f.Close(); err != nil {
			return fmt.Errorf("store %s: %w", pkg.File, err)
		}
		if stored.SHA256 != pkg.SHA256 {
			return lacking
		}
	}
	return nil
}

// OpenPackage opens a package of a version. It fails with command.ErrNotFound if the version does not have it.
func (s *Service) OpenPackage(d *state.Definition, sha256 string) (*content.Reader, error) {
	err := s.state.View(func(v *state.View) error {
		if !v.HasPackage(d, sha256) {
			return fmt.Errorf("%w: the definition has no file with this SHA-256", command.ErrNotFound)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return s.files.Open(sha256)
}

// DeletePackages frees the packages of name@version. It must be withdrawn, so it gets no new jobs meanwhile.
func (s *Service) DeletePackages(ctx context.Context, p auth.Principal, ref string) error {
	found, err := s.FindOwn(p, ref)
	if err != nil {
		return err
	}
	d := found.Record
	if !strings.Contains(ref, "@") || d.Lock == "" {
		return fmt.Errorf("%w: name a version that has packages, as in %s@1.0.0", command.ErrInvalid, d.Name)
	}
	unended := state.ListQuery{AllOwners: true, Definition: d.Name, Limit: 1, Filter: func(j *state.Job) (bool, error) {
		return j.DefinitionVersion == d.Version && d.IsWithdrawn(), nil
	}}
	for _, phase := range uws.Phases {
		if !phase.Final() {
			unended.Phases = append(unended.Phases, string(phase))
		}
	}
	err = s.state.View(func(v *state.View) error {
		for _, err := range v.List(unended) {
			return cmp.Or(err, fmt.Errorf("%w: unfinished jobs of %s still need its packages", command.ErrInvalid, d.Ref()))
		}
		return nil
	})
	if err == nil {
		err = s.change(ctx, p, &command.DeletePackages{Name: d.Name, Version: d.Version})
	}
	if err != nil {
		return err
	}
	return ReleasePackages(ctx, s.log, s.state.View, 0)
}

// ReleasePackages releases the packages whose versions are gone, and those of publications that failed before a time.
func ReleasePackages(
	ctx context.Context, log command.Log, view func(func(*state.View) error) error, beforeUs int64,
) error {
	if err := log.WaitRead(ctx); err != nil {
		return err
	}
	var due []*command.ReleasePackages
	err := view(func(v *state.View) (err error) {
		due, err = v.UnusedPackages(beforeUs)
		return err
	})
	for err == nil && len(due) > 0 {
		var result *command.Result
		if result, err = command.Do(ctx, log, command.New(command.PrincipalLeader, due[0])); result.GetDone() {
			due = due[1:]
		}
	}
	return err
}
