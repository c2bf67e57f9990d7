package state

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"consort/coordinator/command"
)

// maxSessions is the greatest number of sessions of one user, with ended ones.
const maxSessions = 100

// startSession adds the token of a login. It has the scope of the access token with which the user logged in, and ends
// at the latest with it.
func (t *tx) startSession(c *command.StartSession) *command.Result {
	if !validTokenID(c.Id) || !ValidUser(c.User) || len(c.Sha256) != sha256.Size || c.ExpiresUs <= t.now ||
		!slices.Contains(loginMethods, c.Method) || len(c.Client) > maxClient {
		return refuse(command.Result_INVALID, "the session's id, user, hash, expiry time, method or client is "+
			"malformed")
	}
	u, refusal := t.findUser(c.User)
	if refusal != nil {
		return refusal
	}
	if u.Application != "" {
		return refuseApplicationUser(u)
	}
	if t.has(keyTokenHash(c.Sha256)) {
		return new(command.Result)
	}

	session := &Token{
		Id: c.Id, User: c.User, Sha256: c.Sha256, Scope: ScopeAll, CreatedUs: t.now, ExpiresUs: c.ExpiresUs,
		Session: &Session{Method: c.Method, Client: c.Client, Origin: c.Origin}, CreatedWith: c.Token,
	}
	if c.Token != "" {
		if refusal := t.limitSession(session); refusal != nil {
			return refusal
		}
	}
	if c.Method == LoginByPortal || c.Origin != "" || len(c.Codes) > 0 {
		if refusal := t.limitToPortal(c, session); refusal != nil {
			return refusal
		}
	}

	t.makeRoomForSession(session)
	t.putBytes(keyTokenHash(c.Sha256), []byte(c.User))
	return t.saveAccount(keyToken(c.User, c.Id), session)
}

// limitSession gives a session the limits of the access token with which it begins. Only the token of a portal's page
// can begin with another session.
func (t *tx) limitSession(session *Token) *command.Result {
	token := new(Token)
	if id := session.CreatedWith; !validTokenID(id) || !t.get(keyToken(session.User, id), token) ||
		token.Session != nil && session.Session.Origin == "" || len(token.Codes) > 0 || t.hasEnded(token) {
		return refuse(command.Result_REFUSED, "the access token cannot be used to log in")
	}
	session.Scope = token.Scope
	if token.ExpiresUs > 0 {
		session.ExpiresUs = min(session.ExpiresUs, token.ExpiresUs)
	}
	return nil
}

// makeRoomForSession deletes a session of a user who has as many as possible: an ended one, else one of the same client
// and method, else the oldest. So a script that always logs in again does not end the sessions of browsers.
func (t *tx) makeRoomForSession(added *Token) {
	_, sessions := t.tokensOf(added.User)
	if len(sessions) < maxSessions {
		return
	}
	rank := func(s *Token) int {
		switch {
		case t.hasEnded(s):
			return 0
		case s.Session.Client == added.Session.Client && s.Session.Method == added.Session.Method:
			return 1
		}
		return 2
	}
	t.deleteToken(slices.MinFunc(sessions, func(a, b *Token) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.CreatedUs, b.CreatedUs))
	}))
}

// expireSessions removes the sessions of a user that expired before a time.
func (t *tx) expireSessions(c *command.ExpireSessions) *command.Result {
	if !ValidUser(c.User) {
		return refuse(command.Result_INVALID, "%.150q cannot be the name of a user", c.User)
	}
	_, sessions := t.tokensOf(c.User)
	for _, session := range sessions {
		if session.ExpiresUs < c.BeforeUs {
			t.deleteToken(session)
		}
	}
	return new(command.Result)
}
