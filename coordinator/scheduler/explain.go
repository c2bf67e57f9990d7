package scheduler

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"consort/coordinator/scheduler/queue"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/uws"
)

// maxExplained is how many sites an explanation names.
const maxExplained = 3

// WaitsForSlot is the explanation for a job that a site can run when it has a free slot.
const WaitsForSlot = "waiting for a free slot at a site"

// Explain returns why a job is in its phase, in one sentence for its user; it may be empty. A job that waits for a site
// gets what it waits for now, and how its last attempt ended.
func (s *Scheduler) Explain(j *state.Job) string {
	if j.AttemptOpen && uws.Phase(j.Phase) == uws.Queued {
		return cmp.Or(s.cfg.Leases.AwaitedFile(j), j.Reason)
	}
	waits := s.explainWait(j)
	switch {
	case waits == "":
		return j.Reason
	case j.Reason == "":
		return waits
	}
	return waits + "; the last attempt ended: " + j.Reason
}

// explainWait returns what a job waits for before a site gets it. It is empty if the job does not wait for that.
func (s *Scheduler) explainWait(j *state.Job) string {
	if uws.Phase(j.Phase) != uws.Queued || j.AttemptOpen || j.Waiting {
		return ""
	}

	if why := s.whyStopped(j.Owner); why != "" {
		return why
	}
	now := s.cfg.Now()
	if j.NotBeforeUs > now.UnixMicro() {
		wait := time.UnixMicro(j.NotBeforeUs).Sub(now) + time.Second - 1 // rounded up, so that it is never 0
		return "the next attempt starts in " + config.Duration(wait.Truncate(time.Second)).Text()
	}
	if low, _, err := s.cfg.Files.LowSpace(); err == nil && low {
		return "the coordinator's disk is nearly full; no job starts before its operator makes room"
	}
	if s.cfg.State.Active(j.Id) == nil {
		return ""
	}

	needs, err := s.needsAndProblem(j.Id)
	switch {
	case needs == nil:
		return ""
	case err != nil:
		return err.Error()
	}
	if why := s.explainStays(j.Id, needs); why != "" {
		return why
	}
	if why := s.explainRefused(j.Id, needs); why != "" {
		return why
	}
	refusals, possible := s.refusals(needs)
	switch {
	case possible && needs.HasURLs() && now.Sub(time.UnixMicro(j.PlaceUs)) < queue.PreferData:
		return cmp.Or(s.explainDataWait(needs), WaitsForSlot)
	case possible:
		return WaitsForSlot
	case len(refusals) == 0:
		return "no site is online; the job starts when one comes back"
	}

	more := ""
	if len(refusals) > maxExplained {
		more = fmt.Sprintf("; and %d more sites", len(refusals)-maxExplained)
	}
	return "no online site can run it: " + strings.Join(refusals[:min(maxExplained, len(refusals))], "; ") + more
}

// explainDataWait returns for which site with its data a new job waits. It is empty if no site has less of the data.
func (s *Scheduler) explainDataWait(needs *shape.Needs) string {
	best, most, least := "", 0, math.MaxInt
	for _, site := range s.OnlineSites() {
		n := needs.DataAt(&site)
		if isDoubted(needs, &site) || needs.Refusal(&site) != nil {
			continue
		}
		if least = min(least, n); n > most {
			best, most = site.Name, n
		}
	}
	if most <= least {
		return ""
	}
	return fmt.Sprintf("waiting up to %.0f s for the site %s, which has its data", queue.PreferData.Seconds(), best)
}

// needsAndProblem returns what a job needs, and why no job of its code can start.
func (s *Scheduler) needsAndProblem(id string) (needs *shape.Needs, problem error) {
	err := s.cfg.State.View(func(v *state.View) (err error) {
		if needs, err = shape.Of(v, id); err == nil {
			problem = s.codeProblem(v, needs.Code())
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return s.withCredentials(needs).AddDefinition(s.definitionOf(needs.Code())), problem
}

// refusals returns for each online site why it cannot run a job, or that one of them can. Downtimes come
// first, also those of sites that are switched off.
func (s *Scheduler) refusals(needs *shape.Needs) (refusals []string, possible bool) {
	var downtimes []string
	for _, site := range s.OnlineSites() {
		switch reason := needs.Refusal(&site); {
		case reason == nil:
			return nil, true
		case reason.Rule == shape.RuleDowntime:
			downtimes = append(downtimes, site.Name+": "+reason.Text())
		default:
			refusals = append(refusals, site.Name+": "+reason.Text())
		}
	}
	return slices.Concat(downtimes, s.offlineDowntimes(needs), refusals), false
}

// OnlineSites returns the sites that are online, by name, with the rules of the coordinators for them.
func (s *Scheduler) OnlineSites() []shape.Site {
	var found []shape.Site
	for name, poll := range s.cfg.Presence.Online() {
		newest := *poll
		found = append(found, shape.Site{Name: name, Poll: &newest})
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
		s.cfg.Logger.Error("read the rules for sites", "error", err)
	}
	return found
}

// Sites returns the online sites that can run a job, by name. They may be busy.
func (s *Scheduler) Sites(needs *shape.Needs) []string {
	var names []string
	sites := s.OnlineSites()
	for i, refusal := range needs.Refusals(sites) {
		if refusal == nil {
			names = append(names, sites[i].Name)
		}
	}
	slices.Sort(names)
	return names
}

// SitesWithoutGrant returns the online sites that may not read the code of a job, by name.
func (s *Scheduler) SitesWithoutGrant(needs *shape.Needs) (names []string) {
	for _, site := range s.OnlineSites() {
		if code := needs.Code(); site.MayRead != nil && !site.MayRead(code.Definition, code.Version) {
			names = append(names, site.Name)
		}
	}
	return names
}

// HasSite reports whether a site is online.
func (s *Scheduler) HasSite() bool {
	for range s.cfg.Presence.Online() {
		return true
	}
	return false
}
