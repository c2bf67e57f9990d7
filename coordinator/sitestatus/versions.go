package sitestatus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/retry"
	"consort/shared/sweep"
	"consort/shared/userapi"
)

const (
	// maxEarlier is how many versions before a new one are compared with the policies.
	maxEarlier = 10
	// remindFor is for how long after its publication a site is reminded of a version. It may not want that version.
	remindFor = 14 * 24 * time.Hour
	// waitingGap is the time between two looks at the sites for which versions wait.
	waitingGap = time.Second

	kindSiteVersion = "site-version"
)

// changeBy compares a version with those before it. A site can have left out some, and still run the code.
func (s *Service) changeBy(d *definition.Definition, digest string) (all change, err error) {
	var earlier []*state.Definition
	err = s.cfg.State.View(func(v *state.View) (err error) {
		earlier, err = v.DefinitionVersions(d.Name)
		return err
	})
	earlier = slices.DeleteFunc(earlier, func(r *state.Definition) bool {
		return r.IsDraft() || r.IsWaiting() || sweep.CompareNames(r.Version, d.Version) >= 0
	})
	for _, r := range earlier[max(0, len(earlier)-maxEarlier):] {
		old, err := s.cfg.Definitions.OfJob(r.Name, r.Version)
		if err != nil {
			return all, err
		}
		losing := all.losing
		if all, err = s.compare(versionOf(old, r.Digest), versionOf(d, digest)); err != nil {
			return all, err
		}
		all.losing = slices.Compact(slices.Sorted(slices.Values(append(losing, all.losing...))))
	}
	all.losing = slices.DeleteFunc(all.losing, func(site string) bool { return slices.Contains(all.ready, site) })
	return all, err
}

// SitesBehind returns the sites that run an earlier version of a code, and not this one.
func (s *Service) SitesBehind(published *definitions.Published) ([]string, error) {
	if published.Record.IsDraft() {
		return nil, nil
	}
	c, err := s.changeBy(published.Definition, published.Record.Digest)
	return c.losing, err
}

// UploadWhenAllowed is definitions.Service.Upload for a version that waits if some site runs only earlier ones. After
// a restart, that can be any site that has not polled yet.
func (s *Service) UploadWhenAllowed(
	ctx context.Context, p auth.Principal, b *definition.Bundle,
) (*definitions.Published, error) {
	c, err := s.changeBy(b.Definition, b.Digest)
	if err != nil {
		return nil, err
	}
	if len(c.losing) > 0 || len(c.ready) == 0 {
		c.losing = append(c.losing, c.unknown...)
	}
	return s.cfg.Definitions.Upload(ctx, p, b, false, c.losing...)
}

// newVersions returns the versions that wait, and those that have lately replaced another one.
func (s *Service) newVersions() (found []*state.Definition, err error) {
	s.newest.Lock()
	defer s.newest.Unlock()
	changes := s.cfg.Definitions.Changes() + 1
	if s.newest.changes == changes {
		return s.newest.versions, nil
	}
	err = s.cfg.State.View(func(v *state.View) error {
		all, err := v.AllDefinitionVersions()
		settled := "" // the code whose current version was found
		for i, r := range slices.Backward(all) {
			if r.IsDraft() || r.Notice() != "" || r.Name == settled || i == 0 || all[i-1].Name != r.Name {
				continue
			}
			if found = append(found, r); !r.IsWaiting() {
				settled = r.Name
			}
		}
		return err
	})
	if err == nil {
		s.newest.changes, s.newest.versions = changes, found
	}
	return found, err
}

// newest keeps the result of newVersions until a definition changes.
type newest struct {
	sync.Mutex
	changes  uint64
	versions []*state.Definition
}

func (s *Service) changeByStored(r *state.Definition) (change, error) {
	published, err := s.cfg.Definitions.Get(r.Ref())
	if err != nil || published.Removed {
		return change{}, err
	}
	return s.changeBy(published.Definition, r.Digest)
}

// PublishAllowed publishes each version that waits, when one of its sites runs it, or when these sites have given up
// the code and another site runs it. Only the leader calls it.
func (s *Service) PublishAllowed(ctx context.Context) {
	stopped := map[*state.Definition]bool{} // by an operator; any change of definitions gives new records
	for retry.Sleep(ctx, waitingGap) == nil {
		versions, _ := s.newVersions() // Attention reports the errors
		for _, r := range versions {
			if !r.IsWaiting() || stopped[r] {
				continue
			}
			c, err := s.changeByStored(r)
			isAwaited := func(site string) bool { return slices.Contains(r.WaitsFor, site) }
			if err == nil && (slices.ContainsFunc(c.ready, isAwaited) ||
				len(c.ready) > 0 && !slices.ContainsFunc(append(c.losing, c.unknown...), isAwaited)) {
				stopped[r] = errors.Is(s.cfg.Definitions.EndWait(ctx, r), command.ErrStopped)
			}
		}
	}
}

// Attention returns a line for each site that runs a code, and not its new version.
func (s *Service) Attention(context.Context) (lines []userapi.Attention, _ error) {
	versions, err := s.newVersions()
	for i, r := range versions {
		if i > 0 && versions[i-1].Name == r.Name || !r.IsWaiting() && s.cfg.Now().Sub(state.Time(r.PublishedUs)) > remindFor {
			continue
		}
		c, err := s.changeByStored(r)
		if err != nil {
			return nil, err
		}
		effect := "Jobs of this version go to other sites, or wait if there is none."
		if r.IsWaiting() {
			effect = "The version is published as soon as a site allows it. Until then, users get the earlier version."
		}
		for _, site := range c.losing {
			if _, _, err := s.cfg.Definitions.ForSite(site, r.Ref()); err != nil {
				continue
			}
			lines = append(lines, userapi.Attention{
				Kind: kindSiteVersion, Urgency: userapi.Soon, Site: site, Code: r.Name, Link: "/help/sites/allow#a-new-version",
				Title:  fmt.Sprintf("%s %s waits for site %s, which runs an earlier version", r.Name, r.Version, site),
				Effect: effect,
				Action: fmt.Sprintf(`At the site, run "consort-agent allow %s", which shows the changes and asks `+
					"for confirmation. If the agent cannot read that version, upgrade the agent.", r.Ref()),
			})
		}
	}
	return lines, err
}
