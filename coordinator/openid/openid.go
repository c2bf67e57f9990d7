// Package openid lets users log in at an OpenID Connect provider, such as the IAM of an institute. It finds out who a
// user is at the provider; package accounts decides which account that is.
//
// A login has two requests. Begin sends the browser to the provider, and Finish handles its return. What both must know
// is in a signed cookie, so that any coordinator can answer the second request. If the user must confirm the identity,
// Postpone and Confirm add a third request.
package openid

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"consort/coordinator/pki"
)

// The texts of these errors are for users. The errors that they wrap are for the log.
var (
	// ErrUnavailable is returned if the provider does not answer, or not as a provider should.
	ErrUnavailable = errors.New("the login server does not respond; try again later, or log in another way")
	// ErrSetup is returned if the configuration does not fit the provider. Provider.Attention says how.
	ErrSetup = errors.New("this login is not set up correctly; tell the operator of this server, or log in another way")
	// ErrEnded is returned for a login that took too long, was used before, or began in another browser.
	ErrEnded = errors.New("this login attempt is no longer valid; log in again")
	// ErrCancelled is returned if the user or the provider refused the login.
	ErrCancelled = errors.New("the login was cancelled, or the login server refused it")
	// ErrInvalid is returned if the identity from the provider cannot be trusted.
	ErrInvalid = errors.New("the login server sent an invalid identity; inform the operator of this server")
)

const (
	// CookieLife is how long a user may take to log in at the provider.
	CookieLife = 15 * time.Minute
	// timeout limits each request to the provider.
	timeout = 10 * time.Second
	// retryPause is how long the provider counts as unavailable after a failure, so that waiting users do not add up.
	retryPause = 3 * time.Second
	// refreshEvery is how often the addresses of the provider are read again.
	refreshEvery = time.Hour
	// maxNext is the maximum length of Login.Next. Browsers refuse cookies over 4 kB.
	maxNext = 2048
)

// Provider is an OpenID Connect provider. It is contacted when somebody logs in, so it can be down at the start.
type Provider struct {
	cfg    Config
	secret pki.Secret
	client *http.Client
	now    func() time.Time

	mu       sync.Mutex // held during discovery
	found    *oidc.Provider
	foundAt  time.Time
	failure  error
	failedAt time.Time

	health health
}

// New returns a provider. All coordinators of a cluster have the same secret. now is the wall clock.
func New(cfg Config, secret pki.Secret, now func() time.Time) *Provider {
	cfg.Title = cmp.Or(cfg.Title, "Log in with "+cmp.Or(cfg.Name, "OpenID Connect"))
	cfg.NameClaim = cmp.Or(cfg.NameClaim, "preferred_username")
	cfg.GroupsValid = cmp.Or(cfg.GroupsValid, DefaultGroupsValid)
	direct := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true} // logins are rare
	client := &http.Client{Timeout: timeout, Transport: transport{direct}}
	return &Provider{cfg: cfg, secret: secret, now: now, client: client, health: health{started: now()}}
}

// Title returns the text of the button for the login.
func (p *Provider) Title() string { return p.cfg.Title }

// Name returns Config.Name.
func (p *Provider) Name() string { return p.cfg.Name }

// Issuer returns the URL that identifies the provider.
func (p *Provider) Issuer() string { return p.cfg.Issuer }

// discover returns the provider with its addresses and keys.
func (p *Provider) discover(ctx context.Context) (*oidc.Provider, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now()
	if p.found != nil && now.Sub(p.foundAt) < refreshEvery {
		return p.found, nil
	}
	if p.failure == nil || now.Sub(p.failedAt) >= retryPause {
		found, err := oidc.NewProvider(oidc.ClientContext(ctx, p.client), p.cfg.Issuer)
		if err == nil {
			if p.found == nil { // so the advice was about the discovery
				p.setSetupAdvice("")
			}
			p.found, p.foundAt, p.failure = found, now, nil
			return found, nil
		}
		p.failure, p.failedAt = err, p.now()
	}
	if p.found != nil {
		return p.found, nil
	}
	return nil, p.discoveryError(p.failure)
}

// oauth returns the settings of the client. They follow what the provider supports: ORCID, for example, has only the
// scope openid, and takes the client's secret only in the form.
func (p *Provider) oauth(found *oidc.Provider, redirect string) *oauth2.Config {
	supported := claims{}
	_ = found.Claims(&supported) // discovery has parsed the same document
	scopes := []string{oidc.ScopeOpenID}
	offered := supported.list("scopes_supported")
	if len(offered) == 0 || slices.Contains(offered, "profile") || slices.Contains(offered, "email") {
		scopes = append(scopes, "profile", "email")
	}
	endpoint := found.Endpoint()
	if slices.Equal(supported.list("token_endpoint_auth_methods_supported"), []string{"client_secret_post"}) {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{
		ClientID: p.cfg.ClientID, ClientSecret: p.cfg.ClientSecret, Endpoint: endpoint, RedirectURL: redirect,
		Scopes: append(scopes, p.cfg.Scopes...),
	}
}

// Begin returns the address to which the browser goes, and a cookie that it must send to Finish. The provider sends it
// back to redirect. Finish returns next. With askAgain, the provider asks for a login even if it remembers one.
func (p *Provider) Begin(ctx context.Context, redirect, next string, askAgain bool) (address, cookie string, err error) {
	found, err := p.discover(ctx)
	if err != nil {
		return "", "", err
	}
	if len(next) > maxNext {
		next = ""
	}

	a := attempt{Seed: rand.Text(), Begun: p.now(), Next: next, AsksAgain: askAgain}
	options := []oauth2.AuthCodeOption{oidc.Nonce(p.nonce(a)), oauth2.S256ChallengeOption(p.verifier(a))}
	if askAgain {
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
	}
	address = p.oauth(found, redirect).AuthCodeURL(p.derive(a, statePurpose), options...)
	return address, p.cookie(a, statePurpose), nil
}

// Login is a successful login.
type Login struct {
	Identity Identity
	Next     string // as given to Begin
	// IsRemembered means that the provider was told to ask for a login, and says that it has not.
	IsRemembered bool
}

// Finish returns who has logged in. query is that of the request to redirect. Its errors are those of this package, and
// quote no secret.
func (p *Provider) Finish(ctx context.Context, redirect string, query url.Values, cookies []string) (*Login, error) {
	a, err := p.findAttempt(statePurpose, query.Get("state"), cookies)
	if err != nil {
		return nil, err
	}
	if query.Get("error") != "" {
		return nil, p.answerError(query)
	}
	if issuer := query.Get("iss"); issuer != "" && issuer != p.cfg.Issuer { // RFC 9207
		return nil, fmt.Errorf("%w: the response is from %.300q, which is not the configured issuer", ErrInvalid, issuer)
	}

	found, err := p.discover(ctx)
	if err != nil {
		return nil, err
	}
	ctx = oidc.ClientContext(ctx, p.client)
	code := query.Get("code")
	tokens, err := p.oauth(found, redirect).Exchange(ctx, code, oauth2.VerifierOption(p.verifier(a)))
	if err != nil {
		return nil, hideSecrets(p.exchangeError(err), code, p.verifier(a), p.cfg.ClientSecret)
	}
	p.setSetupAdvice("")

	return p.identify(ctx, found, tokens, a)
}
