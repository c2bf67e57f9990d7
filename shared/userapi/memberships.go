package userapi

import (
	"slices"
	"time"
)

// CodeLapsed is the code of an error with the status 403: the caller is refused only because a membership from a login
// provider has lapsed. A new login at that provider renews the membership, also for the tokens that exist.
const CodeLapsed = "membership-lapsed"

// ProviderGroup is a membership that a login at an identity provider has granted.
type ProviderGroup struct {
	Group    string    `json:"group"`
	Provider string    `json:"provider"`         // its issuer
	Until    time.Time `json:"until"`            // unless a login at the provider renews or ends it
	Lapsed   bool      `json:"lapsed,omitempty"` // it gives no rights any more
}

// Memberships returns the groups that the user is in, by name, whoever has granted them.
func (u *User) Memberships() []string {
	names := slices.Clone(u.Groups)
	for _, g := range u.ProviderGroups {
		if !g.Lapsed {
			names = append(names, g.Group)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
