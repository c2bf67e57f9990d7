package sites

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// AddPersonal is Add for the site of p with the name that ids.PersonalSite has made.
func (s *Service) AddPersonal(ctx context.Context, p auth.Principal, name, title string) (string, time.Time, error) {
	if p.Anonymous {
		return "", time.Time{}, fmt.Errorf("%w: you must log in to use a personal site", auth.ErrUnauthenticated)
	}
	if !ids.ValidSite(name) {
		return "", time.Time{}, fmt.Errorf("%w: the site's name must have at most %d lower-case letters, digits "+
			"and single hyphens, and begin with a letter", ErrInvalid, ids.MaxPersonalName)
	}
	if err := cmp.Or(s.cfg.Guard.AllowScripts(p), s.cfg.Guard.Allow(p, auth.ManageSite, auth.Site(name))); err != nil {
		return "", time.Time{}, err
	}
	return s.invite(ctx, p, name, title, p.Owner())
}

// isRefused reports whether the key of a site opens nothing at the moment.
func (s *Service) isRefused(site *state.Site) bool {
	return site.RevokedUs > 0 || site.Owner != "" && s.cfg.Guard.IsDisabled(site.Owner)
}

// PersonalLimit returns how many sites each user may have.
func (s *Service) PersonalLimit(ctx context.Context, p auth.Principal) (limit int32, err error) {
	if err := s.cfg.Guard.Allow(p, auth.ReadSites, auth.Cluster); err != nil {
		return 0, err
	}
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return 0, err
	}
	err = s.cfg.State.View(func(v *state.View) error {
		limit = v.PersonalSites()
		return nil
	})
	return limit, err
}

// LimitPersonal sets that number.
func (s *Service) LimitPersonal(ctx context.Context, p auth.Principal, limit int32) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageCluster, auth.Cluster); err != nil {
		return err
	}
	return s.propose(ctx, p, &command.LimitPersonalSites{Limit: limit})
}

// TrimPersonal removes from the poll of a personal site what would concern others. The first part of its name becomes
// a tag, which OwnTags then checks.
func TrimPersonal(site string, r *siteapi.PollRequest) error {
	const maxRules, maxPatterns = 200, 50 // the queue of all users distinguishes jobs by them
	if len(r.Accepts) > maxRules || len(r.URLs)+len(r.Data)+len(r.Restricted) > maxPatterns {
		return fmt.Errorf("%w: the policy of a personal site can have at most %d rules and %d URL patterns",
			ErrInvalid, maxRules, maxPatterns)
	}
	r.Tags = append([]string{ids.ShortSite(site)}, r.Tags...)
	r.Unprotected, r.Tests = "", "" // only its owner's jobs can read its key
	return nil
}

// Ask passes a question of p to its site, and waits for the answer.
func (s *Service) Ask(ctx context.Context, p auth.Principal, site string, q siteapi.FileQuestion) (siteapi.FileAnswer, error) {
	if !ids.IsSiteOf(site, p.Owner()) || IsRevoked(s.cfg.State, site) {
		return siteapi.FileAnswer{}, fmt.Errorf("%w: you have no personal site %.64q", ErrNotFound, site)
	}
	if outdated := s.cfg.Presence.Status(site).Outdated; outdated != "" { // it could misread the question
		return siteapi.FileAnswer{}, fmt.Errorf("%w: %s", command.ErrClosed, outdated)
	}
	return s.cfg.Questions.ask(ctx, atSite[siteapi.FileQuestion]{site, q})
}

// Answer takes the answer of a site.
func (s *Service) Answer(ctx context.Context, site string, a siteapi.FileAnswer) error {
	return s.cfg.Questions.Answer(ctx, site, a)
}
