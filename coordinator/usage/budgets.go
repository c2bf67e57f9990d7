package usage

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/usagetext"
	"consort/shared/userapi"
)

const (
	warnPercent  = 80
	maxCoreHours = 1e11
)

// SetBudget gives a group a budget. It replaces a budget with the same site and period.
func (s *Service) SetBudget(ctx context.Context, p auth.Principal, group string, b userapi.SetBudget) error {
	return s.changeBudget(ctx, p, b, &command.SetBudget{Group: group, Site: b.Site})
}

// RemoveBudget removes the budget of a group that has the site and the period of b.
func (s *Service) RemoveBudget(ctx context.Context, p auth.Principal, group string, b userapi.SetBudget) error {
	return s.changeBudget(ctx, p, b, &command.SetBudget{Group: group, Site: b.Site, Remove: true})
}

// MayChangeBudgets returns why p may not change budgets, or nil.
func (s *Service) MayChangeBudgets(p auth.Principal) error {
	return s.Guard.Allow(p, auth.ManageAccounts, auth.Cluster)
}

func (s *Service) changeBudget(ctx context.Context, p auth.Principal, b userapi.SetBudget, c *command.SetBudget) error {
	if err := s.MayChangeBudgets(p); err != nil {
		return err
	}
	after, err := ParseMonth("after", b.After)
	if err != nil {
		return err
	}
	before, err := ParseMonth("before", b.Before)
	if err != nil {
		return err
	}
	c.After, c.Before = int32(after), int32(before)
	if !c.Remove {
		if b.CoreHours == nil || !(*b.CoreHours >= 0 && *b.CoreHours <= maxCoreHours) {
			return fmt.Errorf("%w: a budget needs a number of core hours from 0 to %.0f", command.ErrInvalid, maxCoreHours)
		}
		c.CoreMs = int64(math.Round(*b.CoreHours * state.MsPerHour))
	}
	_, err = command.Do(ctx, s.Log, p.Command(c))
	return err
}

// Budgets returns the budgets that p may see, by group and period: those of its groups, and those for its sites.
func (s *Service) Budgets(ctx context.Context, p auth.Principal) (found []userapi.Budget, err error) {
	err = s.view(ctx, func(v *state.View) error {
		r, err := s.Rights(p)
		if err != nil {
			return err
		}
		own, _ := s.State.Accounts().FairGroup(p.Owner())
		found, err = s.findBudgets(v, func(group string, b *state.Budget) bool {
			return r.All || group == own || slices.Contains(r.Groups, group) || slices.Contains(r.Sites, b.Site)
		})
		return err
	})
	return found, err
}

// Attention returns a line for each group and site whose jobs have to wait for a budget.
func (s *Service) Attention(context.Context) (lines []userapi.Attention, err error) {
	month := state.MonthOf(s.Now())
	for _, g := range s.State.Accounts().Groups() {
		seen := map[string]bool{} // periods can overlap
		for _, b := range g.Budgets {
			if !b.UsedUp || !b.Covers(month) || seen[b.Site] {
				continue
			}
			seen[b.Site] = true
			effect := "The group's new jobs wait until that period ends. Running jobs continue."
			if b.Site != "" {
				effect = "The group's new jobs run only at other sites until that period ends. Running jobs continue."
			}
			lines = append(lines, userapi.Attention{
				Kind: "budget", Urgency: userapi.Soon, Group: g.Name, Site: b.Site, Title: usedUpText(g.Name, b), Effect: effect,
				Action: "Decide whether the group should get more core hours. Operators raise a budget on the page " +
					"Usage, or with consort budget set.",
				Link: "/usage#budgets",
			})
		}
	}
	return lines, nil
}

func (s *Service) findBudgets(v *state.View, wanted func(string, *state.Budget) bool) ([]userapi.Budget, error) {
	found := []userapi.Budget{}
	for _, g := range s.State.Accounts().Groups() {
		for _, b := range g.Budgets {
			if !wanted(g.Name, b) {
				continue
			}
			used, err := v.BudgetUsed(g, b)
			if err != nil {
				return nil, err
			}
			found = append(found, budgetView(g.Name, b, used, s.Now()))
		}
	}
	return found, nil
}

// InForce returns the budgets against which new jobs of p count now, and then its monthly core hours. They only
// inform, so errors leave them out.
func (s *Service) InForce(p auth.Principal) (found []userapi.Budget) {
	accounts := s.State.Accounts()
	own, budgets := accounts.Budgets(p.Owner())
	if len(budgets) == 0 && accounts.MaxCoreMs(p.Owner()) == 0 {
		return nil
	}
	if s.Guard.Allow(p, auth.CreateJob, auth.Cluster) != nil ||
		s.Guard.Allow(p, auth.ReadOwnAccount, auth.Cluster) != nil {
		return nil
	}
	month := state.MonthOf(s.Now())
	_ = s.State.View(func(v *state.View) (err error) {
		found, err = s.findBudgets(v, func(group string, b *state.Budget) bool { return group == own && b.Covers(month) })
		if err != nil {
			return err
		}
		h, err := v.MonthlyHours(accounts, p.Owner(), month)
		if monthly := MonthlyBudget(h); monthly != nil && err == nil {
			found = append(found, *monthly)
		}
		return err
	})
	return found
}

// Warnings returns a sentence for each budget of InForce that is nearly or fully used up.
func (s *Service) Warnings(p auth.Principal) (texts []string) {
	for _, b := range s.InForce(p) {
		if b.NeedsWarning() {
			texts = append(texts, b.Text)
		}
	}
	return texts
}

func budgetView(group string, b *state.Budget, usedMs int64, now time.Time) userapi.Budget {
	view := userapi.Budget{
		Group: group, Site: b.Site, After: state.Month(b.After).Start(), Before: state.Month(b.Before).Start(),
		CoreHours: b.CoreHours(), UsedCoreHours: hours(usedMs), LeftCoreHours: hours(max(0, b.CoreMs-usedMs)),
		State: userapi.BudgetOpen,
	}
	percent := usagetext.Percent(&view)
	view.Text = fmt.Sprintf("the group %s has used %d %% of %s; %s are left", group, percent, describe(b),
		usagetext.Hours(view.LeftCoreHours))
	switch {
	case now.Before(view.After):
		view.State = userapi.BudgetFuture
	case !now.Before(view.Before):
		view.State = userapi.BudgetEnded
	case usedMs >= b.CoreMs:
		view.State, view.Text = userapi.BudgetUsedUp, usedUpText(group, b)+"; new jobs wait"
		if b.Site != "" {
			view.Text += ", unless another site runs them"
		}
	default:
		if percent >= warnPercent {
			view.State = userapi.BudgetLow
		}
		passed, period := now.Sub(view.After), view.Before.Sub(view.After)
		if lasts := float64(passed) * float64(b.CoreMs) / float64(usedMs); lasts < float64(period) {
			view.RunsOut = view.After.Add(time.Duration(lasts)).Truncate(time.Second)
		}
	}
	return view
}

// usedUpText says that a group has used up a budget.
func usedUpText(group string, b *state.Budget) string {
	return "the group " + group + " has used up " + describe(b)
}

func describe(b *state.Budget) string {
	text := "its budget of " + usagetext.Hours(b.CoreHours()) + " core hours"
	if b.Site != "" {
		text += " at " + b.Site
	}
	return text + " for " + usagetext.Period(state.Month(b.After).Start(), state.Month(b.Before).Start())
}
