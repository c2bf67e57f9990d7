package state

import (
	"cmp"
	"slices"
	"time"
)

// CoreHours returns the size of the budget.
func (b *Budget) CoreHours() float64 { return float64(b.CoreMs) / MsPerHour }

// Covers reports whether a month is in the period of the budget.
func (b *Budget) Covers(m Month) bool { return m >= Month(b.After) && m < Month(b.Before) }

// usedMs returns the core time that counts against the budget. read reads a record, if it exists.
func (b *Budget) usedMs(g *Group, read func(key, *YearOfUse)) (used int64) {
	table, after, before := sumsOfGroups, Month(b.After), Month(b.Before)
	if g.SharedMonth > 0 {
		after = max(after, MonthOf(time.UnixMicro(g.CreatedUs)))
	}
	if b.Site != "" {
		table = sumsOfGroupsAtSite
	}
	for year := after.year(); year <= (before - 1).year(); year++ {
		y := new(YearOfUse)
		read(table.key(year, Names{OfGroup: g.Name, OfSite: b.Site}), y)
		for _, u := range y.between(after, before) {
			used += u[SumCoreMs]
		}
	}
	return used
}

// BudgetUsed returns how many core milliseconds of its budget a group has used.
func (v *View) BudgetUsed(g *Group, b *Budget) (ms int64, err error) {
	ms = b.usedMs(g, func(k key, y *YearOfUse) {
		_, readErr := readRecord(v.txn, k, y)
		err = cmp.Or(err, readErr)
	})
	return ms, err
}

// spentBudget returns a budget for a site that is used up, or nil. No site means all sites together.
func (g *Group) spentBudget(site string, now Month) *Budget {
	for _, b := range g.GetBudgets() {
		if b.UsedUp && b.Site == site && b.Covers(now) {
			return b
		}
	}
	return nil
}

// noteSpent updates Accounts.spent. The caller holds mu.
func (a *Accounts) noteSpent(g *Group) {
	delete(a.spent, g.Name)
	if slices.ContainsFunc(g.Budgets, (*Budget).GetUsedUp) {
		a.spent[g.Name] = g
	}
}

// Budgets returns the group for which the jobs of an owner count, and its budgets.
func (a *Accounts) Budgets(owner string) (group string, budgets []*Budget) {
	group, _ = a.FairGroup(owner)
	a.mu.RLock()
	defer a.mu.RUnlock()
	return group, a.groups[group].GetBudgets()
}

// SpentBudget returns the group of an owner, and a budget for a site that it has used up, or nil. No site means all
// sites together.
func (a *Accounts) SpentBudget(owner, site string, now Month) (group string, b *Budget) {
	group, _ = a.FairGroup(owner)
	a.mu.RLock()
	defer a.mu.RUnlock()
	return group, a.spent[group].spentBudget(site, now)
}

// HasSpentBudget reports whether some group has used up a budget for a site.
func (a *Accounts) HasSpentBudget(site string, now Month) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for _, g := range a.spent {
		if g.spentBudget(site, now) != nil {
			return true
		}
	}
	return false
}

// OwnersOverBudget returns the owners whose group has used up a budget for all sites.
func (a *Accounts) OwnersOverBudget(now Month) []string {
	if !a.HasSpentBudget("", now) {
		return nil
	}
	owners := []string{""}
	for _, u := range a.Users() {
		owners = append(owners, u.Name)
	}
	return slices.DeleteFunc(owners, func(owner string) bool {
		_, b := a.SpentBudget(owner, "", now)
		return b == nil
	})
}
