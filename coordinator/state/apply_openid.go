package state

import (
	"slices"
	"strings"

	"consort/coordinator/command"
)

// OpenIDSubjects returns the identities with which a user logs in, at most one for each provider.
func (u *User) OpenIDSubjects() []string {
	if u.GetOidcSubject() == "" {
		return nil
	}
	return append([]string{u.OidcSubject}, u.MoreOidcSubjects...)
}

// OpenIDSubjectAt returns the identity of a user at the provider with an issuer, or "".
func (u *User) OpenIDSubjectAt(issuer string) string {
	for _, subject := range u.OpenIDSubjects() {
		if IssuerOf(subject) == issuer {
			return subject
		}
	}
	return ""
}

// IssuerOf returns the provider of a User.oidc_subject.
func IssuerOf(subject string) string {
	issuer, _, _ := strings.Cut(subject, " ")
	return issuer
}

func (u *User) setOpenIDSubjects(subjects []string) {
	u.OidcSubject, u.MoreOidcSubjects = "", nil
	if len(subjects) > 0 {
		u.OidcSubject, u.MoreOidcSubjects = subjects[0], subjects[1:]
	}
}

// connectOpenID connects a user with an account at an OpenID Connect provider. Two users are never connected with the
// same one.
func (t *tx) connectOpenID(c *command.ConnectOpenID) *command.Result {
	if !ValidUser(c.User) || max(len(c.Subject), len(c.FullName), len(c.Email)) > maxText {
		return refuse(command.Result_INVALID, "the user's name, subject, full name or e-mail address is malformed")
	}
	holder, connected := t.getBytes(keyOpenID(c.Subject))
	switch {
	case connected && string(holder) != c.User:
		return refuse(command.Result_EXISTS, "another user is already connected with this account at the login "+
			"provider")
	case connected && len(c.InvitationSha256) == 0:
		return new(command.Result)
	}

	u := &User{Name: c.User, FullName: c.FullName, Email: c.Email, CreatedUs: t.now}
	exists := t.get(keyUser(c.User), u)
	if refusal := checkExists("user", c.User, c.Create, exists); refusal != nil {
		return refusal
	}
	if len(c.InvitationSha256) > 0 {
		if refusal := t.checkInvitation(u, c.InvitationSha256); refusal != nil {
			return refusal
		}
		u.Invitation = nil
	}

	switch {
	case connected:
	case c.Subject == "":
		t.disconnectOpenID(u, c.OnlyIssuer)
	case u.OidcSubject != "" && !c.Add, u.OpenIDSubjectAt(IssuerOf(c.Subject)) != "":
		return refuse(command.Result_EXISTS, "the user is already connected with another account at this login "+
			"provider")
	default:
		u.setOpenIDSubjects(append(u.OpenIDSubjects(), c.Subject))
		t.putBytes(keyOpenID(c.Subject), []byte(c.User))
	}
	return t.saveAccount(keyUser(u.Name), u)
}

// disconnectOpenID removes the identity of a user at one provider, and the groups from there. Without an issuer, it
// removes all identities.
func (t *tx) disconnectOpenID(u *User, issuer string) {
	u.setOpenIDSubjects(slices.DeleteFunc(u.OpenIDSubjects(), func(subject string) bool {
		if issuer != "" && IssuerOf(subject) != issuer {
			return false
		}
		t.delete(keyOpenID(subject))
		u.dropGrant(IssuerOf(subject))
		return true
	}))
}
