package openid

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"
)

// isOutage reports whether a request has got no answer. For the transport, "try again later" is no answer either.
func isOutage(err error) bool {
	_, isUnanswered := errors.AsType[*url.Error](err)
	return isUnanswered
}

// discoveryError classifies why the addresses of the provider cannot be read.
func (p *Provider) discoveryError(err error) error {
	if other, ok := errors.AsType[*oidc.IssuerMismatchError](err); ok {
		return p.setupError(fmt.Sprintf("Set issuer to %.300q, exactly as the provider writes it.", other.Discovered), err)
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return p.setupError("This machine does not trust the provider's TLS certificate. Install the certificate of "+
			"its authority, or have the provider correct its certificate.", err)
	}
	if isOutage(err) {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return p.setupError("This server gets no /.well-known/openid-configuration under the URL in the key issuer. "+
		"Correct that key, unless the provider is under maintenance.", err)
}

// answerError classifies the error with which the provider has sent the browser back. Anybody can make up such an
// answer, so the advice quotes nothing from it.
func (p *Provider) answerError(query url.Values) error {
	code := query.Get("error")
	err := fmt.Errorf("%w: %.100q: %.300q", ErrCancelled, code, query.Get("error_description"))
	switch code {
	case "invalid_scope":
		return p.reportedError("The provider refuses a scope. Remove it from the key scopes, or allow it for this "+
			"client at the provider.", err)
	case "invalid_request", "unauthorized_client", "unsupported_response_type":
		return p.reportedError("At the provider, allow this client the authorization code flow, with PKCE (S256).", err)
	}
	return err
}

// exchangeError classifies why the provider gave no tokens for a code.
func (p *Provider) exchangeError(err error) error {
	if isOutage(err) {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	switch refused, ok := errors.AsType[*oauth2.RetrieveError](err); {
	case !ok:
	case refused.ErrorCode == "invalid_grant":
		return fmt.Errorf("%w: %w", ErrEnded, err)
	case refused.ErrorCode == "invalid_client", refused.ErrorCode == "unauthorized_client",
		refused.Response.StatusCode == http.StatusUnauthorized:
		return p.setupError("Check client_id and client_secret_file: the provider refuses them.", err)
	}
	return p.reportedError("The provider gives no tokens for a login. The log has its answer; compare that with the "+
		"client's settings at the provider.", fmt.Errorf("%w: %w", ErrCancelled, err))
}

// tokenError classifies why an ID token was refused.
func (p *Provider) tokenError(raw string, err error) error {
	if _, isExpired := errors.AsType[*oidc.TokenExpiredError](err); isExpired {
		return p.refusalError("The ID token has expired on its way. Compare the clocks of this node and the provider.",
			fmt.Errorf("%w: %w", ErrEnded, err))
	}
	if strings.Contains(err.Error(), "oidc: get keys failed Get ") { // the library hides the type of this url.Error
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if token, _, unreadable := jwt.NewParser().ParseUnverified(raw, jwt.MapClaims{}); unreadable == nil {
		if method, usesSecret := token.Method.(*jwt.SigningMethodHMAC); usesSecret {
			return p.setupError("At the provider, set the client's ID token signature to RS256, not "+method.Name+".", err)
		}
	}
	return p.invalidError(err)
}

// invalidError returns ErrInvalid.
func (p *Provider) invalidError(err error) error {
	return p.refusalError("The log says what is wrong with the identity. The provider must send a signed, unencrypted "+
		"ID token for this client.", fmt.Errorf("%w: %w", ErrInvalid, err))
}

// minSecret is the length below which a text is too common to be hidden in a message.
const minSecret = 8

// hideSecrets removes secrets from the text of an error. Some providers quote the token that they refuse.
func hideSecrets(err error, secrets ...string) error {
	text := err.Error()
	for _, secret := range secrets {
		if len(secret) >= minSecret {
			text = strings.ReplaceAll(text, secret, "(hidden)")
		}
	}
	return &rewordedError{text, err}
}

type rewordedError struct {
	text  string
	cause error
}

func (e *rewordedError) Error() string { return e.text }
func (e *rewordedError) Unwrap() error { return e.cause }
