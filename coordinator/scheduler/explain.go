package scheduler

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/scheduler/queue"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// maxExplained is how many sites an explanation names.
const maxExplained = 3

// WaitsForSlot is the explanation for a job that a site can run when it has a free slot.
const WaitsForSlot = "waiting for a free slot at a site"

// BeforeLastAttempt separates the two parts of an explanation: what a job waits for, and how its last attempt ended.
const BeforeLastAttempt = "; the last attempt ended: "

// Explain returns why a job is in its phase, in one sentence for its user; it may be empty. A job that waits for a site
// gets what it waits for now, and how its last attempt ended.
func (s *Scheduler) Explain(j *state.Job) string {
	if j.AttemptOpen && uws.Phase(j.Phase) == uws.Queued {
		if pinned := s.explainPin(j); pinned != "" {
			return cmp.Or(j.Reason, "waiting in the batch queue of "+j.Site) + pinned
		}
		return cmp.Or(s.cfg.Leases.AwaitedFile(j), j.Reason)
	}
	waits := s.explainWait(j)
	switch {
	case waits == "":
		return j.Reason
	case j.Reason == "":
		return waits
	case s.newestAttempt(j).GetMoved():
		return waits + "; the job is moving from the batch queue of " + j.Site + " to another site"
	}
	return waits + BeforeLastAttempt + j.Reason
}

// explainWait returns what a job waits for before a site gets it. It is empty if the job does not wait for that.
func (s *Scheduler) explainWait(j *state.Job) string {
	if uws.Phase(j.Phase) != uws.Queued || j.AttemptOpen || j.Waiting {
		return ""
	}

	if why := s.whyStopped(j.Owner); why != "" {
		return why
	}
	if refusal := s.admit(codeUse{j.Owner, j.Definition}); refusal != nil {
		return auth.WaitReason(refusal)
	}
	now := s.cfg.Now()
	if j.NotBeforeUs > now.UnixMicro() {
		wait := time.UnixMicro(j.NotBeforeUs).Sub(now) + time.Second - 1 // rounded up, so that it is never 0
		return "the next attempt starts in " + config.Duration(wait.Truncate(time.Second)).Text()
	}
	if low, _, err := s.cfg.Files.LowSpace(); err == nil && low {
		return "the coordinator's disk is nearly full; no job starts until its operator frees some space"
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
	if why := s.explainHours(j.Owner, needs.Wanted); why != "" {
		return why
	}
	online := s.currentSurvey()
	if why := s.explainStays(online, j.Id, needs); why != "" {
		return why + s.explainPin(j)
	}
	if why := s.explainRefused(online, j.Id, needs); why != "" {
		return why
	}
	if why := s.explainRefusals(online, needs); why != "" {
		if lapse := s.explainLapse(online, needs); lapse != "" {
			return lapse
		}
		return why + remember(online, "versions", needs, func(*shape.Shape) string { return s.otherVersion(online, j) })
	}
	if needs.HasURLs() && now.Sub(time.UnixMicro(j.PlaceUs)) < queue.PreferData {
		return remember(online, "data", needs, func(jobs *shape.Shape) string { return explainDataWait(online, needs, jobs) })
	}
	return WaitsForSlot + s.explainPin(j)
}

// otherVersion names the newest version with which a site would run a job that no site accepts, or returns "".
func (s *Scheduler) otherVersion(online *survey, j *state.Job) string {
	const most = 20
	var versions []*state.Definition
	var spec *state.Spec
	_ = s.cfg.State.View(func(v *state.View) (err error) { // the reason is true without it
		if spec, err = v.Spec(j.Id); err == nil {
			versions, err = v.DefinitionVersions(j.Definition)
		}
		return err
	})
	for _, d := range slices.Backward(versions[max(0, len(versions)-most):]) {
		if d.Version == j.DefinitionVersion || d.IsDraft() || d.IsWithdrawn() || d.IsWaiting() || ids.IsScript(d.Name) {
			continue
		}
		other := proto.CloneOf(j)
		other.DefinitionVersion, other.Digest, other.Key = d.Version, d.Digest, d.Key
		needs := shape.From(other, spec)
		needs = s.withCredentials(needs).AddDefinition(s.definitionOf(needs.Code()))
		if i := slices.Index(needs.Refusals(online.sites), nil); i >= 0 {
			return fmt.Sprintf("; %s would run at %s", d.Ref(), online.sites[i].Name)
		}
	}
	return ""
}

// explainDataWait returns for which site with its data a new job waits, if some site has less of the data.
func explainDataWait(online *survey, needs *shape.Needs, jobs *shape.Shape) string {
	best, most, least := "", 0, math.MaxInt
	for _, site := range online.sites {
		n := jobs.DataAt(&site)
		if isDoubted(needs, &site) || !jobs.Accepts(&site) {
			continue
		}
		if least = min(least, n); n > most {
			best, most = site.Name, n
		}
	}
	if most <= least {
		return WaitsForSlot
	}
	return fmt.Sprintf("waiting up to %.0f s for the site %s, which has the job's data", queue.PreferData.Seconds(), best)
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

// refusals are the sites that do not take some jobs.
type refusals struct {
	first []refusal // at most maxExplained
	count int
}

// refusal is an online site, whose reason can name a URL of the job, or else a text.
type refusal struct {
	site *shape.Site
	text string
}

// explainRefusals returns why no site takes a job. It is empty if one does.
func (s *Scheduler) explainRefusals(online *survey, needs *shape.Needs) string {
	found := remember(online, "refusals", needs, func(jobs *shape.Shape) *refusals { return s.refusals(online, needs, jobs) })
	switch {
	case found == nil:
		return ""
	case found.count == 0:
		return "no site is online; the job starts when one comes back"
	}

	var texts []string
	for _, r := range found.first {
		if r.site != nil {
			reason := needs.Refusal(r.site)
			if reason == nil { // the owner has just got a right or a budget
				return ""
			}
			r.text = r.site.Name + ": " + reason.Text()
		}
		texts = append(texts, r.text)
	}
	return "no online site can run it: " + joinRefusals(texts, found.count)
}

// joinRefusals joins the texts of the first of count sites.
func joinRefusals(texts []string, count int) string {
	text := strings.Join(texts, "; ")
	if more := count - len(texts); more > 0 {
		text += fmt.Sprintf("; and %d more sites", more)
	}
	return text
}

// refusals returns nil if a site can run the jobs. Sites that may run them later come first: downtimes, offline sites,
// and other pauses. Sites that the jobs exclude count only if they hide no other site; the online ones then go by name.
func (s *Scheduler) refusals(online *survey, needs *shape.Needs, jobs *shape.Shape) *refusals {
	var downtimes, paused, others, excluded []refusal
	for i := range online.sites {
		site := &online.sites[i]
		switch reason := jobs.Refusal(site); {
		case reason == nil:
			return nil
		case ids.IsSiteOfOther(site.Name, needs.Owner()):
		case jobs.Excludes(site):
			excluded = append(excluded, refusal{site: site})
		case reason.Rule == shape.RuleDowntime:
			downtimes = append(downtimes, refusal{site: site})
		case reason.IsPassing():
			paused = append(paused, refusal{site: site})
		default:
			others = append(others, refusal{site: site})
		}
	}
	first := slices.Concat(downtimes, s.awaitedSites(online, needs, jobs))
	all := slices.Concat(first, paused, others)
	if len(all) == 0 || len(excluded) > 0 && len(all)+len(excluded) <= maxExplained {
		all = append(all, excluded...)
		slices.SortFunc(all[len(first):], func(a, b refusal) int { return strings.Compare(a.site.Name, b.site.Name) })
	}
	return &refusals{slices.Clone(all[:min(len(all), maxExplained)]), len(all)}
}

// awaitedSites returns the offline sites that the jobs ask for, and those that would run them.
func (s *Scheduler) awaitedSites(online *survey, needs *shape.Needs, jobs *shape.Shape) (found []refusal) {
	all, err := s.cfg.Sites.All()
	if err != nil {
		s.cfg.Logger.Error("cannot read the list of sites", "error", err)
	}
	for _, record := range all {
		d := record.DowntimeAt(s.cfg.Now().UnixMicro())
		if record.RevokedUs > 0 || online.find(record.Name) != nil ||
			s.cfg.Guard.Allow(auth.OwnerOf(needs.Owner()), auth.UseSite, auth.Site(record.Name)) != nil {
			continue
		}
		poll := s.cfg.Sites.LastPoll(record.Name)
		site := &shape.Site{Name: record.Name, Poll: cmp.Or(poll, new(siteapi.PollRequest))}
		site.Poll.Drain, site.Poll.Problem = false, ""
		switch {
		case jobs.Excludes(site) && (poll != nil || d == nil): // without a poll, its tags are not known
		case d != nil && (poll == nil || needs.Refusal(site) == nil):
			found = append(found, refusal{text: site.Name + ": it is in a " + state.DowntimeText(d)})
		case len(needs.Wanted) > 0, (len(online.sites) > 0 || record.Owner != "") && poll != nil && needs.Refusal(site) == nil:
			found = append(found, refusal{text: site.Name + ": it is offline" + userapi.RestartAdvice(site.Name)})
		}
	}
	return found
}
