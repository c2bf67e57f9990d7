package sites

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
)

// PlanDowntime adds a downtime to a site, or changes its downtime with the same start. A zero start is now.
func (s *Service) PlanDowntime(
	ctx context.Context, p auth.Principal, site string, start, end time.Time, reason string,
) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageSite, auth.Site(site)); err != nil {
		return err
	}
	if start.IsZero() {
		start = s.cfg.WallClock().Truncate(time.Minute)
	}
	return s.propose(ctx, p, &command.PlanDowntime{Site: site, Downtime: &command.Downtime{
		StartUs: start.Unix() * 1e6, EndUs: end.Unix() * 1e6, Reason: oneLine(reason),
	}})
}

// CancelDowntime removes the downtime of a site that has a start. The start may be zero if the site has only one.
func (s *Service) CancelDowntime(ctx context.Context, p auth.Principal, site string, start time.Time) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageSite, auth.Site(site)); err != nil {
		return err
	}
	all, err := s.List(ctx, p)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(r *state.Site) bool { return r.Name == site })
	if i < 0 {
		return fmt.Errorf("%w: %.64q", ErrNotFound, site)
	}
	planned := all[i].DowntimesFrom(s.cfg.WallClock().UnixMicro())
	if start.IsZero() && len(planned) > 1 {
		return fmt.Errorf("%w: %s has %d planned downtimes; give the start time of the one that you mean", command.ErrInvalid, site, len(planned))
	}
	for _, d := range planned {
		if start.IsZero() || d.StartUs/1e6 == start.Unix() {
			return s.propose(ctx, p, &command.CancelDowntime{Site: site, StartUs: d.StartUs})
		}
	}
	return fmt.Errorf("%w: %s has no such planned downtime", command.ErrNotFound, site)
}

// RequestTests makes a site run its tests again.
func (s *Service) RequestTests(ctx context.Context, p auth.Principal, site string) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageSite, auth.Site(site)); err != nil {
		return err
	}
	if poll := s.LastPoll(site); poll != nil && poll.Tests == "" {
		return fmt.Errorf(`%w: the site %s runs no tests; that needs "tests = true" in its policy.toml`, command.ErrInvalid, site)
	}
	return s.propose(ctx, p, &command.RequestTests{Site: site})
}

// Announce sets the text that all pages show until a time, which may be zero. An empty text removes it.
func (s *Service) Announce(ctx context.Context, p auth.Principal, text string, until time.Time) error {
	if err := s.cfg.Guard.Allow(p, auth.ManageCluster, auth.Cluster); err != nil {
		return err
	}
	a := &command.Announcement{Text: oneLine(text)}
	if a.Text != "" && !until.IsZero() {
		a.UntilUs = until.UnixMicro()
	}
	return s.propose(ctx, p, a)
}

// Announcement returns the current text of the operators for all users. It is nil if there is none, or if the state
// cannot be read: the page that reports such an error has no announcement.
func (s *Service) Announcement() (a *command.Announcement) {
	err := s.cfg.State.View(func(v *state.View) (err error) {
		a, err = v.Announcement()
		return err
	})
	if err != nil || a.UntilUs != 0 && a.UntilUs <= s.cfg.WallClock().UnixMicro() {
		return nil
	}
	return a
}

func oneLine(text string) string {
	return strings.Join(strings.Fields(strings.ToValidUTF8(text, "\uFFFD")), " ")
}

func (s *Service) propose(ctx context.Context, p auth.Principal, body proto.Message) error {
	_, err := command.Do(ctx, s.cfg.Log, p.Command(body))
	return err
}
