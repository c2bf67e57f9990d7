// Package openidtest has an OpenID Connect provider for tests, which can send any identity and any ID token.
// scripts/browser/provider.mjs is a real one.
package openidtest

import (
	"cmp"
	"crypto"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// Provider is an OpenID Connect provider. Tests set its fields to change its answers.
type Provider struct {
	*httptest.Server
	Down       bool              // answer every request with an error
	Refusal    string            // the error code for each request for tokens
	InfoStatus int               // of an error from the userinfo endpoint
	UserInfo   map[string]any    // claims of the user; the subject is "17"
	Claims     map[string]any    // of the ID token, in addition to the necessary ones; nil removes one
	Metadata   map[string]any    // of the provider, in addition to the necessary ones
	Method     jwt.SigningMethod // of the ID token
	Key        crypto.PrivateKey // signs the ID token

	t     testing.TB
	key   ed25519.PrivateKey
	nonce string // of the current login
}

// New starts a provider, and stops it at the end of the test. Its client is "consort".
func New(t testing.TB) *Provider {
	_, key, _ := ed25519.GenerateKey(nil)
	p := &Provider{t: t, key: key, Method: jwt.SigningMethodEdDSA, Key: key, UserInfo: map[string]any{"sub": "17"}}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/openid-configuration", p.configuration)
	mux.HandleFunc("GET /auth", p.authorize)
	mux.HandleFunc("GET /keys", p.keys)
	mux.HandleFunc("POST /token", p.token)
	mux.HandleFunc("GET /userinfo", p.userInfo)
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.Down {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(p.Close)
	return p
}

func (p *Provider) reply(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(v); err != nil {
		p.t.Error(err)
	}
}

func (p *Provider) configuration(w http.ResponseWriter, _ *http.Request) {
	metadata := map[string]any{
		"issuer": p.URL, "authorization_endpoint": p.URL + "/auth", "token_endpoint": p.URL + "/token",
		"jwks_uri": p.URL + "/keys", "userinfo_endpoint": p.URL + "/userinfo",
		"id_token_signing_alg_values_supported": []string{"EdDSA", "none", "HS256"},
	}
	maps.Copy(metadata, p.Metadata)
	p.reply(w, metadata)
}

func (p *Provider) userInfo(w http.ResponseWriter, r *http.Request) {
	if p.InfoStatus != 0 {
		http.Error(w, "invalid token: "+r.Header.Get("Authorization"), p.InfoStatus)
		return
	}
	p.reply(w, p.UserInfo)
}

func (p *Provider) keys(w http.ResponseWriter, _ *http.Request) {
	public := base64.RawURLEncoding.EncodeToString(p.key.Public().(ed25519.PublicKey))
	p.reply(w, map[string]any{"keys": []any{
		map[string]string{"kty": "OKP", "crv": "Ed25519", "x": public, "kid": "1", "alg": "EdDSA", "use": "sig"},
	}})
}

func (p *Provider) token(w http.ResponseWriter, r *http.Request) {
	if p.Refusal != "" || r.FormValue("code") != "good" || r.FormValue("code_verifier") == "" {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusBadRequest)
		p.reply(w, map[string]string{
			"error": cmp.Or(p.Refusal, "invalid_grant"), "error_description": "cannot use " + r.FormValue("code"),
		})
		return
	}
	now := time.Now()
	claims := jwt.MapClaims{
		"iss": p.URL, "aud": "consort", "sub": "17", "nonce": p.nonce, "iat": now.Unix(), "exp": now.Add(time.Minute).Unix(),
		"auth_time": now.Unix(),
	}
	maps.Copy(claims, p.Claims)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	token := jwt.NewWithClaims(p.Method, claims)
	token.Header["kid"] = "1"
	signed, err := token.SignedString(p.Key)
	if err != nil {
		p.t.Error(err)
	}
	p.reply(w, map[string]any{"access_token": "the-access-token", "token_type": "Bearer", "id_token": signed})
}

// SetPerson chooses who logs in next. The name is also the subject. Without groups, the claim "groups" is missing.
func (p *Provider) SetPerson(name string, groups ...string) {
	p.UserInfo = map[string]any{"sub": name, "preferred_username": name}
	p.Claims = map[string]any{"sub": name}
	if len(groups) > 0 {
		p.Claims["groups"] = groups
	}
}

// authorize logs the person in without asking, for a client that follows redirects.
func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	answer := p.LogIn(p.URL + r.URL.RequestURI())
	http.Redirect(w, r, r.FormValue("redirect_uri")+"?"+answer.Encode(), http.StatusSeeOther)
}

// LogIn does what a browser and its user do at the provider. address is where the browser was sent. It returns the query
// with which the browser comes back.
func (p *Provider) LogIn(address string) url.Values {
	p.t.Helper()
	sent, err := url.Parse(address)
	if err != nil || !strings.HasPrefix(address, p.URL+"/auth?") {
		p.t.Fatalf("the browser was sent to %s: %v", address, err)
	}
	p.nonce = sent.Query().Get("nonce")
	return url.Values{"code": {"good"}, "state": {sent.Query().Get("state")}}
}
