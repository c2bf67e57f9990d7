package auth

import "consort/coordinator/state"

// GuestOwner is the owner of the jobs of guests. No user can have this name.
const GuestOwner = state.GuestOwner

// AsGuest returns an anonymous caller of consort dev who is not the person that has started it. That person owns the
// anonymous jobs, files and scripts. Guests are another owner, so the rules that separate users also keep guests out.
func (p Principal) AsGuest() Principal {
	p.Guest = true
	p.Unrestricted = false
	return p
}
