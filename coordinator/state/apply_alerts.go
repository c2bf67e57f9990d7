package state

import (
	"cmp"
	"maps"
	"slices"

	"consort/coordinator/command"
)

func (t *tx) setAlerts(c *command.SetAlerts) *command.Result {
	u := new(User)
	if !ValidUser(c.User) || !t.get(keyUser(c.User), u) {
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", c.User)
	}
	if c.Alerts != "" && c.Alerts != NotifyMail && c.Alerts != NotifyWebhook {
		return refuse(command.Result_INVALID, "alerts can be sent only by %s or %s", NotifyMail, NotifyWebhook)
	}
	u.Alerts = c.Alerts
	return t.saveAccount(keyUser(u.Name), u)
}

// UsersWithAlerts returns the users who want to hear of what needs attention, by name.
func (a *Accounts) UsersWithAlerts() []*User {
	a.mu.RLock()
	defer a.mu.RUnlock()
	found := slices.DeleteFunc(slices.Collect(maps.Values(a.users)), func(u *User) bool { return u.Alerts == "" })
	slices.SortFunc(found, func(x, y *User) int { return cmp.Compare(x.Name, y.Name) })
	return found
}
