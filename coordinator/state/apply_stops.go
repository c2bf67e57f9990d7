package state

import (
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/shared/definition"
)

// checkStops refuses an upload with which an author would get around an operator.
func (t *tx) checkStops(c *command.PublishDefinition, versions []*Definition) *command.Result {
	if c.ByOperator || t.principal == command.PrincipalLeader {
		return nil
	}
	if problem := StopProblem(c.Digest, versions); problem != "" {
		return refuse(command.Result_STOPPED, "%s", problem)
	}
	freed := t.name(c.Name).FreedAliases
	for _, alias := range c.Aliases {
		if slices.Contains(freed, strings.ToLower(alias)) {
			return refuse(command.Result_STOPPED, "the alias %s was taken from %s by an operator; remove it from "+
				"aliases in the definition", alias, c.Name)
		}
	}
	return nil
}

// StopProblem returns why only an operator may add files with a digest to these versions, or "". If an operator has
// withdrawn the last upload or the last published version, a new version could be the same code with another number.
func StopProblem(digest string, versions []*Definition) string {
	var last, lastPublished *Definition
	for _, d := range versions {
		if d.WithdrawnByOperator && d.Digest == digest {
			return "these are the files of a withdrawn version: " + d.Notice()
		}
		if d.PublishedUs > last.GetPublishedUs() {
			last = d
		}
		if d.PublishedUs > lastPublished.GetPublishedUs() && !d.IsDraft() && !d.IsWaiting() {
			lastPublished = d
		}
	}
	for _, d := range []*Definition{lastPublished, last} {
		if d.GetWithdrawnByOperator() {
			return d.Notice() + "; ask an operator to publish the next version, or to undo that"
		}
	}
	return ""
}

// freeAlias ends an alias. The versions that name it do not change.
func (t *tx) freeAlias(c *command.FreeAlias) *command.Result {
	if !definition.ValidAlias(c.Alias) {
		return refuse(command.Result_NOT_FOUND, "there is no alias %.64q", c.Alias)
	}
	owner, found := t.getBytes(keyAlias(c.Alias))
	if !found {
		return refuse(command.Result_NOT_FOUND, "there is no alias %.64q", c.Alias)
	}

	n, lower := t.name(string(owner)), strings.ToLower(c.Alias)
	t.delete(keyAlias(lower))
	for _, d := range t.versions(n.Name) {
		for _, alias := range d.Aliases {
			if strings.ToLower(alias) == lower {
				t.delete(keyAlias(alias))
			}
		}
	}
	n.FreedAliases = uniqueNames(append(n.FreedAliases, lower))
	t.put(keyName(n.Name), n)
	t.audit(&AuditEntry{Action: "free alias", Kind: "definition", Name: n.Name, Details: c.Alias})
	t.events = append(t.events, Event{Kind: DefinitionEvent, Definition: n.Name})
	return &command.Result{Definition: n.Name}
}

// Aliases returns those aliases of a version that no operator has freed.
func (v *View) Aliases(d *Definition) []string {
	return slices.DeleteFunc(slices.Clone(d.Aliases), func(alias string) bool {
		owner, _ := v.readText(keyAlias(alias))
		return owner != d.Name
	})
}
