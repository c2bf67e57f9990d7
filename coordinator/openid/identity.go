package openid

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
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
}

// ErrNotMember is returned for a user without the claim that the configuration requires.
var ErrNotMember = errors.New("your account at the login server does not give access to this server; " +
	"ask the operator of this server")

// identify verifies the ID token and returns the user.
func (p *Provider) identify(
	ctx context.Context, found *oidc.Provider, tokens *oauth2.Token, nonce string,
) (*Identity, error) {
	raw, _ := tokens.Extra("id_token").(string)
	token, err := found.Verifier(&oidc.Config{ClientID: p.cfg.ClientID, Now: p.now}).Verify(ctx, raw)
	if err != nil {
		return nil, p.tokenError(raw, err)
	}

	claims := claims{}
	if err := token.Claims(&claims); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	switch azp := claims.text("azp"); {
	case token.Nonce != nonce:
		return nil, fmt.Errorf("%w: the ID token has the nonce of another login", ErrInvalid)
	case azp != "" && azp != p.cfg.ClientID, azp == "" && len(token.Audience) > 1:
		return nil, fmt.Errorf("%w: the ID token was issued for the client %.100q, not for this server", ErrInvalid, azp)
	case token.Subject == "":
		return nil, fmt.Errorf("%w: the ID token has no subject", ErrInvalid)
	}

	info, err := p.userInfo(ctx, found, tokens, token.Subject)
	if err != nil {
		return nil, err
	}
	email := cmp.Or(claims.verifiedEmail(), info.verifiedEmail())
	maps.DeleteFunc(info, func(name string, _ json.RawMessage) bool { return claims[name] != nil })
	maps.Copy(claims, info)
	if !p.isMember(claims) {
		return nil, fmt.Errorf("%w: the claim %s has none of the required values %q",
			ErrNotMember, p.cfg.RequireClaim, p.cfg.RequireValues)
	}
	id := &Identity{
		Subject:    p.cfg.Issuer + " " + token.Subject,
		Name:       claims.text(p.cfg.NameClaim),
		FullName:   cmp.Or(claims.text("name"), strings.TrimSpace(claims.text("given_name")+" "+claims.text("family_name"))),
		Email:      email,
		CreateUser: p.cfg.CreateUsers,
	}
	if email == "" {
		id.ClaimedEmail = claims.text("email")
	}
	return id, nil
}

// userInfo returns claims that may not be in the ID token. Many providers have name and e-mail address only there.
func (p *Provider) userInfo(
	ctx context.Context, found *oidc.Provider, tokens *oauth2.Token, subject string,
) (claims, error) {
	if found.UserInfoEndpoint() == "" {
		return nil, nil
	}
	info, err := found.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if info.Subject != subject {
		return nil, fmt.Errorf("%w: the provider's user info is about another user (%.100q) than the ID token",
			ErrInvalid, info.Subject)
	}
	all := claims{}
	if err := info.Claims(&all); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return all, nil
}

func (p *Provider) isMember(all claims) bool {
	return p.cfg.RequireClaim == "" || slices.ContainsFunc(all.list(p.cfg.RequireClaim), func(value string) bool {
		return slices.Contains(p.cfg.RequireValues, value)
	})
}

// claims are what a provider says about a user. The values can have any type.
type claims map[string]json.RawMessage

// text returns a claim that is a string, else "".
func (c claims) text(name string) string {
	var text string
	if json.Unmarshal(c[name], &text) != nil {
		return ""
	}
	return text
}

// isTrue reports whether a claim is true. Some providers send "true" as a string.
func (c claims) isTrue(name string) bool { return string(c[name]) == "true" || c.text(name) == "true" }

// verifiedEmail returns the e-mail address if the provider has verified it. Entra ID has no email_verified. Its
// optional claim xms_edov means that the owner of the address's domain is verified.
func (c claims) verifiedEmail() string {
	if c.isTrue("email_verified") || c["email_verified"] == nil && c.isTrue("xms_edov") {
		return c.text("email")
	}
	return ""
}

// list returns a claim that is a list of strings, or one string.
func (c claims) list(name string) []string {
	var list []string
	if json.Unmarshal(c[name], &list) == nil {
		return list
	}
	if text := c.text(name); text != "" {
		return []string{text}
	}
	return nil
}
