package auth

import (
	"time"
)

// SessionLife is how long a user stays logged in.
const SessionLife = 7 * 24 * time.Hour

// Session returns the user of a session, which is the token of a login. Other tokens are refused: a cookie must end
// when its user logs out. It fails with ErrBadCredentials.
func (g *Guard) Session(session string, now time.Time) (Principal, error) {
	token := g.findToken(session)
	if token == nil || token.Session == nil || token.Session.Origin != "" {
		return Principal{}, ErrBadCredentials
	}
	return g.principalOf(token, now)
}
