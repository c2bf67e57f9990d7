package state

import (
	"slices"

	"consort/coordinator/command"
)

func (t *tx) remove(c *command.Remove) *command.Result {
	switch c.Kind {
	case command.Remove_USER:
		return t.removeUser(c.Name)
	case command.Remove_SITE:
		return t.removeSite(c.Name)
	case command.Remove_DEFINITION:
		return t.removeDefinition(c.Name)
	}
	return refuse(command.Result_INVALID, "only users, sites and definitions can be removed")
}

func refuseRemoved(kind, name string) *command.Result {
	return refuse(command.Result_REFUSED, "the %s %s was removed, and its name cannot be used again", kind, name)
}

// removeUser keeps the name, and what recognises the person at a login or an import: otherwise these could make a new
// account. Access rules keep the name too, because a rule without names would allow everybody.
func (t *tx) removeUser(name string) *command.Result {
	u, used := new(User), new(Usage)
	switch {
	case !ValidUser(name) || !t.get(keyUser(name), u):
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", name)
	case u.RemovedUs > 0:
		return new(command.Result) // repeated
	case isOperator(u) && !t.hasOtherOperator(name):
		return refuse(command.Result_REFUSED, "%s is the only operator; make somebody else an operator first", name)
	case t.get(keyUsage(name), used) && used.Jobs+used.Waiting > 0:
		return refuse(command.Result_REFUSED, "%s has %d jobs that wait or run; wait for them, or abort them first", name,
			used.Jobs+used.Waiting)
	}
	t.audit(&AuditEntry{Action: "remove", Kind: "user", Name: name, User: name})
	for _, site := range u.Sites {
		t.removeSite(site)
	}
	t.releaseCredentials(name, u.Credentials...)
	return t.storeAccount(keyUser(name), &User{
		Name: name, CreatedUs: u.CreatedUs, RemovedUs: t.now, Disabled: true,
		OidcSubject: u.OidcSubject, MoreOidcSubjects: u.MoreOidcSubjects, Application: u.Application, Former: u.Former,
	})
}

// removeSite keeps the keys, with which the site has signed provenance.
func (t *tx) removeSite(name string) *command.Result {
	if r := t.revokeSite(&command.RevokeSite{Name: name}); r.Code != command.Result_OK {
		return r
	}
	s := t.site(name)
	if s.RemovedUs > 0 {
		return new(command.Result) // repeated
	}
	if len(s.TokenSha256) > 0 { // it was invited again after its revocation
		t.delete(keySiteToken(s.TokenSha256))
	}
	s.TokenSha256, s.TokenExpiresUs, s.RemovedUs = nil, 0, t.now
	t.saveSite(s)
	t.audit(&AuditEntry{Action: "remove", Kind: "site", Name: name})
	return new(command.Result)
}

// removeDefinition keeps all versions, which the pages and the provenance of their jobs need.
func (t *tx) removeDefinition(given string) *command.Result {
	name, refusal := t.restrictedName(command.SetAccess_DEFINITION, given)
	switch {
	case refusal != nil:
		return refusal
	case t.isRemovedDefinition(name):
		return new(command.Result) // repeated
	}
	t.put(keyClosed(name), &ClosedDefinition{Name: name, ClosedUs: t.now, ByOperator: true, Removed: true})
	t.audit(&AuditEntry{Action: "remove", Kind: "definition", Name: name})
	t.events = append(t.events, Event{Kind: DefinitionEvent, Definition: name})
	return new(command.Result)
}

func (t *tx) isRemovedDefinition(name string) bool {
	d := new(ClosedDefinition)
	return t.get(keyClosed(name), d) && d.Removed
}

// Sites returns all sites but the removed and the disconnected ones, by name.
func (v *View) Sites() ([]*Site, error) {
	all, err := readAll[Site](v, newKey(tagSite))
	return slices.DeleteFunc(all, (*Site).IsDisconnected), err
}
