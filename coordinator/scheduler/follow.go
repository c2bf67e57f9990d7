package scheduler

import (
	"errors"
	"strings"
	"sync"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/scheduler/queue"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/definition"
	"consort/shared/uws"
)

// Changes collects what changes in the state, until the scheduler of the leader has seen it. The zero value is ready.
type Changes struct {
	mu        sync.Mutex
	following bool
	jobs      map[string]struct{}
	owners    map[string]struct{} // of the jobs
	others    bool                // sites, definitions or accounts
	stays     bool                // results that have stayed at their sites
}

// Add adds events of the state.
func (c *Changes) Add(events []state.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.following {
		return
	}
	for _, e := range events {
		switch {
		case e.Kind != state.JobEvent:
			c.others, c.stays = true, c.stays || e.Kind == state.StayEvent
		case !e.IsNewDraft():
			c.jobs[e.Job] = struct{}{}
			c.owners[e.Owner] = struct{}{}
		}
	}
}

func (c *Changes) follow(following bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.following, c.jobs, c.others = following, map[string]struct{}{}, true
	c.owners = map[string]struct{}{}
}

func (c *Changes) addJobs(ids ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.following {
		return
	}
	for _, id := range ids {
		c.jobs[id] = struct{}{}
	}
}

func (c *Changes) take() (jobs map[string]struct{}, others, stays bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	jobs, others, stays = c.jobs, c.others, c.stays
	c.jobs, c.others, c.stays = map[string]struct{}{}, false, false
	return jobs, others, stays
}

// takeOwners returns the owners whose jobs have changed.
func (c *Changes) takeOwners() map[string]struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	owners := c.owners
	c.owners = map[string]struct{}{}
	return owners
}

// load reads all jobs that wait or run, and what the owners have used.
func (s *Scheduler) load() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reset()
	s.eachQueued(func(j *state.ActiveJob) { s.cfg.Changes.addJobs(j.ID) })
	for _, a := range s.cfg.State.OpenAttempts("") {
		s.cfg.Changes.addJobs(a.Job)
	}

	err := s.cfg.State.View(func(v *state.View) error {
		used, err := v.AllComputing()
		for owner, u := range used {
			s.queue.SetUse(owner, u.CoreSeconds, u.GPUSeconds)
		}
		return err
	})
	if err != nil {
		s.cfg.Logger.Error("cannot read how many core hours the users have used", "error", err)
	}
}

func (s *Scheduler) eachQueued(visit func(*state.ActiveJob)) {
	const page = 1000
	for after := int64(-1); ; {
		jobs := s.cfg.State.Queued(after, page)
		for _, j := range jobs {
			visit(j)
		}
		if len(jobs) < page {
			return
		}
		after = jobs[page-1].QueuedUs
	}
}

// update brings the queue up to date with the state of some jobs. It returns those that wait for a site. The caller
// holds mu.
func (s *Scheduler) update(jobs map[string]struct{}) (waiting []string) {
	s.refused.sites = nil
	err := s.cfg.State.View(func(v *state.View) error {
		for id := range jobs {
			waits, err := s.updateJob(v, id)
			if err != nil && !errors.Is(err, state.ErrNotFound) { // deleted just now
				s.cfg.Logger.Error("cannot read a job for the queue", "job", id, "error", err)
			}
			if waits {
				waiting = append(waiting, id)
			}
		}
		return nil
	})
	if err != nil {
		s.cfg.Logger.Error("cannot read jobs for the queue", "error", err)
	}
	return waiting
}

func (s *Scheduler) updateJob(v *state.View, id string) (waits bool, err error) {
	if _, ok := s.granted[id]; ok {
		return false, nil // the end of the grant is a change too
	}
	now, j := s.cfg.Now(), s.cfg.State.Active(id)
	delete(s.staying.all, id)
	delete(s.refused.all, id)
	if j != nil {
		s.changedOwners[j.Owner] = struct{}{}
	}
	if j != nil && j.AttemptOpen {
		s.queue.Remove(id)
		return false, s.updateRun(v, j)
	}
	endedUs := s.noteMoved(v, j, now)
	s.queue.EndRun(id, now)
	if j == nil || j.Phase != uws.Queued || j.Waiting || s.isStopped(j.Owner) || !s.isAdmitted(j) {
		s.queue.Remove(id)
		return false, nil
	}
	if wait := j.NotBeforeUs - now.UnixMicro(); wait > 0 {
		s.queue.Remove(id)
		s.updateAfter(time.Duration(wait)*time.Microsecond, id)
		return false, nil
	}

	read, err := s.readJob(v, j)
	if err != nil || !s.setHome(j, read.Needs, read.where) {
		s.queue.Remove(id)
		return false, err
	}
	read.Since = max(endedUs, j.QueuedUs, j.NotBeforeUs)
	s.queue.Put(read.Job)
	return true, nil
}

// updateAfter looks at jobs again after a time.
func (s *Scheduler) updateAfter(wait time.Duration, ids ...string) {
	time.AfterFunc(wait, func() {
		s.cfg.Changes.addJobs(ids...)
		s.cfg.Hub.Publish([]watch.Event{{}})
	})
}

// updateRun notes that a job has a site, and when its code started.
func (s *Scheduler) updateRun(v *state.View, j *state.ActiveJob) error {
	a, err := v.Attempt(j.ID, j.Epoch)
	if err != nil {
		return err
	}
	if !s.queue.HasRun(j.ID) {
		needs, err := shape.Of(v, j.ID)
		if err != nil {
			return err
		}
		s.queue.SetRun(queue.Run{
			Job: j.ID, Owner: j.Owner, Site: j.Site, Room: needs.Capacity(), RunLimit: needs.RunLimit,
			Leased: time.UnixMicro(a.LeasedUs),
		})
	}
	if a.RunningUs > 0 {
		s.queue.StartRun(j.ID, time.UnixMicro(a.RunningUs))
	}
	return nil
}

// largeInput is the size in bytes from which it matters that a site has an input already.
const largeInput = 100 << 20

// storedJob is a job as the queue gets it, with more about its inputs.
type storedJob struct {
	queue.Job
	bytes int64             // that a site has to fetch from the coordinators
	where state.Whereabouts // of its unsent inputs
}

// readJob reads what a job needs from a site. The caller holds mu.
func (s *Scheduler) readJob(v *state.View, j *state.ActiveJob) (*storedJob, error) {
	record, err := v.Job(j.ID)
	if err != nil {
		return nil, err
	}
	spec, err := v.Spec(j.ID)
	if err != nil {
		return nil, err
	}
	where, err := v.Whereabouts(j.ID, spec.Inputs...)
	if err != nil {
		return nil, err
	}

	var large strings.Builder
	bytes := record.Checkpoint.GetSize()
	for _, in := range spec.Inputs {
		bytes += in.Size
		if in.Size >= largeInput && in.Sha256 != "" {
			large.WriteString(in.Sha256 + "\n")
		}
	}

	needs := shape.From(record, spec)
	s.checkCode(v, needs.Code())
	needs = s.queuedNeeds(needs).AddDefinition(s.definitions[needs.Code()])
	if err := s.avoidRefusers(v, j.ID, needs); err != nil {
		s.cfg.Logger.Error("cannot find the sites that have refused a job", "job", j.ID, "error", err)
	}

	job := queue.Job{
		ID: j.ID, Owner: j.Owner, Needs: needs, Place: j.PlaceUs, Priority: int(j.Priority), First: j.First,
		Inputs: large.String(), IsRow: j.IsRow,
	}
	return &storedJob{job, bytes, where}, nil
}

// checkCode finds out whether the jobs of a version of a definition can start, and reads the definition. It does
// so once for each version.
func (s *Scheduler) checkCode(v *state.View, code shape.Code) {
	if _, known := s.blocked[code]; !known {
		s.blocked[code] = s.codeProblem(v, code)
		s.queue.Block(code, s.blocked[code] != nil)
		s.definitions[code] = s.definitionOf(code)
	}
}

// definitionOf returns the definition of a code, or nil if it cannot be read. codeProblem reports that.
func (s *Scheduler) definitionOf(code shape.Code) *definition.Definition {
	d, _ := s.cfg.Definitions.OfJob(code.Definition, code.Version)
	return d
}

// codeProblem returns why no job of a version of a definition can start: an operator has closed it, or a file is missing.
func (s *Scheduler) codeProblem(v *state.View, code shape.Code) error {
	closed, err := v.ClosedDefinition(code.Definition)
	if err != nil {
		return err
	}
	if closed != nil {
		return errors.New(closed.Text())
	}
	d, err := v.Definition(code.Definition, code.Version)
	if err != nil {
		return err
	}
	return s.cfg.Leases.CheckDefinition(d)
}

// siteRules are the rules of the coordinators for a site. They are compared with ==.
type siteRules struct {
	closed  string // why an operator lets no new jobs run there; may be empty
	access  *state.Access
	rights  uint64      // version of users, groups and access rules; 0 without an access rule and spent budgets
	spentIn state.Month // the present month, if a budget for the site is used up; otherwise 0

	needsGrants bool
	grants      uint64 // version of the rules of definitions

	downtime    downtime
	failedTests string // name@version, with spaces between them
	keyExposed  bool
	owner       string // of a personal site
}

func (s *Scheduler) rulesOf(v *state.View, name string) (siteRules, error) {
	site, err := v.Site(name)
	if err != nil {
		return siteRules{}, err
	}
	accounts := s.cfg.State.Accounts()
	rules := siteRules{closed: site.ClosedText(), rights: accounts.RightsVersion(), keyExposed: site.IsKeyExposed()}
	rules.downtime, rules.failedTests = s.downtimeOf(site), strings.Join(site.FailedTests, " ")
	if rules.owner = site.Owner; site.Owner != "" {
		if v.PersonalSites() == 0 {
			rules.closed = state.PersonalSitesOff
		}
		return rules, nil
	}
	rules.access = accounts.Access(state.Restricted{Kind: command.SetAccess_SITE, Name: name})
	if month := s.month(); accounts.HasSpentBudget(name, month) || accounts.HasSpentBudget("", month) {
		rules.spentIn = month
	} else if rules.access == nil {
		rules.rights = 0
	}
	reads, err := s.cfg.Guard.SiteReads(v, name)
	if reads != nil {
		rules.needsGrants, rules.grants = true, accounts.GrantsVersion()
	}
	return rules, err
}

// applyRules adds rules of the coordinators to a site's own ones.
func (s *Scheduler) applyRules(rules siteRules, site *shape.Site) {
	site.Downtime, site.FailedTests = rules.downtime.at(s.cfg.Now()), strings.Fields(rules.failedTests)
	site.KeyExposed = rules.keyExposed
	if rules.closed != "" {
		closed := *site.Poll
		closed.Drain, closed.Problem = true, rules.closed
		site.Poll = &closed
	}
	if rules.owner != "" {
		site.MayRead = s.cfg.Guard.OwnerReads(rules.owner)
	}
	if name := site.Name; rules.needsGrants {
		site.MayRead = func(code, version string) bool { return s.cfg.State.Accounts().SiteMayRead(name, code, version) }
	}
	if name := site.Name; rules.spentIn != 0 {
		site.OverBudget = func(owner string) string { return s.overBudgetAt(owner, name, rules.spentIn) }
	}
	if rules.access != nil {
		object := auth.Site(site.Name)
		site.MayUse = func(owner string) bool {
			return s.cfg.Guard.Allow(auth.OwnerOf(owner), auth.UseSite, object) == nil
		}
	}
}
