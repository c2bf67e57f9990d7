package scheduler

import (
	"maps"

	"consort/coordinator/state"
	"consort/shared/usagetext"
)

// The jobs of an owner without free core hours stay in the queue, which passes over them: unlike a budget, the free
// hours change with every job that starts or ends.

// reviewHours tells the queue how many core hours the owners with changes have free. It reports whether jobs can start
// again. The caller holds mu.
func (s *Scheduler) reviewHours() (more bool) {
	owners := s.cfg.Changes.takeOwners()
	maps.Copy(owners, s.changedOwners)
	s.changedOwners = map[string]struct{}{}
	for owner := range owners {
		h, err := s.monthlyHours(owner)
		switch {
		case err != nil:
			s.cfg.Logger.Error("cannot read the core hours of a user", "user", owner, "error", err)
		case h.LimitMs == 0:
			more = s.queue.UnlimitHours(owner) || more
		default:
			more = s.queue.SetFreeHours(owner, h.FreeMs(), maps.Keys(s.granted)) || more
		}
	}
	return more
}

func (s *Scheduler) monthlyHours(owner string) (h state.MonthlyHours, err error) {
	accounts := s.cfg.State.Accounts()
	if accounts.MaxCoreMs(owner) == 0 {
		return h, nil
	}
	err = s.cfg.State.View(func(v *state.View) (err error) {
		h, err = v.MonthlyHours(accounts, owner, s.month())
		return err
	})
	return h, err
}

// explainHours says that a job waits for its owner's core hours, or is "". It names no amount, because portals and the
// readers of a shared job get it, too.
func (s *Scheduler) explainHours(owner string, wanted []string) string {
	h, err := s.monthlyHours(owner)
	if err != nil || h.LimitMs == 0 || h.FreeMs() > 0 || state.IsOnlyPersonal(wanted) {
		return ""
	}

	whose := "its owner's monthly core hours"
	if owner == "" {
		whose = "the monthly core hours that guests share"
	}
	if h.IsUsedUp() {
		return whose + " are used up; the job waits until " + usagetext.Day((h.Month + 1).Start()) +
			", or until an operator raises the limit"
	}
	return "the rest of " + whose + " is reserved for jobs that are at sites, each for its whole time limit; the job " +
		"waits until they end"
}
