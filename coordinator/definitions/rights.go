package definitions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/retry"
	"consort/shared/study"
)

func (s *Service) change(ctx context.Context, p auth.Principal, body proto.Message) error {
	_, err := command.Do(ctx, s.log, p.Command(body))
	return err
}

func (s *Service) mayRead(p auth.Principal, d *state.Definition) bool {
	return s.MayReadSource(p, d.Name, d.Version) &&
		(!d.IsWaiting() || s.guard.Allow(p, auth.ReadDrafts, auth.Definition(d.Name)) == nil)
}

// MayReadSource reports whether p may read the files of a version. If the command of a script has a key in a URL, only
// the owner may: the digest covers the command, so the key cannot be taken out.
func (s *Service) MayReadSource(p auth.Principal, name, version string) bool {
	if !s.guard.MayReadVersion(p, name, version) {
		return false
	}
	if !ids.IsScript(name) || s.guard.MayReadKeysOfScript(p, name) {
		return true
	}

	d, err := s.OfJob(name, version)
	return err == nil && !study.ScriptHasKeys(d)
}

// FindOwn is Find for a definition that p may change.
func (s *Service) FindOwn(p auth.Principal, ref string) (*Published, error) {
	found, err := s.Find(p, ref)
	if err != nil {
		return nil, auth.WithoutLapse(err)
	}
	return found, s.AllowChange(p, found.Record.Name)
}

// DeleteDraft deletes name@version, a draft that no job uses.
func (s *Service) DeleteDraft(ctx context.Context, p auth.Principal, ref string) error {
	found, err := s.FindOwn(p, ref)
	if err != nil {
		return err
	}
	d := found.Record
	if !strings.Contains(ref, "@") {
		return fmt.Errorf("%w: name the draft to delete, as in %s@draft", command.ErrInvalid, d.Name)
	}
	body := &command.DeleteDraft{Name: d.Name, Version: d.Version, ByOperator: s.guard.Stops(p)}
	for wait := 50 * time.Millisecond; ; wait *= 2 { // jobs that were just deleted are purged in the background
		err := s.change(ctx, p, body)
		switch {
		case err == nil && d.Lock != "":
			return ReleasePackages(ctx, s.log, s.state.View, 0)
		case !errors.Is(err, command.ErrChanged):
			return err
		case wait > maxPurgeWait || retry.Sleep(ctx, wait) != nil:
			return fmt.Errorf("%w: deleted jobs of %s are still being stopped or removed; try again later",
				command.ErrInvalid, d.Ref())
		}
	}
}

// maxPurgeWait is the longest pause of DeleteDraft.
const maxPurgeWait = 10 * time.Second

// Expires returns when a draft without jobs is deleted. For all other versions it is the zero time.
func (s *Service) Expires(d *state.Definition) (expires time.Time, err error) {
	err = s.state.View(func(v *state.View) error {
		us, err := v.DraftExpires(d)
		if us > 0 {
			expires = time.UnixMicro(us).UTC()
		}
		return err
	})
	return expires, err
}

// FreeAlias ends an alias, so that another definition can have that name.
func (s *Service) FreeAlias(ctx context.Context, p auth.Principal, alias string) error {
	if err := s.guard.Allow(p, auth.StopDefinition, auth.Cluster); err != nil {
		return err
	}
	return s.change(ctx, p, &command.FreeAlias{Alias: alias})
}

// Grant lets a site read and run the drafts of a definition, and its versions while it is restricted, or ends that.
func (s *Service) Grant(ctx context.Context, p auth.Principal, name, site string, granted bool) error {
	found, err := s.FindOwn(p, name)
	if err != nil {
		return err
	}
	d := found.Record
	if strings.Contains(name, "@") {
		return fmt.Errorf("%w: access applies to all versions of a code; write only %s", command.ErrInvalid, d.Name)
	}
	body := &command.GrantSites{Name: d.Name, ByOperator: s.guard.Stops(p)}
	if granted {
		body.Add = []string{site}
	} else {
		body.Remove = []string{site}
	}
	return s.change(ctx, p, body)
}

// GrantedSites returns the sites that have access to a definition.
func (s *Service) GrantedSites(name string) []string { return s.state.Accounts().GrantedSites(name) }

// ForSite is Get for a site, and also returns all versions that the site may read, the newest first. A name alone also
// means a version that waits for this site. If the site needs a grant, it fails with ErrNotFound, as if the version did
// not exist.
func (s *Service) ForSite(site, ref string) (found *state.Definition, all []*state.Definition, _ error) {
	published, err := s.Get(ref)
	if ids.IsScript(ref) {
		err = fmt.Errorf("%w: %q", ErrNotFound, ref)
	}
	if err != nil {
		return nil, nil, err
	}
	found = published.Record
	err = s.state.View(func(v *state.View) error {
		reads, err := s.guard.SiteReads(v, site)
		isHidden := func(d *state.Definition) bool { return reads != nil && !reads(d.Name, d.Version) }
		if err != nil || isHidden(found) {
			return cmp.Or(err, fmt.Errorf("%w: %q", ErrNotFound, ref))
		}
		all, err = v.DefinitionVersions(found.Name)
		all = slices.DeleteFunc(all, isHidden)
		return err
	})
	slices.Reverse(all)
	i := slices.IndexFunc(all, func(d *state.Definition) bool {
		return d.Version == found.Version || !d.IsWithdrawn() && slices.Contains(d.WaitsFor, site)
	})
	if i >= 0 && !strings.Contains(ref, "@") {
		found = all[i]
	}
	return found, all, err
}
