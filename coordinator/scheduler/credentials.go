package scheduler

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/shape"
	"consort/coordinator/state"
)

func (s *Scheduler) credentialsOf(owner string) []*command.Credential {
	return s.cfg.State.Accounts().User(owner).GetCredentials()
}

// withCredentials returns the needs of a job with the present credentials of its owner.
func (s *Scheduler) withCredentials(needs *shape.Needs) *shape.Needs {
	return needs.WithCredentials(s.credentialsOf(needs.Owner()))
}

// queuedNeeds is withCredentials for a job of the queue. It remembers them for reviewCredentials. The caller holds mu.
func (s *Scheduler) queuedNeeds(needs *shape.Needs) *shape.Needs {
	if !needs.HasURLs() {
		return needs
	}
	owner := needs.Owner()
	if _, known := s.credentials[owner]; !known {
		s.credentials[owner] = s.credentialsOf(owner)
	}
	return s.withCredentials(needs)
}

// reviewCredentials updates the jobs of owners whose credentials have changed. It reports whether there are such jobs.
func (s *Scheduler) reviewCredentials() bool {
	changed := map[string]bool{}
	for owner, before := range s.credentials {
		isSame := func(a, b *command.Credential) bool { return proto.Equal(a, b) }
		if !slices.EqualFunc(before, s.credentialsOf(owner), isSame) {
			changed[owner] = true
			delete(s.credentials, owner)
		}
	}
	if len(changed) == 0 {
		return false
	}
	jobs := map[string]struct{}{}
	s.eachQueued(func(j *state.ActiveJob) {
		if changed[j.Owner] {
			jobs[j.ID] = struct{}{}
		}
	})
	return len(s.update(jobs)) > 0
}
