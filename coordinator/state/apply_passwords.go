package state

import (
	"bytes"
	"crypto/sha256"
	"strings"

	"consort/coordinator/command"
)

// findUser returns a copy of a user that can be changed.
func (t *tx) findUser(name string) (*User, *command.Result) {
	u := new(User)
	if !ValidUser(name) || !t.get(keyUser(name), u) {
		return nil, refuse(command.Result_NOT_FOUND, "there is no user %.150q", name)
	}
	if u.RemovedUs > 0 {
		return nil, refuseRemoved("user", name)
	}
	return u, nil
}

func (t *tx) inviteUser(c *command.InviteUser) *command.Result {
	u, refusal := t.findUser(c.User)
	if refusal != nil {
		return refusal
	}
	if u.Application != "" {
		return refuseApplicationUser(u)
	}
	if len(c.Sha256) != sha256.Size || c.ExpiresUs <= t.now {
		return refuse(command.Result_INVALID, "the hash or the expiry time of the invitation is malformed")
	}
	u.Invitation = &Invitation{Sha256: c.Sha256, ExpiresUs: c.ExpiresUs}
	return t.saveAccount(keyUser(u.Name), u)
}

// checkInvitation refuses unless the invitation of a user has this hash and is valid.
func (t *tx) checkInvitation(u *User, sum []byte) *command.Result {
	if i := u.Invitation; i == nil || !bytes.Equal(i.Sha256, sum) || i.ExpiresUs <= t.now {
		return refuse(command.Result_REFUSED, "the invitation was used or has expired")
	}
	return nil
}

// setPassword sets a password and ends all sessions of the user. An invitation can be used only once.
func (t *tx) setPassword(c *command.SetPassword) *command.Result {
	u, refusal := t.findUser(c.User)
	if refusal != nil {
		return refusal
	}
	if !strings.HasPrefix(c.Hash, "$argon2id$") || len(c.Hash) > maxText {
		return refuse(command.Result_INVALID, "the hash of the password is malformed")
	}
	if len(c.InvitationSha256) > 0 {
		if refusal := t.checkInvitation(u, c.InvitationSha256); refusal != nil {
			return refusal
		}
	}

	u.PasswordHash, u.Invitation = c.Hash, nil
	tokens, sessions := t.tokensOf(u.Name)
	for _, session := range sessions {
		t.revoke(session)
	}
	for _, token := range tokens {
		if c.EndTokens && !token.Configured {
			t.revoke(token)
		}
	}
	return t.saveAccount(keyUser(u.Name), u)
}
