package auth

import (
	"fmt"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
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

// randomPart matches a UUID, and texts like those of ids.NewKey.
var randomPart = lazyregexp.New(`(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-z]{26}`)

// CheckName refuses a name or key by which other guests could guess their way to what p creates. what says what it is.
func (g *Guard) CheckName(p Principal, what, name string) error {
	if !g.IsGuest(p) || randomPart.MatchString(name) {
		return nil
	}
	example := name[:min(len(name), 30)] + "-" + ids.NewKey()
	return fmt.Errorf("%w: other guests could guess the %s %.80q, and so open your jobs; log in, or add a UUID or "+
		"26 random letters and digits, as in %s", command.ErrInvalid, what, name, example)
}
