package scheduler

import (
	"maps"

	"consort/coordinator/state"
	"consort/shared/usagetext"
)

// The jobs of a disabled user are not in the queue, nor those of a group that has used up its budget for all sites. They
// get their old places back when that is over.

// whyStopped returns why no job of an owner can start, or "".
func (s *Scheduler) whyStopped(owner string) string {
	if s.cfg.State.Accounts().User(owner).GetDisabled() {
		return "its owner's account is disabled; the job waits until an operator enables the account again"
	}
	if over := s.overBudget(owner, "", s.month()); over != "" && !s.cfg.State.Accounts().HasSites(owner) {
		return over + "; the job waits until that period ends, or an operator raises the budget"
	}
	return ""
}

// overBudget says that the group of an owner has used up a budget for a site, or is "". No site means all together.
// It names neither group nor amount, because portals and the readers of a shared job get it, too.
func (s *Scheduler) overBudget(owner, site string, month state.Month) string {
	_, budget := s.cfg.State.Accounts().SpentBudget(owner, site, month)
	if budget == nil {
		return ""
	}
	period := usagetext.Period(state.Month(budget.After).Start(), state.Month(budget.Before).Start())
	return "the group of the job's owner has used up its budget for " + period
}

// overBudgetAt is overBudget for a shared site. The jobs of an owner with personal sites stay in the queue, so each
// shared site checks the budget for all of them.
func (s *Scheduler) overBudgetAt(owner, site string, month state.Month) string {
	if over := s.overBudget(owner, site, month); over != "" || !s.cfg.State.Accounts().HasSites(owner) {
		return over
	}
	return s.overBudget(owner, "", month)
}

func (s *Scheduler) month() state.Month { return state.MonthOf(s.cfg.Now()) }

// isStopped reports whether the jobs of an owner wait, and remembers that for reviewOwners. The caller holds mu.
func (s *Scheduler) isStopped(owner string) bool {
	stopped := s.whyStopped(owner) != ""
	if _, known := s.stopped[owner]; stopped && !known {
		s.stopped[owner] = false
	}
	return stopped
}

// reviewOwners updates the jobs of owners who were stopped, or are not any more. It reports whether jobs came back to
// the queue.
func (s *Scheduler) reviewOwners() bool {
	accounts, before := s.cfg.State.Accounts(), s.stopped
	s.rights, s.stopped = accounts.RightsVersion(), accounts.DisabledUsers()
	for owner := range s.queue.Owners() { // a limit may have changed, or the month
		s.changedOwners[owner] = struct{}{}
	}
	for _, owner := range accounts.OwnersOverBudget(s.month()) {
		if !accounts.HasSites(owner) {
			s.stopped[owner] = true
		}
	}
	if maps.Equal(before, s.stopped) {
		return false
	}
	jobs := map[string]struct{}{}
	s.eachQueued(func(j *state.ActiveJob) {
		if all, some := before[j.Owner]; all != s.stopped[j.Owner] || some != all {
			jobs[j.ID] = struct{}{}
		}
	})
	return len(s.update(jobs)) > 0
}
