package move

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"consort/shared/userapi"
)

const (
	allCodesRole  = "all"
	allCodesGroup = "opus-all"
)

func (m *mover) readRights(ctx context.Context) error {
	groups, err := m.To.Groups(ctx)
	if err != nil {
		return fmt.Errorf("read the groups: %w", err)
	}
	rules, err := m.To.AccessRules(ctx)
	if err != nil {
		return fmt.Errorf("read the access rules: %w", err)
	}
	m.groups, m.rules = map[string]userapi.Group{}, map[string]userapi.Access{}
	for _, g := range groups.Groups {
		m.groups[g.Name] = g
	}
	for _, r := range rules.Rules {
		if r.Kind == "definition" {
			m.rules[r.Name] = r
		}
	}
	return nil
}

func (m *mover) addGroup(ctx context.Context, name, title string) error {
	if _, exists := m.groups[name]; exists || m.DryRun {
		return nil
	}
	if err := m.To.AddGroup(ctx, userapi.SaveGroup{Name: name, Title: &title}); err != nil {
		return fmt.Errorf("add the group %s: %w", name, err)
	}
	return nil
}

// limitJobs gives NJOBS_MAX to the group users, unless that has a limit.
func (m *mover) limitJobs(ctx context.Context) error {
	limit := m.From.Settings.MaxJobs
	group, exists := m.groups["users"]
	if limit == 0 || limit == group.MaxJobs {
		return nil
	} else if group.MaxJobs != 0 {
		m.note("group", "users", "the group keeps its current job limit, although NJOBS_MAX is %d in the OPUS settings", limit)
		return nil
	}
	m.note("group", "users", "the group gets a limit of %d waiting or running jobs per user, from NJOBS_MAX. The "+
		"limit applies to the jobs of all codes together", limit)
	switch {
	case m.DryRun:
		return nil
	case exists:
		return m.To.ChangeGroup(ctx, "users", userapi.SaveGroup{MaxJobs: &limit})
	}
	return m.To.AddGroup(ctx, userapi.SaveGroup{Name: "users", MaxJobs: &limit})
}

func (m *mover) restrictAll(ctx context.Context) error {
	for _, old := range slices.Sorted(maps.Keys(m.codes)) {
		c := m.codes[old]
		if !c.exists || !m.From.Settings.CheckPermissions {
			continue
		}
		if err := m.restrict(ctx, c); isRefusal(err) {
			m.leaveOut(&m.Users, "code", old, fmt.Sprintf("the code's users have no access to it, because its "+
				"access rule could not be set: %v", err))
		} else if err != nil {
			return err
		}
		if c.runnable {
			m.Restricted = append(m.Restricted, c.name)
		}
	}
	return nil
}

// close gives a definition a first rule, so that it is not open to everybody until restrict has run.
func (m *mover) close(ctx context.Context, c *code) error {
	if rule := m.rules[c.name]; !m.From.Settings.CheckPermissions || len(rule.Users)+len(rule.Groups) > 0 {
		return nil
	}
	return m.setRule(ctx, userapi.Access{Name: c.name, Groups: []string{allCodesGroup}, Ahead: !c.exists})
}

// restrict lets those use a code who had its role. The rule keeps the users and groups that did not come from OPUS.
func (m *mover) restrict(ctx context.Context, c *code) error {
	users, groups := map[string]bool{}, map[string]bool{}
	for _, name := range m.rules[c.name].Users {
		users[name] = true
	}
	for _, name := range m.rules[c.name].Groups {
		groups[name] = true
	}
	groups[allCodesGroup] = true
	for _, a := range m.From.Settings.Applications {
		if name := m.applications[a.Token]; name != "" && slices.Contains(m.codesOf(a), c.name) {
			groups[name] = true
		}
	}
	anonymous := false
	for _, a := range m.accounts {
		hasRole := slices.Contains(a.Roles, c.old)
		if name := m.owners[a.Login]; isAnonymous(a.Login) {
			anonymous = anonymous || hasRole || slices.Contains(a.Roles, allCodesRole)
		} else if name != "" && !m.isApplication(a.Token) {
			users[name] = hasRole
		}
	}
	groups["anonymous"] = anonymous
	old, rule := m.rules[c.name], userapi.Access{Name: c.name, Users: trueKeys(users), Groups: trueKeys(groups)}
	if c.hadRule {
		before, after := slices.Concat(old.Users, old.Groups), slices.Concat(rule.Users, rule.Groups)
		if added := without(after, before); len(added) > 0 {
			m.note("code", c.old, "its access rule follows the roles in OPUS, and now also allows: %s", some(added))
		}
		if removed := without(before, after); len(removed) > 0 {
			m.note("code", c.old, "its access rule follows the roles in OPUS, and no longer lists: %s", some(removed))
		}
	}
	return m.setRule(ctx, rule)
}

func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}

func (m *mover) setRule(ctx context.Context, rule userapi.Access) error {
	old := m.rules[rule.Name]
	if m.DryRun || slices.Equal(old.Users, rule.Users) && slices.Equal(old.Groups, rule.Groups) {
		return nil
	}
	rule.Kind = "definition"
	if err := m.To.SetAccess(ctx, rule); err != nil {
		return fmt.Errorf("set the access rule of %s: %w", rule.Name, err)
	}
	m.rules[rule.Name] = rule
	return nil
}

func trueKeys(set map[string]bool) []string {
	maps.DeleteFunc(set, func(_ string, in bool) bool { return !in })
	return slices.Sorted(maps.Keys(set))
}
