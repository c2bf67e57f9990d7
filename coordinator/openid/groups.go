package openid

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"time"

	"consort/shared/usertext"
)

// DefaultGroupsValid is the default of Config.GroupsValid.
const DefaultGroupsValid = 30 * 24 * time.Hour

// Groups is what a login says about the memberships of a user.
type Groups struct {
	// Mapped has the entries of Config.Groups whose values the user's claim has.
	Mapped map[string]string
	// Valid is how long the memberships last from now on.
	Valid time.Duration
	// Unknown means that the provider has not given all its claims. The login then neither renews nor ends anything.
	Unknown bool
	// Problem tells the operator why the claim could not be used; mostly "".
	Problem string
}

// NotMemberError is an ErrNotMember with the identity that was refused. Its groups are those that remain: none.
type NotMemberError struct {
	Identity Identity
	error
}

func (e *NotMemberError) Unwrap() error { return e.error }

// GroupMap returns Config.Groups and Config.GroupsValid.
func (p *Provider) GroupMap() (groups map[string]string, valid time.Duration) {
	return p.cfg.Groups, p.cfg.GroupsValid
}

// readGroups returns the groups by the claims of the ID token or, if it lacks the claim, by those of the user info.
// infoProblem says why there is no user info.
func (p *Provider) readGroups(token, info claims, infoProblem string) Groups {
	name := p.cfg.GroupsClaim
	if name == "" {
		return Groups{}
	}
	groups := Groups{Valid: p.cfg.GroupsValid}
	source := token
	if !source.has(name) {
		source = info
	}

	switch {
	case source.has(name):
	case token.refersElsewhere(name) || info.refersElsewhere(name):
		groups.Problem = fmt.Sprintf("the provider has sent a reference in place of the claim %q, so the user gets no "+
			"groups from it; Entra ID does that for a person in more than 200 groups, unless it is set to send only the "+
			"groups that are assigned to the application", name)
		return groups
	case infoProblem != "":
		groups.Unknown = true
		groups.Problem = fmt.Sprintf("the ID token has no claim %q, and the userinfo endpoint gave no claims (%s), so "+
			"the user's groups are neither renewed nor ended", name, infoProblem)
		return groups
	default:
		return groups
	}

	values := source.list(name)
	if raw := string(source.find(name)); values == nil && raw != `""` {
		groups.Problem = fmt.Sprintf("the claim %q is neither a string nor a list of strings, so the user gets no "+
			"groups from it: %s", name, usertext.Shorten(raw, maxQuoted))
	}
	groups.Mapped = p.mapGroups(func(value string) bool { return slices.Contains(values, value) })
	return groups
}

// mapGroups returns the entries of Config.Groups with some values.
func (p *Provider) mapGroups(has func(value string) bool) map[string]string {
	mapped := maps.Clone(p.cfg.Groups)
	maps.DeleteFunc(mapped, func(value, _ string) bool { return !has(value) })
	return mapped
}

// has reports whether there is a claim that is not null.
func (c claims) has(name string) bool {
	value := c.find(name)
	return value != nil && string(value) != "null"
}

// refersElsewhere reports whether a claim must be fetched from another server (OpenID Connect Core 1.0, section 5.6.2).
// hasgroups is a short form of Entra ID.
func (c claims) refersElsewhere(name string) bool {
	return c.object("_claim_names").has(name) || name == "groups" && c.isTrue("hasgroups")
}

// shortValue stands for a value of the claim in a cookie, which has no room for many entitlements.
func shortValue(value string) string {
	sum := sha256.Sum256([]byte(value))
	return base64.RawURLEncoding.EncodeToString(sum[:6])
}
