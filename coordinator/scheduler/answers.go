package scheduler

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/queuestatus"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// Answer is whether a site accepts a job, and why not.
type Answer struct {
	Site    string
	Refusal *shape.Reason // nil: it accepts the job

	// For a site that accepts the job.
	outlook
	Total     siteapi.Capacity
	HasJob    bool      // the job waits there already
	HasData   bool      // inputs of the job are in its data folders
	KeptUntil time.Time // it keeps room for another job, which can start then at the latest; zero: it does not
	Failed    bool      // the job failed there by the site's fault, so that others try first
	FailsTest bool      // the test of the job's code fails there
	Downtime  string    // its next planned downtime, for users; empty: none

	doubtedUntil time.Time // the job does not move there before
}

// Answers returns what each online site answers to a job, by name, and what would help: sentences on which changes of the
// job make more sites accept it. The job need not exist yet. There are no answers for a caller who may not see the sites.
func (s *Scheduler) Answers(p auth.Principal, j *jobs.Job) (answers []Answer, advice []string) {
	if s.cfg.Guard.Allow(p, auth.ReadSites, auth.Cluster) != nil {
		return nil, nil
	}
	answers, advice = s.answersOf(p, s.currentSurvey().sites, j)
	s.addKeptRoom(j.Id, answers)
	return answers, slices.Concat(s.advisePin(p, j), advice)
}

// MaxShown is how many accepting sites, and how many refusing sites, a Summary has.
const MaxShown = 50

// Summary has the first answers of each kind, and counts all.
type Summary struct {
	Answers             []Answer
	Accepting, Refusing int
	Advice              []string // must not be changed
}

// Summary is Answers for a page, whose cost must not grow with the number of sites.
func (s *Scheduler) Summary(p auth.Principal, j *jobs.Job) Summary {
	if s.cfg.Guard.Allow(p, auth.ReadSites, auth.Cluster) != nil {
		return Summary{}
	}
	online, needs := s.currentSurvey(), s.withCredentials(j.Needs())
	// Answers and advice name values that a shape leaves out.
	topic := sha256.New()
	fmt.Fprintln(topic, needs.RunLimit, j.Spec.Resources, s.cfg.Guard.SeesSite(p, ids.PersonalSite(j.Owner, "")))
	fmt.Fprintln(topic, j.AttemptOpen, j.Site)
	for _, in := range j.Spec.Inputs {
		fmt.Fprintln(topic, in.Url)
	}
	found := remember(online, string(topic.Sum(nil)), needs, func(*shape.Shape) (first Summary) {
		var all []Answer
		all, first.Advice = s.answersOf(p, online.sites, j)
		for _, a := range all {
			count := &first.Accepting
			if a.Refusal != nil {
				count = &first.Refusing
			}
			if *count++; *count <= MaxShown {
				first.Answers = append(first.Answers, a)
			}
		}
		return first
	})
	found.Answers = slices.Clone(found.Answers)
	s.addKeptRoom(j.Id, found.Answers)
	found.Advice = slices.Concat(s.advisePin(p, j), found.Advice)
	return found
}

func (s *Scheduler) answersOf(p auth.Principal, sites []shape.Site, j *jobs.Job) (answers []Answer, advice []string) {
	sites = slices.DeleteFunc(slices.Clone(sites), func(site shape.Site) bool {
		return ids.IsSiteOfOther(site.Name, j.Owner) || !s.cfg.Guard.SeesSite(p, site.Name)
	})
	needs := s.withCredentials(j.Needs())
	answers = make([]Answer, len(sites))
	for i, refusal := range needs.Refusals(sites) {
		a, poll := &answers[i], sites[i].Poll
		a.Site, a.Refusal = sites[i].Name, refusal
		if refusal == nil {
			a.Total, a.Failed = poll.Total, needs.FailedAt(a.Site)
			a.HasData = needs.DataAt(&sites[i]) > 0
			a.FailsTest = sites[i].FailsTest(needs.Code())
			if d := sites[i].Downtime; d != nil {
				a.Downtime = d.Text
			}
			a.outlook = s.outlookAt(needs, &sites[i])
			a.HasJob = j.AttemptOpen && j.Site == a.Site
		}
	}
	return answers, advise(j, s.credentialsOf(j.Owner), sites, answers)
}

// MostMemory is shape.Needs.MostMemory for the sites that are online.
func (s *Scheduler) MostMemory(needs *shape.Needs, wanted int64) int64 {
	return s.withCredentials(needs).MostMemory(s.OnlineSites(), wanted)
}

// HasOtherSite reports whether a job that has failed at a site would go to another one: now, or if it may wait,
// after a pause of that site.
func (s *Scheduler) HasOtherSite(needs *shape.Needs, failed string, mayWait bool) bool {
	sites := s.OnlineSites()
	if mayWait {
		err := s.cfg.State.View(func(v *state.View) error {
			all, err := s.resumedSites(v)
			if err == nil {
				sites = all.known
			}
			return err
		})
		if err != nil {
			s.cfg.Logger.Error("cannot read the list of sites", "error", err)
		}
	}
	for i, refusal := range s.withCredentials(needs).Refusals(sites) {
		if site := &sites[i]; refusal == nil && site.Name != failed && !isDoubted(needs, site) {
			return true
		}
	}
	return false
}

// isDoubted reports whether a site gets a job only if no other site accepts it.
func isDoubted(needs *shape.Needs, site *shape.Site) bool {
	return needs.FailedAt(site.Name) || site.FailsTest(needs.Code())
}

// addKeptRoom adds until when sites keep room for other jobs, or get no moved jobs.
func (s *Scheduler) addKeptRoom(job string, answers []Answer) {
	q := queueQuestion{Job: job}
	for _, a := range answers {
		if a.Refusal == nil {
			q.Sites = append(q.Sites, a.Site)
		}
	}
	known := s.ask(q)
	for i := range answers {
		answers[i].KeptUntil = known.KeptUntil[answers[i].Site]
		answers[i].doubtedUntil = known.DoubtedUntil[answers[i].Site]
	}
}

// Text returns the answer for the job's user, without the name of the site.
func (a *Answer) Text() string {
	if a.Refusal != nil {
		return a.Refusal.Text()
	}
	text := a.startText()
	if a.HasJob {
		return text
	}
	if !a.doubtedUntil.IsZero() {
		text += "; a job that was moved there did not start, so no job moves there before " +
			minuteText(a.doubtedUntil)
	}
	if !a.KeptUntil.IsZero() {
		text += "; it is reserving capacity for a large job until " + minuteText(a.KeptUntil)
	}
	if a.FailsTest {
		text += "; the test of this code fails there, so it gets the job only if no other site accepts it"
	} else if a.Failed {
		text += "; the job failed there, so other sites are tried first"
	} else if a.HasData {
		text += "; it has the job's data, so it is preferred"
	}
	if a.Downtime != "" {
		text += "; the job would end before its " + a.Downtime
	}
	return text
}

// startText returns whether the site would start the job, and the evidence.
func (a *Answer) startText() string {
	const accepts = "it accepts the job"
	switch {
	case a.HasJob && a.Queue == nil:
		return "the job waits there"
	case a.HasJob:
		return "the job waits there: " + a.Queue.Text
	case a.isAtLimit && a.Queue == nil:
		return accepts + ", but is busy: " + a.roomText()
	case a.isAtLimit:
		return accepts + ", but is busy: " + a.roomText() + " for Consort; " + a.Queue.Text
	case a.Queue == nil:
		return accepts + "; it is not known whether the job would start at once"
	case a.Start == userapi.StartNow:
		return accepts + ", and has free capacity: " + a.Queue.Text
	case a.Start == userapi.StartSoon:
		return accepts + ", and will have free capacity soon: " + a.Queue.Text
	case a.Start == userapi.StartUnknown:
		return accepts + "; it is not known whether the job would start at once: " + a.Queue.Text
	case a.Queue.State == queuestatus.Free:
		return accepts + ", but has no free capacity for a job of this size now: " + a.Queue.Text
	}
	return accepts + ", but is busy: " + a.Queue.Text
}

func minuteText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// roomText returns how much room is free, such as "0 of 64 slots and 3 of 128 cores are free".
func (a *Answer) roomText() string {
	parts := []string{fmt.Sprintf("%d of %d slots", a.Free.Slots, a.Total.Slots)}
	if a.Total.Cores > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d cores", a.Free.Cores, a.Total.Cores))
	}
	if a.Total.GPUs > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d GPUs", a.Free.GPUs, a.Total.GPUs))
	}
	if a.Total.MemoryBytes > 0 {
		parts = append(parts, fmt.Sprintf("%s of %s of memory",
			config.Size(a.Free.MemoryBytes).Text(), config.Size(a.Total.MemoryBytes).Text()))
	}
	return strings.Join(parts, ", ") + " free"
}

// advise returns which changes of a job make more sites accept it. Each change is tried with the rules of the sites.
func advise(j *jobs.Job, credentials []*command.Credential, sites []shape.Site, answers []Answer) (advice []string) {
	asked, accepted := shape.Resources(j.Spec.ResourcesWith(j.RaisedMemory)), 0
	affected := map[shape.Change][]shape.Site{}
	for i := range answers {
		if answers[i].Refusal == nil {
			accepted++
			continue
		}
		if change, ok := shape.ChangeFor(answers[i].Refusal, asked, &j.Definition.Limits); ok {
			affected[change] = append(affected[change], sites[i])
		}
	}

	found := map[shape.Field][]shape.Change{} // one for each site that would accept the job
	for change, sites := range affected {
		changed := change.Needs(j.Job, j.Spec).AddDefinition(j.Definition).WithCredentials(credentials)
		for _, refusal := range changed.Refusals(sites) {
			if refusal == nil {
				found[change.Field] = append(found[change.Field], change)
			}
		}
	}
	for field := range shape.Fields {
		if changes := found[field]; len(changes) > 0 {
			advice = append(advice, adviceText(changes, asked, accepted > 0))
		}
	}
	return advice
}

// adviceText describes changes of one field: the smallest change, and the one after which all these sites accept the job.
func adviceText(changes []shape.Change, asked siteapi.Resources, isMore bool) string {
	slices.SortFunc(changes, func(a, b shape.Change) int { return cmp.Compare(b.Value, a.Value) })
	smallest, greatest := changes[0], changes[len(changes)-1]
	easy := 0
	for _, c := range changes {
		if c == smallest {
			easy++
		}
	}

	more := ""
	if isMore {
		more = "more "
	}
	count := func(n int) string {
		if n == 1 {
			return "1 " + more + "site"
		}
		return fmt.Sprintf("%d %ssites", n, more)
	}
	text := smallest.Text(asked) + ", " + count(easy) + " could run it."
	if greatest != smallest {
		text += " " + greatest.Text(asked) + ", " + count(len(changes)) + "."
	}
	return text
}
