package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// LapsedError is the refusal of a user who would be allowed if the groups from a login provider had not lapsed. It is
// an ErrForbidden, unless Hide has made it another error.
type LapsedError struct {
	Issuer string // of the provider
	Groups []string

	refusal error
}

func (e *LapsedError) Error() string {
	return fmt.Sprintf(`your membership in %s has lapsed; to renew it, log in again through %s, in a browser or with `+
		`"consort login"`, strings.Join(e.Groups, ", "), e.Issuer)
}

func (e *LapsedError) Unwrap() error { return e.refusal }

// IsLapsed reports whether an error is a LapsedError.
func IsLapsed(err error) bool {
	_, isLapsed := errors.AsType[*LapsedError](err)
	return isLapsed
}

// Hide returns the error with which a caller hides that something exists, in place of a refusal. If the refusal is a
// LapsedError, the result is both: code treats it as hidden, and the user is told to log in again.
func Hide(refusal, hidden error) error {
	if lapsed, ok := errors.AsType[*LapsedError](refusal); ok {
		return &LapsedError{Issuer: lapsed.Issuer, Groups: lapsed.Groups, refusal: hidden}
	}
	return hidden
}

// WithoutLapse returns the plain refusal of a LapsedError, and any other error as it is. It is for a request that reads
// something in order to change it: a membership gives no right to do that, so a new login would not help.
func WithoutLapse(err error) error {
	if lapsed, ok := errors.AsType[*LapsedError](err); ok {
		return lapsed.refusal
	}
	return err
}

// inEffect returns the record of p with the memberships that count now. It may be nil.
func (g *Guard) inEffect(p Principal) *state.User {
	user := g.accounts.User(p.Name)
	if len(user.GetProviderGrants()) == 0 {
		return user
	}
	now := time.Now
	if g.cfg.WallClock != nil {
		now = g.cfg.WallClock
	}
	return user.At(now().UnixMicro()).Renewed(p.renewedAt)
}

// Refuse returns a LapsedError if isAllowed accepts p as it would be after a new login at a provider whose groups have
// lapsed. Otherwise it returns the refusal. isAllowed must only ask, and never act for its principal.
func (g *Guard) Refuse(p Principal, refusal error, isAllowed func(renewed Principal) bool) error {
	if p.Anonymous || p.renewedAt != "" {
		return refusal
	}
	for _, grant := range g.inEffect(p).GetProviderGrants() {
		if !grant.Lapsed {
			continue
		}
		p.renewedAt = grant.Issuer
		if isAllowed(p) {
			return &LapsedError{Issuer: grant.Issuer, Groups: grant.Groups(), refusal: refusal}
		}
	}
	return refusal
}

// Memberships returns the groups to which p was added, and that are in effect.
func (g *Guard) Memberships(p Principal) []string { return g.inEffect(p).Memberships() }

// LapsedLimits returns a LapsedError if p has lost a higher quota by a lapse, and otherwise nil.
func (g *Guard) LapsedLimits(p Principal) error {
	return g.Refuse(p, nil, func(renewed Principal) bool {
		return g.accounts.RaisesLimits(g.inEffect(p), renewed.renewedAt)
	})
}

// Admit decides whether the access rule of a definition or a site lets a waiting job of an owner start. It returns nil
// or an ErrForbidden. Unlike Allow, it asks only the rule: the jobs of a disabled user have rules of their own.
func (g *Guard) Admit(owner string, o Object) error {
	p := g.ActingFor(owner)
	if p.Unrestricted || owner == siteapi.TestOwner || g.isAdmitted(p, o) {
		return nil
	}
	return g.Refuse(p, ErrForbidden, func(renewed Principal) bool { return g.isAdmitted(renewed, o) })
}

func (g *Guard) isAdmitted(p Principal, o Object) bool {
	record := g.inEffect(p)
	if record == nil {
		return g.isListed(p, nil, o)
	}
	return slices.Contains(record.Roles, state.RoleOperator) || g.isListed(p, &account{record}, o)
}

// WaitReason says what a job waits for whose owner is refused by Admit, or by a LapsedError. It names no group, because
// portals and the readers of a shared job get it, too.
func WaitReason(refusal error) string {
	if IsLapsed(refusal) {
		return "its owner's membership in a group has lapsed; the job waits until the owner logs in again through " +
			"the login provider"
	}
	return "its owner may not run this code any more; the job waits until the code's access rule allows the owner again"
}
