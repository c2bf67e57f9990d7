package policy

import (
	"fmt"

	"consort/shared/siteapi"
	"consort/shared/userkey"
)

// Subject returns what the rule is for, as siteapi.AcceptRule.Definition has it.
func (rule *Rule) Subject() string {
	if rule.Scripts {
		return siteapi.Scripts
	}
	return rule.Definition
}

func (rule *Rule) isFor(r Request) bool { return siteapi.IsRuleFor(rule.Subject(), r.Definition) }

func (rule *Rule) keyProblems() (all []problem) {
	for i, key := range rule.Keys {
		if !userkey.Valid(key) {
			all = append(all, problem{fmt.Sprintf("keys[%d]", i), userkey.Rule})
		}
	}
	if rule.Scripts && len(rule.Keys) == 0 {
		all = append(all, problem{"scripts", `needs the keys of the users who may run scripts: keys = ["…"]`})
	}
	if rule.Scripts && (rule.Definition != "" || rule.Drafts || len(rule.Digests)+len(rule.Versions) > 0) {
		all = append(all, problem{"scripts", "cannot be used with definition, digest, version or drafts; write two rules"})
	}
	return all
}
