package auth

import (
	"fmt"
	"strings"
	"time"

	"consort/coordinator/state"
)

var errNeedsUser = fmt.Errorf("%w: this token belongs to an application; send it as the HTTP Basic password, with "+
	"the name of the application's user as the user name", ErrBadCredentials)

func applicationUserName(t *state.Token, name string) string { return name + "@" + t.Application() }

// applicationUser returns the user for whom an application acts. The user has no rights until package accounts has
// created it. An account that the application has not created is never opened, whatever its name is.
func (g *Guard) applicationUser(t *state.Token, name string, now time.Time) (Principal, error) {
	if err := g.checkValid(t, now); err != nil {
		return Principal{}, err
	}
	full := applicationUserName(t, name)
	switch user := g.accounts.User(full); {
	case name == "":
		return Principal{}, errNeedsUser
	case !state.ValidUser(full) || name != strings.TrimSpace(name):
		return Principal{}, fmt.Errorf("%w: %.150q is not a valid user name: it must have at most 128 visible "+
			"characters and no slash, and the name that the application sends must not begin or end with a space", ErrBadCredentials, full)
	case user != nil && user.Application != t.Application():
		return Principal{}, fmt.Errorf("%w: the account %.150q does not belong to the application; use another name",
			ErrBadCredentials, full)
	case user.GetDisabled():
		return Principal{}, ErrDisabled
	}
	return Principal{Name: full, Token: t.Id}, nil
}
