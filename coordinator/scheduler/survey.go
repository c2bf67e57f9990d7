package scheduler

import (
	"slices"
	"strings"
	"sync"
	"time"

	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/ids"
)

const (
	// surveyLife is how long a survey is used while nothing changes. Sites go offline, and downtimes begin, by time alone.
	surveyLife = time.Second
	// surveyLag is how long a survey is used after a change, for each full hundred of sites. With many sites, some site
	// has always just polled.
	surveyLag = 250 * time.Millisecond
	// maxRemembered limits the answers in one survey.
	maxRemembered = 1000
)

// survey is the online sites at one moment, with their answers to the jobs that users have looked at. So a list of
// jobs does not ask each site for each job. It serves only what is shown; decisions use OnlineSites.
type survey struct {
	sites    []shape.Site // by name
	made     time.Time
	versions [4]uint64

	mu      sync.Mutex
	urls    shape.Rules
	answers map[question]any
}

type question struct {
	topic  string
	jobs   shape.Shape
	failed string
}

func (s *Scheduler) currentSurvey() *survey {
	s.surveyMu.Lock()
	defer s.surveyMu.Unlock()
	accounts := s.cfg.State.Accounts()
	versions := [...]uint64{
		s.cfg.Presence.Version(), s.cfg.State.SitesVersion(), accounts.RightsVersion(), accounts.GrantsVersion(),
	}
	if old := s.survey; old != nil {
		age := time.Since(old.made)
		if age < surveyLife && old.versions == versions || age < time.Duration(len(old.sites)/100)*surveyLag {
			return old
		}
	}

	s.survey = &survey{sites: s.OnlineSites(), made: time.Now(), versions: versions, answers: map[question]any{}}
	for _, site := range s.survey.sites {
		s.survey.urls.AddURLs(site.Poll)
	}
	return s.survey
}

// remember calls answer once for a topic and all jobs with the same shape.
func remember[T any](online *survey, topic string, needs *shape.Needs, answer func(jobs *shape.Shape) T) T {
	online.mu.Lock()
	defer online.mu.Unlock()
	q := question{topic, online.urls.Exact(needs), strings.Join(needs.Failed, " ")}
	known, ok := online.answers[q].(T)
	if !ok {
		if known = answer(&q.jobs); len(online.answers) < maxRemembered {
			online.answers[q] = known
		}
	}
	return known
}

// find returns a site, or nil if it is offline.
func (online *survey) find(name string) *shape.Site {
	byName := func(site shape.Site, name string) int { return strings.Compare(site.Name, name) }
	if i, found := slices.BinarySearchFunc(online.sites, name, byName); found {
		return &online.sites[i]
	}
	return nil
}

// OnlineSites returns the sites that are online, by name, with the rules of the coordinators for them.
func (s *Scheduler) OnlineSites() []shape.Site {
	var found []shape.Site
	for name, poll := range s.cfg.Presence.Online() {
		found = append(found, shape.Site{Name: name, Poll: new(*poll)})
	}
	err := s.cfg.State.View(func(v *state.View) error {
		for i := range found {
			rules, err := s.rulesOf(v, found[i].Name)
			if err != nil {
				return err
			}
			s.applyRules(rules, &found[i])
		}
		return nil
	})
	if err != nil {
		s.cfg.Logger.Error("cannot read the rules for sites", "error", err)
	}
	return found
}

// Sites returns the online sites that can run a job, by name. They may be busy.
func (s *Scheduler) Sites(needs *shape.Needs) (names []string) {
	sites := s.currentSurvey().sites
	for i, refusal := range needs.Refusals(sites) {
		if refusal == nil {
			names = append(names, sites[i].Name)
		}
	}
	return names
}

// SitesWithoutGrant returns the online sites that may not read the code of a job, by name.
func (s *Scheduler) SitesWithoutGrant(needs *shape.Needs) (names []string) {
	for _, site := range s.currentSurvey().sites {
		code := needs.Code()
		if !ids.IsPersonal(site.Name) && site.MayRead != nil && !site.MayRead(code.Definition, code.Version) {
			names = append(names, site.Name)
		}
	}
	return names
}

// HasSite reports whether a site is online that is shared, or that of an owner.
func (s *Scheduler) HasSite(owner string) bool {
	return slices.ContainsFunc(s.currentSurvey().sites, func(site shape.Site) bool {
		return !ids.IsSiteOfOther(site.Name, owner)
	})
}
