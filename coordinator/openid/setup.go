package openid

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"

	"consort/shared/userapi"
)

// Attention returns a line if the last logins at this node failed because of the configuration.
func (p *Provider) Attention() []userapi.Attention {
	advice := p.advice.Load()
	if advice == nil {
		return nil
	}
	return []userapi.Attention{{
		Kind: "openid", Urgency: userapi.Soon, Link: "/help/operators/openid#add-a-provider",
		Title:  "the login at " + p.cfg.Issuer + " is not set up correctly",
		Effect: "Nobody can log in there.", Action: *advice,
	}}
}

// setupError returns ErrSetup, and keeps the advice for the operators.
func (p *Provider) setupError(advice string, err error) error {
	p.advice.Store(&advice)
	return fmt.Errorf("%w: %s (%w)", ErrSetup, advice, err)
}

// discoveryError classifies why the addresses of the provider cannot be read.
func (p *Provider) discoveryError(err error) error {
	if other, ok := errors.AsType[*oidc.IssuerMismatchError](err); ok {
		return p.setupError(fmt.Sprintf("Set issuer to %.300q, exactly as the provider writes it.", other.Discovered), err)
	}
	if strings.HasPrefix(err.Error(), "404 ") { // the library has no type for it
		return p.setupError("Correct the key issuer: there is no /.well-known/openid-configuration under that URL.", err)
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// exchangeError classifies why the provider gave no tokens for a code.
func (p *Provider) exchangeError(err error) error {
	switch refused, ok := errors.AsType[*oauth2.RetrieveError](err); {
	case !ok:
	case refused.ErrorCode == "invalid_grant":
		return fmt.Errorf("%w: %w", ErrEnded, err)
	case refused.ErrorCode == "invalid_client", refused.ErrorCode == "unauthorized_client",
		refused.Response.StatusCode == http.StatusUnauthorized:
		return p.setupError("Check client_id and client_secret_file: the provider refuses them.", err)
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// tokenError classifies why an ID token was refused.
func (p *Provider) tokenError(raw string, err error) error {
	if _, isExpired := errors.AsType[*oidc.TokenExpiredError](err); isExpired {
		return fmt.Errorf("%w: %w", ErrEnded, err)
	}
	if token, _, unreadable := jwt.NewParser().ParseUnverified(raw, jwt.MapClaims{}); unreadable == nil {
		if method, usesSecret := token.Method.(*jwt.SigningMethodHMAC); usesSecret {
			return p.setupError("At the provider, set the client's ID token signature to RS256, not "+method.Name+".", err)
		}
	}
	return fmt.Errorf("%w: %w", ErrInvalid, err)
}
