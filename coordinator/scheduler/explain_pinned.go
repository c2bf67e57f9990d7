package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/userapi"
)

// noticeableWait is the wait in a batch queue from which a site is called busy. Idle clusters need some seconds too.
const noticeableWait = 5 * time.Second

// pin is what keeps a job at busy sites while others are free.
type pin struct {
	free          []string // sites that would start the job now; must not be changed
	cause, remedy string
}

// pinOf returns nil unless a job would start sooner if it were not tied to certain sites. The job need not exist yet.
// If d is nil, the stored definition is read.
func (s *Scheduler) pinOf(j *state.Job, spec *state.Spec, d *definition.Definition) *pin {
	needs := shape.From(j, spec)
	needs.Home = s.siteWithInputs(j.Id, spec)
	found := describePin(j, needs)
	if found == nil || j.IsTest() || j.Waiting || j.ForSlurm { // a job in place needs its directory
		return nil
	}
	if wait, _ := s.BatchWait(j); j.AttemptOpen && wait < noticeableWait {
		return nil
	}

	waitsAt := ""
	if j.AttemptOpen {
		waitsAt = j.Site
	}
	if d == nil {
		d = s.definitionOf(needs.Code())
	}
	needs = s.withCredentials(needs).AddDefinition(d)

	online := s.currentSurvey()
	found.free = remember(online, "pinned at "+waitsAt, needs, func(*shape.Shape) []string {
		return s.freeIfUnpinned(online.sites, needs, waitsAt)
	})
	if len(found.free) == 0 {
		return nil
	}
	return found
}

// describePin returns the tie of a job that is the hardest to remove, or nil if the job has none.
func describePin(j *state.Job, needs *shape.Needs) *pin {
	switch {
	case j.Checkpoint.GetSite() != "":
		return &pin{
			cause:  "the script can continue only at " + j.Checkpoint.Site,
			remedy: "abort it, download its files with consort run --attach, and run the script again",
		}
	case needs.OwnSite() != "":
		return &pin{
			cause:  "the job uses paths, modules or batch options of " + needs.OwnSite(),
			remedy: "submit it without the paths, modules and batch options of its site, and without --site",
		}
	case needs.Home != "":
		return &pin{
			cause:  "the job's input is kept at " + needs.Home,
			remedy: "download the input that is kept at " + needs.Home + ", so that the coordinators have a copy",
		}
	case len(needs.Wanted) > 0 && len(needs.Avoided) > 0:
		return &pin{cause: "the job is only for other sites", remedy: "submit it without --site and --avoid-site"}
	case len(needs.Wanted) > 0:
		return &pin{cause: "the job is only for " + strings.Join(needs.Wanted, ", "), remedy: "submit it without --site"}
	case len(needs.Avoided) > 0:
		return &pin{cause: "the job avoids " + strings.Join(needs.Avoided, ", "), remedy: "submit it without --avoid-site"}
	}
	return nil
}

// siteWithInputs returns the only site that has the inputs of a job, or "".
func (s *Scheduler) siteWithInputs(job string, spec *state.Spec) string {
	var where state.Whereabouts
	err := s.cfg.State.View(func(v *state.View) (err error) {
		where, err = v.Whereabouts(job, spec.Inputs...)
		return err
	})
	if err != nil || len(where.Unsent) == 0 {
		return ""
	}
	return where.Home
}

// freeIfUnpinned returns the sites that would start a job now if it were not pinned. It returns none unless the sites
// that accept the job are all busy. waitsAt is the site whose batch queue has the job, or "".
func (s *Scheduler) freeIfUnpinned(sites []shape.Site, needs *shape.Needs, waitsAt string) (free []string) {
	unpinned := needs.Unpinned()
	refusals := needs.Refusals(sites)
	if waitsAt == "" && !slices.Contains(refusals, nil) {
		return nil
	}

	for i, refusal := range unpinned.Refusals(sites) {
		site := &sites[i]
		switch {
		case site.Name == waitsAt || ids.IsSiteOfOther(site.Name, needs.Owner()):
		case refusals[i] == nil:
			if s.outlookAt(needs, site).Start != userapi.StartLater {
				return nil
			}
		case refusal == nil && !isDoubted(needs, site) && s.outlookAt(unpinned, site).Start == userapi.StartNow:
			free = append(free, site.Name)
		}
	}
	return free
}

// explainPin returns an addition to the reason of a waiting job, or "". Everybody who may read the job reads the
// reason, so it names no personal site as free.
func (s *Scheduler) explainPin(j *state.Job) string {
	var spec *state.Spec
	err := s.cfg.State.View(func(v *state.View) (err error) {
		spec, err = v.Spec(j.Id)
		return err
	})
	if err != nil {
		return ""
	}
	found := s.pinOf(j, spec, nil)
	if found == nil {
		return ""
	}

	for _, name := range found.free {
		if !ids.IsPersonal(name) {
			return "; the site " + name + " is free, but " + found.cause
		}
	}
	return "; another site is free, but " + found.cause
}

// advisePin returns how a pinned job can start sooner.
func (s *Scheduler) advisePin(p auth.Principal, j *jobs.Job) []string {
	found := s.pinOf(j.Job, j.Spec, j.Definition)
	if found == nil {
		return nil
	}
	for _, name := range found.free {
		if s.cfg.Guard.SeesSite(p, name) {
			return []string{fmt.Sprintf("The site %s is free. To let the job start there, %s.", name, found.remedy)}
		}
	}
	return nil
}
