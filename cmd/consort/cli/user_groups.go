package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"consort/shared/userapi"
)

// changeUser changes a user, and prints which groups and roles were added and removed.
func (a *App) changeUser(ctx context.Context, c *userapi.Client, name string, change userapi.SaveUser) (err error) {
	changesGroups := change.Groups != nil || change.AddGroups != nil || change.RemoveGroups != nil
	var before *userapi.Account
	if changesGroups || change.Roles != nil {
		if before, err = c.Account(ctx, name); err != nil {
			return err
		}
	}
	if err := c.ChangeUser(ctx, name, change); err != nil {
		return err
	}
	a.notify("User %s is changed.", name)

	if change.Roles != nil {
		a.reportNames("Roles", before.Roles, *change.Roles)
	}
	if !changesGroups {
		return nil
	}
	after, err := c.Account(ctx, name)
	if err != nil {
		a.notify("The groups of %s cannot be read: %v", name, err)
		return nil
	}
	a.reportNames("Groups", before.Groups, after.Groups)
	a.reportProviderGroups(&after.User)
	return nil
}

// reportNames prints a list, and how it has changed.
func (a *App) reportNames(what string, before, after []string) {
	without := func(names, others []string) string {
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
		return strings.Join(names, ", ")
	}
	var changes []string
	if added := without(after, before); added != "" {
		changes = append(changes, "added: "+added)
	}
	if removed := without(before, after); removed != "" {
		changes = append(changes, "removed: "+removed)
	}
	list, changed := strings.Join(after, ", "), strings.Join(changes, "; ")
	a.notify("%s: %s (%s).", what, safeLine(cmp.Or(list, "none")), safeLine(cmp.Or(changed, "as before")))
}

// reportProviderGroups prints which memberships of a user come from logins, and until when.
func (a *App) reportProviderGroups(u *userapi.User) {
	for _, g := range u.ProviderGroups {
		format := "The membership in %s from %s lasts until %s UTC. Only a login there renews or ends it."
		if g.Lapsed {
			format = "The membership in %s from %s lapsed at %s UTC. A new login there renews it."
		}
		a.notify(format, safeLine(g.Group), safeLine(g.Provider), timeText(g.Until))
	}
}
