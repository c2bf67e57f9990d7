package scheduler

import (
	"consort/coordinator/auth"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/ids"
)

// A job is not in the queue while the access rule of its code does not allow its owner. It gets its old place back when
// that is over. The rule of a site is part of the site's answer to a shape; see applyRules.

// codeUse stands for the jobs of one owner and one definition.
type codeUse struct{ owner, definition string }

// admissions says what was decided for the jobs of a codeUse since the last review. It can be both.
type admissions struct{ someAdmitted, someRefused bool }

func (s *Scheduler) admit(use codeUse) error {
	return s.cfg.Guard.Admit(use.owner, auth.Definition(use.definition))
}

// isAdmitted reports whether a job may be in the queue, and remembers that for reviewAdmitted. The caller holds mu.
func (s *Scheduler) isAdmitted(j *state.ActiveJob) bool {
	if ids.IsScript(j.Definition) { // it has no access rule
		return true
	}
	use := codeUse{j.Owner, j.Definition}
	decided, isAdmitted := s.admitted[use], s.admit(use) == nil
	s.admitted[use] = admissions{decided.someAdmitted || isAdmitted, decided.someRefused || !isAdmitted}
	return isAdmitted
}

// reviewAdmitted updates the jobs whose owners have lost or got the right to their codes. It reports whether jobs came
// back to the queue.
func (s *Scheduler) reviewAdmitted() bool {
	changed := map[codeUse]bool{}
	for use, decided := range s.admitted {
		isAdmitted := s.admit(use) == nil
		if isAdmitted && decided.someRefused || !isAdmitted && decided.someAdmitted {
			changed[use] = true
			delete(s.admitted, use)
		}
	}
	if len(changed) == 0 {
		return false
	}
	jobs := map[string]struct{}{}
	s.eachQueued(func(j *state.ActiveJob) {
		if changed[codeUse{j.Owner, j.Definition}] {
			jobs[j.ID] = struct{}{}
		}
	})
	return len(s.update(jobs)) > 0
}

// explainLapse returns why a job waits that a site would run if its owner's membership had not lapsed, or "".
func (s *Scheduler) explainLapse(online *survey, needs *shape.Needs) string {
	for _, site := range online.sites {
		if site.MayUse == nil {
			continue
		}
		refusal := s.cfg.Guard.Admit(needs.Owner(), auth.Site(site.Name))
		site.MayUse = nil
		if auth.IsLapsed(refusal) && needs.Refusal(&site) == nil {
			return auth.WaitReason(refusal)
		}
	}
	return ""
}
