package openid

import (
	"crypto/rand"
	"slices"
)

// Postpone keeps a login while the user is asked to confirm the identity. The browser must send both values to
// Confirm. The ticket belongs into the page that names the identity, so that the page confirms no later login.
func (p *Provider) Postpone(login *Login) (ticket, cookie string) {
	a := attempt{
		Seed: rand.Text(), Next: login.Next, Subject: login.Identity.ID(),
		Email: login.Identity.Email,
	}
	groups := login.Identity.Groups
	a.GroupsEnd, a.GroupsUnknown = p.now().Add(groups.Valid), groups.Unknown
	for value := range groups.Mapped {
		a.Groups = append(a.Groups, shortValue(value))
	}
	return p.derive(a, confirmPurpose), p.cookie(a, confirmPurpose)
}

// Confirm returns a login of Postpone. Its identity has only its groups, and what connects it to an account. The error
// is ErrEnded.
func (p *Provider) Confirm(ticket string, cookies []string) (*Login, error) {
	a, err := p.findAttempt(confirmPurpose, ticket, cookies)
	if err != nil {
		return nil, err
	}
	id := Identity{Subject: p.cfg.Issuer + " " + a.Subject, Email: a.Email, IsConfirmed: true}
	id.Groups = Groups{
		Mapped: p.mapGroups(func(value string) bool { return slices.Contains(a.Groups, shortValue(value)) }),
		Valid:  a.GroupsEnd.Sub(p.now()), Unknown: a.GroupsUnknown,
	}
	return &Login{Identity: id, Next: a.Next}, nil
}
