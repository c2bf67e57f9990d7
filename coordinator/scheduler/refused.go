package scheduler

import (
	"maps"
	"slices"
	"strings"
	"time"

	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/definition"
)

// A site that has refused a job for a fixed limit would do so again. It does not get the job while another site can run
// it, even if that one takes no jobs at the moment.

// briefSilence is for how long such a job waits for a site that is offline, unless that is planned.
const briefSilence = time.Hour

// refusedJobs are the queued jobs that are kept away from such sites.
type refusedJobs struct {
	all      map[string]struct{}
	reviewed time.Time
	sites    *resumed // during one update; nil: not read yet
}

// resumed is the sites as they will be when they take jobs again.
type resumed struct {
	known   []shape.Site
	awaited []string // those whose first poll since the start of this process may still come
}

func (s *Scheduler) resumedSites(v *state.View) (*resumed, error) {
	sites, err := v.Sites()
	if err != nil {
		return nil, err
	}
	all := new(resumed)
	for _, record := range sites {
		if record.RevokedUs > 0 || s.isGone(record) {
			continue
		}
		site := shape.Site{Name: record.Name, Poll: s.cfg.Sites.LastPoll(record.Name)}
		if site.Poll == nil {
			if s.isAwaited(record) {
				all.awaited = append(all.awaited, site.Name)
			}
			continue
		}
		rules, err := s.rulesOf(v, site.Name)
		if err != nil {
			return nil, err
		}
		s.applyRules(rules, &site)
		all.known = append(all.known, *afterPause(site))
	}
	return all, nil
}

// isGone reports whether a site has been offline for so long, and without a plan, that no job waits for it.
func (s *Scheduler) isGone(record *state.Site) bool {
	silence, isOffline := s.cfg.Presence.Offline(record.Name, briefSilence)
	return isOffline && silence > briefSilence && record.DowntimeAt(s.cfg.Now().UnixMicro()) == nil
}

// isAwaited reports whether the first poll of a site that this process has not heard of may still come.
func (s *Scheduler) isAwaited(record *state.Site) bool {
	_, isOffline := s.cfg.Presence.Offline(record.Name, briefSilence)
	return !isOffline && record.Owner == ""
}

// afterPause returns a site as it will be when it takes jobs again.
func afterPause(site shape.Site) *shape.Site {
	poll := *site.Poll
	poll.Drain, poll.Problem = false, ""
	poll.Disk.Room = poll.Disk.Bytes
	poll.Accepts = slices.Clone(poll.Accepts)
	for i := range poll.Accepts {
		poll.Accepts[i].Problem = ""
	}
	site.Downtime, site.Poll = nil, &poll
	return &site
}

// others returns the sites for which a job waits that some have refused.
func (r *resumed) others(needs *shape.Needs, refusers []string) (names []string) {
	for i, refusal := range needs.Refusals(r.known) {
		if refusal == nil && !r.known[i].FailsTest(needs.Code()) {
			names = append(names, r.known[i].Name)
		}
	}
	names = append(names, r.awaited...)
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(refusers, name) })
}

// refusersOf returns the sites that have refused a job for a fixed limit.
func refusersOf(v *state.View, id string, needs *shape.Needs) (names []string, err error) {
	if len(needs.Failed) == 0 {
		return nil, nil
	}
	attempts, err := v.Attempts(id)
	for _, a := range attempts {
		if needs.FailedAt(a.Site) && state.IsOverLimit(definition.Class(a.Class), a.FailureCode()) {
			names = append(names, a.Site)
		}
	}
	return names, err
}

// avoidRefusers makes a job of the queue avoid these sites, if there is another one. The caller holds mu.
func (s *Scheduler) avoidRefusers(v *state.View, id string, needs *shape.Needs) error {
	refusers, err := refusersOf(v, id, needs)
	if err != nil || len(refusers) == 0 {
		return err
	}
	if s.refused.sites == nil {
		if s.refused.sites, err = s.resumedSites(v); err != nil {
			return err
		}
	}
	if len(s.refused.sites.others(needs, refusers)) > 0 {
		needs.Avoided, s.refused.all[id] = slices.Concat(needs.Avoided, refusers), struct{}{}
	}
	return nil
}

// reviewRefused lets jobs go back whose other sites are gone, and reports whether there may be such jobs. The caller
// holds mu.
func (s *Scheduler) reviewRefused() bool {
	before := len(s.refused.all)
	if before == 0 || time.Since(s.refused.reviewed) < reviewTime {
		return false
	}
	s.refused.reviewed = time.Now()
	s.update(maps.Clone(s.refused.all))
	return len(s.refused.all) < before
}

// explainRefused returns for which site such a job waits. It is empty for other jobs, and if that site is only busy.
func (s *Scheduler) explainRefused(online *survey, id string, needs *shape.Needs) string {
	var refusers []string
	err := s.cfg.State.View(func(v *state.View) (err error) {
		refusers, err = refusersOf(v, id, needs)
		return err
	})
	if err != nil || len(refusers) == 0 {
		return ""
	}
	return remember(online, "refused by "+strings.Join(refusers, " "), needs, func(*shape.Shape) string {
		return s.explainOthers(online, needs, refusers)
	})
}

func (s *Scheduler) explainOthers(online *survey, needs *shape.Needs, refusers []string) string {
	var others []string
	err := s.cfg.State.View(func(v *state.View) error {
		all, err := s.resumedSites(v)
		if err == nil {
			others = all.others(needs, refusers)
		}
		return err
	})
	if err != nil || len(others) == 0 {
		return ""
	}
	name, why := others[0], "it is offline"
	for _, other := range others {
		site := online.find(other)
		if site == nil {
			continue
		}
		refusal := needs.Refusal(site)
		if refusal == nil {
			return ""
		}
		name, why = site.Name, refusal.Text()
	}
	return "waiting for the site " + name + ": " + why
}
