package scheduler

import (
	"maps"

	"consort/coordinator/state"
)

// The jobs of a disabled user are not in the queue. They get their old places back when the user is enabled again.

// ownerDisabled is the explanation for such a job.
const ownerDisabled = "the account of its owner is disabled; the job waits until an operator enables the account again"

// isDisabled reports whether the jobs of an owner wait, and remembers that for reviewOwners. The caller holds mu.
func (s *Scheduler) isDisabled(owner string) bool {
	disabled := s.cfg.State.Accounts().User(owner).GetDisabled()
	if disabled {
		s.disabled[owner] = true
	}
	return disabled
}

// reviewOwners updates the jobs of users who were disabled or enabled. It reports whether jobs came back to the queue.
func (s *Scheduler) reviewOwners() bool {
	before := s.disabled
	s.disabled = s.cfg.State.Accounts().DisabledUsers()
	if maps.Equal(before, s.disabled) {
		return false
	}
	jobs := map[string]struct{}{}
	s.eachQueued(func(j *state.ActiveJob) {
		if before[j.Owner] != s.disabled[j.Owner] {
			jobs[j.ID] = struct{}{}
		}
	})
	return len(s.update(jobs)) > 0
}
