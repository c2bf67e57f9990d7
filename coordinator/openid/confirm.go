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
	a.GroupsUnknown = groups.Unknown
	for value := range groups.Mapped {
		a.Groups = append(a.Groups, shortValue(value))
	}
	if len(a.Groups) > 0 {
		a.GroupsEnd = p.now().Add(groups.Valid)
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
	id.Groups.Unknown = a.GroupsUnknown
	if len(a.Groups) > 0 {
		id.Groups.Mapped = p.mapGroups(func(value string) bool { return slices.Contains(a.Groups, shortValue(value)) })
		id.Groups.Valid = a.GroupsEnd.Sub(p.now())
	}
	return &Login{Identity: id, Next: a.Next}, nil
}
