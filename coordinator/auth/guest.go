package auth

import (
	"fmt"
	"uuid"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/lazyregexp"
)

// GuestOwner is the owner of the jobs of guests. No user can have this name.
const GuestOwner = state.GuestOwner

// AsGuest returns an anonymous caller of consort dev who is not the person that has started it. That person owns the
// anonymous jobs, files and scripts. Guests are another owner, so the rules that separate users also keep guests out.
func (p Principal) AsGuest() Principal {
	p.Guest = true
	p.Unrestricted = false
	return p
}

// IsGuest reports whether p shares its owner with strangers, so that only its address protects a job of p.
func (g *Guard) IsGuest(p Principal) bool { return p.Anonymous && g.Allow(p, FindOwn, Cluster) != nil }

// FindsOwnFiles reports whether p may use any file of its owner, and name it only by its hash.
func (g *Guard) FindsOwnFiles(p Principal) bool { return g.Codes(p) == nil && !g.IsGuest(p) }

var (
	// randomUUID matches a text with a UUID of version 4 or 7. The other versions are made of a name or a time.
	randomUUID = lazyregexp.New(`(?i)[0-9a-f]{8}-[0-9a-f]{4}-[47][0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}`)
	// clientKey matches the keys that our clients generate: ids.NewKey, 16 random bytes, or the fingerprint of a file.
	clientKey = lazyregexp.New(`^([A-Z2-7]{26}|[0-9a-f]{32}|[0-9a-f]{64})$`)
)

// CheckKey refuses an idempotency key by which other guests could guess their way to what p creates.
func (g *Guard) CheckKey(p Principal, key string) error {
	if clientKey.MatchString(key) {
		return nil
	}
	return g.CheckName(p, "idempotency key", key)
}

// CheckName refuses a name by which other guests could guess their way to what p creates. what says what it is.
func (g *Guard) CheckName(p Principal, what, name string) error {
	if !g.IsGuest(p) || randomUUID.MatchString(name) {
		return nil
	}
	return fmt.Errorf("%w: other guests could guess the %s %.80q, and so open your jobs; log in, or add a random "+
		"UUID, as in %s", command.ErrInvalid, what, name, Unguessable(name))
}

// Unguessable returns the start of a name with a random UUID. It is short enough for a sweep.
func Unguessable(name string) string { return fmt.Sprintf("%.27s-%s", name, uuid.NewV4()) }
