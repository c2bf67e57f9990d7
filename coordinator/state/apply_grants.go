package state

import (
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// grantSites changes which sites may read the drafts of a definition, and its versions while it is restricted.
func (t *tx) grantSites(c *command.GrantSites) *command.Result {
	name, refusal := t.restrictedName(command.SetAccess_DEFINITION, c.Name)
	if refusal != nil {
		return refusal
	}
	for _, site := range slices.Concat(c.Add, c.Remove) {
		if ids.IsPersonal(site) {
			return refuse(command.Result_NOT_FOUND, "a personal site needs no grant: it can already read every "+
				"definition that its owner may read")
		}
		if _, refusal := t.restrictedName(command.SetAccess_SITE, site); refusal != nil {
			return refusal
		}
	}

	rule := t.access(command.SetAccess_DEFINITION, name)
	before := rule.Sites
	rule.Sites = slices.DeleteFunc(uniqueNames(slices.Concat(before, c.Add)), func(site string) bool {
		return slices.Contains(c.Remove, site)
	})
	if len(rule.Sites) > maxNames {
		return refuse(command.Result_TOO_LARGE, "at most %d sites can have access to a definition", maxNames)
	}
	decided := rule.OperatorSites
	if c.ByOperator {
		rule.OperatorSites = uniqueNames(slices.Concat(decided, c.Add, c.Remove))
	}
	if slices.Equal(rule.Sites, before) && len(rule.OperatorSites) == len(decided) {
		return new(command.Result) // repeated
	}
	for _, site := range decided {
		switch {
		case c.ByOperator || slices.Contains(before, site) == slices.Contains(rule.Sites, site):
		case t.principal == command.PrincipalLeader: // the migration must continue
			return new(command.Result)
		default:
			return refuse(command.Result_STOPPED,
				"an operator has decided on the access of site %s to %s; ask an operator to change that", site, name)
		}
	}

	for _, change := range []struct {
		action string
		sites  []string
	}{{"grant", c.Add}, {"revoke", c.Remove}} {
		if len(change.sites) > 0 {
			details := "sites: " + strings.Join(change.sites, ", ")
			t.audit(&AuditEntry{Action: change.action, Kind: "definition", Name: name, Details: details})
		}
	}
	return t.storeAccount(keyAccess(rule.Kind, name), rule)
}

func (t *tx) access(kind command.SetAccess_Kind, name string) *Access {
	rule := &Access{Kind: kind, Name: name}
	t.get(keyAccess(kind, name), rule)
	return rule
}

// IsRestricted reports whether only some users may use the definition or site of a rule, which may be nil.
func (r *Access) IsRestricted() bool { return len(r.GetUsers())+len(r.GetGroups()) > 0 }

// SiteMayRead reports whether a site may read a version of a definition: it is public, or the site has a grant.
func (a *Accounts) SiteMayRead(site, name, version string) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	rule := a.access[Restricted{command.SetAccess_DEFINITION, name}]
	return !ids.IsDraft(version) && !rule.IsRestricted() || slices.Contains(rule.GetSites(), site)
}

// GrantsVersion returns a number that changes when the rule of a definition changes. Each node counts for itself.
func (a *Accounts) GrantsVersion() uint64 {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.grants
}

// GrantedSites returns the sites that have a grant for a definition.
func (a *Accounts) GrantedSites(name string) []string {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.access[Restricted{command.SetAccess_DEFINITION, name}].GetSites()
}
