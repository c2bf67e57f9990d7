package state

import (
	"cmp"
	"fmt"
	"slices"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/usertext"
)

// Limits of budgets.
const (
	maxBudgets      = 200     // of one group
	maxBudgetMonths = 20 * 12 // of its period
)

// setBudget adds, replaces or removes a budget of a group.
func (t *tx) setBudget(c *command.SetBudget) *command.Result {
	g := t.groupOrNil(usertext.Clip(c.Group, maxText))
	if g == nil && (c.Group == GroupUsers || c.Group == GroupAnonymous) {
		g = &Group{Name: c.Group, CreatedUs: t.now}
	}
	if g == nil {
		return refuse(command.Result_NOT_FOUND, "there is no group %.64q", c.Group)
	}
	b := &Budget{Site: c.Site, After: c.After, Before: c.Before, CoreMs: c.CoreMs}
	i, exists := slices.BinarySearchFunc(g.Budgets, b, func(a, b *Budget) int {
		return cmp.Or(cmp.Compare(a.After, b.After), cmp.Compare(a.Before, b.Before), cmp.Compare(a.Site, b.Site))
	})
	if exists {
		g.Budgets = slices.Delete(g.Budgets, i, i+1)
	}

	entry := &AuditEntry{Action: "remove budget", Kind: "group", Name: g.Name,
		Details: fmt.Sprintf("%v to %v at %s", Month(b.After), Month(b.Before-1), cmp.Or(b.Site, "all sites"))}
	if !c.Remove {
		if refusal := t.checkBudget(g, b); refusal != nil {
			return refusal
		}
		b.UsedUp = t.isUsedUp(g, b)
		g.Budgets = slices.Insert(g.Budgets, i, b)
		entry.Action, entry.Details = "set budget", fmt.Sprintf("%.15g core hours, %s", b.CoreHours(), entry.Details)
	} else if !exists {
		return refuse(command.Result_NOT_FOUND, "the group %s has no budget with this period and site", g.Name)
	}
	t.audit(entry)
	return t.storeAccount(keyGroup(g.Name), g)
}

func (t *tx) checkBudget(g *Group, b *Budget) *command.Result {
	switch {
	case b.CoreMs < 0:
		return refuse(command.Result_INVALID, "a budget cannot be negative")
	case b.After < 0 || b.Before <= b.After || b.Before > int32(EndOfTime) || b.Before-b.After > maxBudgetMonths:
		return refuse(command.Result_INVALID, "the period of a budget must have 1 to %d months", maxBudgetMonths)
	case b.Site != "" && (!ids.ValidName(b.Site) || t.site(b.Site) == nil):
		return refuse(command.Result_NOT_FOUND, "there is no site %.64q", b.Site)
	case b.Site != "" && t.site(b.Site).RemovedUs > 0:
		return refuseRemoved("site", b.Site)
	case len(g.Budgets) >= maxBudgets:
		return refuse(command.Result_INVALID, "a group can have at most %d budgets; remove one that has ended", maxBudgets)
	}
	return nil
}

// reviewBudgets notes which budgets of a group are used up, after its use at a site has changed.
func (t *tx) reviewBudgets(group, site string) {
	g, changed := t.groupOrNil(group), false
	for _, b := range g.GetBudgets() {
		if (b.Site == "" || b.Site == site) && b.UsedUp != t.isUsedUp(g, b) {
			b.UsedUp, changed = !b.UsedUp, true
		}
	}
	if changed {
		t.storeAccount(keyGroup(group), g)
	}
}

func (t *tx) isUsedUp(g *Group, b *Budget) bool {
	return b.usedMs(g, func(k key, y *YearOfUse) { t.get(k, y) }) >= b.CoreMs
}
