// Package sitestatus finds out for a user which sites take jobs, and which code works where. The JSON API and the page
// /sites show the same answer. It leaves out the sites and codes that the user may not use, and the jobs of others.
package sitestatus

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/coordinator/shape"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// maxText is the greatest length in bytes of a text that comes from a site.
const maxText = 500

// Config is the configuration of a Service.
type Config struct {
	State       sites.State
	Sites       *sites.Service
	Definitions *definitions.Service
	Guard       *auth.Guard
	Now         func() time.Time
	// WhyUntested returns why a site refuses the tests of a code, or "".
	WhyUntested func(*shape.Site, *definitions.Published) string
}

// Service is safe for concurrent use.
type Service struct {
	cfg    Config
	newest newest
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// Query selects a page of sites.
type Query struct {
	Search string // a part of the name, the title or a tag, in upper or lower case
	Cursor string // the page begins with the first site whose name is not before this one
	Limit  int
}

// List returns a page of sites, by name. Only the sites of the page are read in detail.
func (s *Service) List(ctx context.Context, p auth.Principal, q Query) (*userapi.SiteStatusList, error) {
	all, err := s.cfg.Sites.List(ctx, p)
	if err != nil {
		return nil, err
	}
	list := &userapi.SiteStatusList{Sites: []userapi.SiteStatus{}}
	search := strings.ToLower(strings.TrimSpace(q.Search))
	var chosen []*state.Site
	for _, site := range all {
		if site.EnrolledUs == 0 || site.RevokedUs > 0 || !s.cfg.Sites.Shows(p, site) {
			continue
		}
		list.Total++
		if s.State(site) == userapi.SiteOnline {
			list.TakingJobs++
		}
		switch {
		case list.Next != "" || site.Name < q.Cursor || !s.matches(site, search):
		case len(chosen) == q.Limit:
			list.Next = site.Name
		default:
			chosen = append(chosen, site)
		}
	}

	codes, err := s.cfg.Definitions.List(p)
	if err != nil {
		return nil, err
	}
	return list, s.cfg.State.View(func(v *state.View) error {
		for _, site := range chosen {
			status, err := s.status(v, p, site, codes)
			if err != nil {
				return err
			}
			list.Sites = append(list.Sites, status)
		}
		return nil
	})
}

// Get returns one site, or sites.ErrNotFound if List does not have it.
func (s *Service) Get(ctx context.Context, p auth.Principal, name string) (*userapi.SiteStatus, error) {
	list, err := s.List(ctx, p, Query{Cursor: name, Limit: 1})
	if err != nil {
		return nil, err
	}
	if len(list.Sites) == 0 || list.Sites[0].Name != name {
		return nil, fmt.Errorf("%w: %.64q", sites.ErrNotFound, name)
	}
	return &list.Sites[0], nil
}

func (s *Service) matches(site *state.Site, search string) bool {
	has := func(text string) bool { return strings.Contains(strings.ToLower(text), search) }
	if has(site.Name) || has(site.Title) {
		return true
	}
	poll := s.cfg.Sites.LastPoll(site.Name)
	return poll != nil && slices.ContainsFunc(poll.Tags, has)
}

// State returns the state of a site now; see sites.Presence.State.
func (s *Service) State(site *state.Site) string { return s.cfg.Sites.State(site, s.cfg.Now()) }

// Downtimes returns the downtimes of a site that have not ended.
func (s *Service) Downtimes(site *state.Site) (all []userapi.Downtime) {
	for _, d := range site.DowntimesFrom(s.cfg.Now().UnixMicro()) {
		all = append(all, userapi.Downtime{Start: state.Time(d.StartUs), End: state.Time(d.EndUs), Reason: d.Reason})
	}
	return all
}

func roomOf(c siteapi.Capacity) userapi.Room {
	return userapi.Room{Slots: c.Slots, Cores: c.Cores, GPUs: c.GPUs, MemoryBytes: c.MemoryBytes}
}

func (s *Service) status(
	v *state.View, p auth.Principal, site *state.Site, codes []*definitions.Published,
) (status userapi.SiteStatus, err error) {
	now, poll := s.cfg.Sites.Status(site.Name), cmp.Or(s.cfg.Sites.LastPoll(site.Name), new(siteapi.PollRequest))
	status = userapi.SiteStatus{
		Name: site.Name, Title: site.Title, State: s.State(site), Drained: site.ClosedUs > 0,
		Reason: site.ClosedText(), LastSeen: now.LastSeen.UTC(), Batch: usertext.Clip(now.Batch, maxText),
		Total: roomOf(now.Total), Downtimes: s.Downtimes(site), RunsTests: poll.Tests != "", Queues: now.Queues(),
	}
	switch status.State {
	case userapi.SitePaused:
		status.Reason = cmp.Or(status.Reason, s.problem(p, poll))
	case userapi.SiteOnline:
		status.Free = roomOf(now.Free)
	}
	if s.cfg.Sites.SeesWeaknesses(p, site.Name) {
		if status.Activity, err = s.activity(v, site.Name, poll); err != nil {
			return status, err
		}
		status.Activity.SuspectedNodes = now.SuspectedNodes()
	}
	status.Codes, err = s.codesAt(v, p, &shape.Site{Name: site.Name, Poll: poll}, codes)
	return status, err
}

// problem returns why a site takes no jobs. That can be the problem of a rule, which names its code.
func (s *Service) problem(p auth.Principal, poll *siteapi.PollRequest) string {
	for _, rule := range poll.Accepts {
		if rule.Problem == poll.Problem && rule.Problem != "" &&
			s.cfg.Guard.Allow(p, auth.ReadDefinition, auth.Definition(rule.Definition)) != nil {
			return "all rules of its policy are stopped at the moment"
		}
	}
	return usertext.Clip(poll.Problem, maxText)
}

func (s *Service) activity(v *state.View, site string, poll *siteapi.PollRequest) (*userapi.SiteActivity, error) {
	day, err := v.SiteDay(site, s.cfg.Now().UnixMicro())
	if err != nil {
		return nil, err
	}
	a := &userapi.SiteActivity{
		Ended: day.Ended, Failed: day.Failed, Version: usertext.Clip(poll.Version, maxText),
		DiskBytes: poll.Capabilities.ScratchBytes,
	}
	if wait, known := day.UsualWait(); known {
		a.WaitSeconds = new(wait.Seconds())
	}
	for _, attempt := range s.cfg.State.OpenAttempts(site) {
		if attempt.Waiting {
			a.Waiting++
		} else {
			a.Running++
		}
	}
	return a, nil
}

// codesAt returns those of some codes that a site tests, or whose current version it allows. It leaves out the codes
// that the site runs only for other users, unless p may read their test jobs.
func (s *Service) codesAt(
	v *state.View, p auth.Principal, site *shape.Site, codes []*definitions.Published,
) (found []userapi.SiteCode, err error) {
	records, err := v.SiteTests(site.Name)
	if err != nil {
		return nil, err
	}
	if site.MayRead, err = s.cfg.Guard.SiteReads(v, site.Name); err != nil {
		return nil, err
	}
	owner := p.Owner()
	if s.cfg.Sites.SeesWeaknesses(p, site.Name) {
		owner = siteapi.TestOwner // whom every rule allows
	}

	found = []userapi.SiteCode{}
	for _, published := range codes {
		d, r := published.Record, (*state.SiteTest)(nil)
		if i, ok := slices.BinarySearchFunc(records, d.Name, byDefinition); ok {
			r = records[i]
		}
		if r == nil && !site.Allows(shape.CodeOf(d), owner) {
			continue
		}
		last := r.GetLast()
		code := userapi.SiteCode{
			Name: d.Name, Version: cmp.Or(last.GetVersion(), r.GetRunning().GetVersion(), d.Version),
			HasTests: r != nil || len(published.Definition.Tests) > 0, Outcome: last.GetOutcome(),
			Message: last.GetMessage(), Tested: state.Time(last.GetEndedUs()),
			Running: state.Time(r.GetRunning().GetStartedUs()),
		}
		if last == nil && code.Running.IsZero() && site.Poll.Tests != "" {
			code.Message = usertext.Clip(s.cfg.WhyUntested(site, published), maxText)
		}
		test := &state.Job{Owner: siteapi.TestOwner, Definition: d.Name, Site: site.Name}
		if last != nil && s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(test)) == nil {
			code.Job = last.Job
		} else if site.Excludes(d.Name, owner) {
			continue
		}
		found = append(found, code)
	}
	return found, nil
}

func byDefinition(r *state.SiteTest, name string) int { return strings.Compare(r.Definition, name) }
