package openid

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"consort/shared/usertext"
)

// Identity is who a user is at the provider.
type Identity struct {
	// Subject is the issuer and the provider's id of the user, separated by a space. It never changes, and no other user
	// gets it. The other fields can change.
	Subject  string
	Name     string // user name; may be empty
	FullName string
	Email    string // only if the provider has verified it
	// ClaimedEmail is an address that is possibly unverified. It must not give access to anything.
	ClaimedEmail string
	// CreateUser means that the configuration gives a new user an account.
	CreateUser bool
	// IsConfirmed means that the person at the browser has just logged in at the provider, or has seen the identity and
	// agreed. Otherwise the identity may come from a session that somebody else has left open at the provider.
	IsConfirmed bool
	// UserInfoProblem says why only the claims of the ID token are known; mostly "". It quotes no token.
	UserInfoProblem string
	Groups          Groups
}

// ID returns the provider's id of the user.
func (id Identity) ID() string {
	_, own, _ := strings.Cut(id.Subject, " ")
	return own
}

// Describe tells an operator what the provider has sent.
func (id Identity) Describe() string {
	text := fmt.Sprintf("the id %.255q, the name %.100q and ", id.ID(), id.Name)
	switch {
	case id.Email != "":
		return text + fmt.Sprintf("the verified address %.150q", id.Email)
	case id.ClaimedEmail != "":
		return text + fmt.Sprintf("the address %.150q, which it has not verified", id.ClaimedEmail)
	}
	return text + "no email address"
}

// ErrNotMember is returned for a user without the claim that the configuration requires.
var ErrNotMember = errors.New("your account at the login server does not give access to this server; " +
	"ask the operator of this server")

// identify returns the user of the tokens that the provider has given for an attempt.
func (p *Provider) identify(ctx context.Context, found *oidc.Provider, tokens *oauth2.Token, a attempt) (*Login, error) {
	token, claims, err := p.verify(ctx, found, tokens, p.nonce(a))
	if err != nil {
		return nil, err
	}
	info, problem, err := p.userInfo(ctx, found, tokens, token.Subject)
	if err != nil {
		return nil, err
	}

	loginAge, hasLoginAge := ageOfLogin(token, claims)
	isFresh := hasLoginAge && loginAge <= p.now().Sub(a.Begun)+time.Second // the provider's times are in whole seconds
	id := Identity{
		Subject:         p.cfg.Issuer + " " + token.Subject,
		Email:           cmp.Or(claims.verifiedEmail(), info.verifiedEmail()),
		IsConfirmed:     isFresh,
		UserInfoProblem: problem,
		Groups:          p.readGroups(claims, info, problem),
	}
	maps.DeleteFunc(info, func(name string, _ json.RawMessage) bool { return claims[name] != nil })
	maps.Copy(claims, info)
	id.Name = claims.text(p.cfg.NameClaim)
	id.FullName = cmp.Or(claims.text("name"), strings.TrimSpace(claims.text("given_name")+" "+claims.text("family_name")))
	if id.Email == "" {
		id.ClaimedEmail = claims.text("email")
	}

	// The refused user info may have had the address of an existing account.
	mayHaveAccount := id.UserInfoProblem != "" && id.Email == ""
	id.CreateUser = p.cfg.CreateUsers && !mayHaveAccount

	if advice := p.checkRequiredClaim(claims); advice != "" {
		// Somebody who may not log in keeps no groups, unless the required claim may be in the refused user info.
		id.Groups = Groups{Unknown: problem != "" && !claims.has(p.cfg.RequireClaim)}
		return nil, &NotMemberError{id, p.Refuse(id, ErrNotMember, advice)}
	}
	return &Login{Identity: id, Next: a.Next, IsRemembered: a.AsksAgain && hasLoginAge && !isFresh}, nil
}

// verify returns the ID token and its claims.
func (p *Provider) verify(
	ctx context.Context, found *oidc.Provider, tokens *oauth2.Token, nonce string,
) (*oidc.IDToken, claims, error) {
	raw, _ := tokens.Extra("id_token").(string)
	token, err := found.Verifier(&oidc.Config{ClientID: p.cfg.ClientID, Now: p.now}).Verify(ctx, raw)
	if err != nil {
		return nil, nil, p.tokenError(raw, err)
	}

	all := claims{}
	if err := token.Claims(&all); err != nil {
		return nil, nil, p.invalidError(err)
	}
	switch azp := all.text("azp"); {
	case token.Nonce != nonce:
		return nil, nil, p.invalidError(errors.New("the ID token has the nonce of another login"))
	case azp != "" && azp != p.cfg.ClientID, azp == "" && len(token.Audience) > 1:
		return nil, nil, p.invalidError(fmt.Errorf("the ID token was issued for the client %.100q, not for this server", azp))
	case token.Subject == "":
		return nil, nil, p.invalidError(errors.New("the ID token has no subject"))
	}
	return token, all, nil
}

// ageOfLogin returns how long before the token was issued the user has logged in. Both times are from the provider's
// clock, so that clock may be wrong.
func ageOfLogin(token *oidc.IDToken, all claims) (age time.Duration, isKnown bool) {
	var loggedIn int64
	if json.Unmarshal(all["auth_time"], &loggedIn) != nil || token.IssuedAt.IsZero() {
		return 0, false
	}
	return token.IssuedAt.Sub(time.Unix(loggedIn, 0)), true
}

// userInfo returns claims that may not be in the ID token. Many providers have name and e-mail address only there. A
// refusal or an unreadable answer is a problem but no error, because the ID token may have all that is needed.
func (p *Provider) userInfo(
	ctx context.Context, found *oidc.Provider, tokens *oauth2.Token, subject string,
) (all claims, problem string, err error) {
	if found.UserInfoEndpoint() == "" {
		return nil, "", nil
	}
	info, err := found.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	if isOutage(err) {
		return nil, "", fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if err != nil {
		return nil, usertext.Shorten(hideSecrets(err, tokens.AccessToken).Error(), maxQuoted), nil
	}

	if info.Subject != subject {
		err = fmt.Errorf("the provider's user info is about another user (%.100q) than the ID token", info.Subject)
		return nil, "", p.invalidError(err)
	}
	if err := info.Claims(&all); err != nil {
		return nil, "", p.invalidError(err)
	}
	return all, "", nil
}

// maxQuoted is how many letters of a claim, or of a list of claims, an operator is shown.
const maxQuoted = 600

// checkRequiredClaim returns advice for the operator if a user lacks the required claim, and else "".
func (p *Provider) checkRequiredClaim(all claims) string {
	name := p.cfg.RequireClaim
	isRequired := func(value string) bool { return slices.Contains(p.cfg.RequireValues, value) }
	if name == "" || slices.ContainsFunc(all.list(name), isRequired) {
		return ""
	}

	var value bytes.Buffer
	if json.Compact(&value, all.find(name)) == nil {
		return fmt.Sprintf("The claim %q is %s, but require_values is %q. Change one of them: a value must be a string "+
			"that matches exactly.", name, usertext.Shorten(value.String(), maxQuoted), p.cfg.RequireValues)
	}
	sent := fmt.Sprintf("%q", all.names(2))
	return fmt.Sprintf("The claim %q is missing. That is normal for a person without any group or role. Otherwise let "+
		"the provider add the claim for this client, or set require_claim to a claim that it sends: %s.",
		name, usertext.Shorten(sent, maxQuoted))
}
