package web_test

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/openid"
	"consort/coordinator/openid/openidtest"
	"consort/shared/userapi"
)

// Invented people, with the claims that these providers send.
var (
	atEntra = map[string]any{
		"sub": "AAAAAAAAAAAAAAAAAAAAAIkz", "name": "Ada King", "preferred_username": "ak12@uni.example",
		"email": "ada@uni.example",
	}
	atCILogon = map[string]any{
		"sub": "http://cilogon.org/serverA/users/17", "given_name": "Ada", "family_name": "King", "email": "ada@uni.example",
	}
	atORCID = map[string]any{"sub": "0000-0000-0000-0017", "name": nil, "given_name": "Adá", "family_name": "King"}
)

// providerWorld is a server with two providers: first is [openid], and second has the name orcid.
type providerWorld struct {
	*coordtest.World
	t             *testing.T
	first, second *openidtest.Provider
}

const adaPassword = "words of her own choice"

func newProviderWorld(t *testing.T, create bool) *providerWorld {
	w := &providerWorld{t: t, first: openidtest.New(t), second: openidtest.New(t)}
	w.second.Metadata = map[string]any{
		"scopes_supported": []string{"openid"}, "token_endpoint_auth_methods_supported": []string{"client_secret_post"},
	}
	w.World = coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.OpenID = []openid.Config{
			{Issuer: w.first.URL, ClientID: "consort", CreateUsers: create},
			{Name: "orcid", Issuer: w.second.URL, ClientID: "consort", CreateUsers: create},
		}
	})
	return w
}

func (w *providerWorld) browser() *coordtest.Browser { return coordtest.NewBrowser(w.t, w.Node) }

func (w *providerWorld) addAda() {
	w.t.Helper()
	w.AddUser("ada", adaPassword)
	address := "ada@uni.example"
	if err := w.API().ChangeUser(w.t.Context(), "ada", userapi.SaveUser{Email: &address}); err != nil {
		w.t.Fatal(err)
	}
}

// follow opens an address that leads to a provider, logs in there, and returns the answer to the callback.
func (w *providerWorld) follow(b *coordtest.Browser, address string, claims map[string]any) *coordtest.Answer {
	w.t.Helper()
	p := w.first
	if strings.Contains(address, "/orcid") {
		p = w.second
	}
	p.UserInfo, p.Claims = claims, map[string]any{"sub": claims["sub"]}
	if earlier, isRemembered := claims["auth_time"]; isRemembered {
		p.Claims["auth_time"] = earlier
	}
	there := b.Send(coordtest.Request{Method: "GET", Path: address}).Header.Get("Location")
	answer := p.LogIn(there)
	sent, _ := url.Parse(there)
	if scope := sent.Query().Get("scope"); (scope == "openid") != (p == w.second) {
		w.t.Errorf("%s asks for the scopes %q, want those that the provider supports", address, scope)
	}
	return b.Send(coordtest.Request{Method: "GET", Path: sent.Query().Get("redirect_uri") + "?" + answer.Encode()})
}

// wantUser checks as which user a new browser is logged in; "": as none.
func (w *providerWorld) wantUser(want, address string, claims map[string]any) {
	w.t.Helper()
	b := w.browser()
	a := w.follow(b, address, claims)
	if got := userOf(b); got != want || want == "" && a.Status != http.StatusForbidden {
		w.t.Errorf("login at %s with %v: user %q and status %d, want %q", address, claims, got, a.Status, want)
	}
}

// link returns the address on a page that begins with a prefix.
func (w *providerWorld) link(page, prefix string) string {
	w.t.Helper()
	found := regexp.MustCompile(`href="(` + regexp.QuoteMeta(prefix) + `[^"]+)"`).FindStringSubmatch(page)
	if found == nil {
		w.t.Fatalf("the page has no link to %s:\n%s", prefix, page)
	}
	return html.UnescapeString(found[1])
}

func TestConnectWhileLoggedIn(t *testing.T) {
	w := newProviderWorld(t, false)
	w.addAda()
	coordtest.CheckHas(t, w.browser().Open(200, "/login"), "Log in with OpenID Connect", "Log in with orcid")
	coordtest.CheckHas(t, w.follow(w.browser(), "/login/openid", atCILogon).Text(), "on your account page")

	ada := w.browser()
	ada.Submit("/login", "username", "ada", "password", adaPassword)
	account := ada.Open(200, "/account")
	first, second := w.link(account, "/login/openid?connect="), w.link(account, "/login/openid/orcid?connect=")
	alice := w.browser().Login(coordtest.Alice)
	if strings.Contains(alice.Open(200, "/account"), "?connect=") {
		t.Error("a login with an access token can connect an identity")
	}
	for _, other := range []*coordtest.Browser{w.browser(), alice} { // the link works only in its session
		w.Want(http.StatusForbidden, w.follow(other, first, atCILogon))
	}
	w.Want(http.StatusSeeOther, w.follow(ada, first, atCILogon))
	w.Want(http.StatusSeeOther, w.follow(ada, second, atORCID))
	coordtest.CheckHas(t, ada.Open(200, "/account"), "0000-0000-0000-0017", "serverA/users/17")
	coordtest.CheckHas(t, w.follow(ada, first, atEntra).Text(), "connected to another login at this provider")

	w.wantUser("ada", "/login/openid", atCILogon)
	w.wantUser("ada", "/login/openid/orcid", atORCID)
	w.wantUser("", "/login/openid", atORCID) // the same subject at the other provider

	ada.Submit("/account/disconnect", "issuer", w.first.URL)
	w.wantUser("", "/login/openid", atCILogon)
	w.wantUser("ada", "/login/openid/orcid", atORCID)
}

func TestConnectByInvitation(t *testing.T) {
	w := newProviderWorld(t, false)
	invite := func(user string) string {
		invitation, err := w.API().InviteUser(t.Context(), user)
		if err != nil {
			t.Fatal(err)
		}
		return w.link(w.browser().Open(200, invitation.Link), "/login/openid/orcid?invitation=")
	}
	address := invite("alice")
	foreign := w.Do(coordtest.Request{Method: "GET", Path: address, Header: http.Header{"Sec-Fetch-Site": {"cross-site"}}})
	if got := foreign.Header.Get("Location"); !strings.HasPrefix(got, "/password?key=") {
		t.Errorf("a link on another site leads to %s, want the page of the invitation", got)
	}
	alice := w.browser()
	w.Want(http.StatusSeeOther, w.follow(alice, address, atORCID))
	w.wantUser("alice", "/login/openid/orcid", atORCID)
	coordtest.CheckHas(t, w.follow(w.browser(), address, atEntra).Text(), "was already used or has expired")
	coordtest.CheckHas(t, w.follow(w.browser(), invite("bob"), atORCID).Text(), "connected to another account")

	last := w.Want(http.StatusBadRequest, alice.Send(coordtest.Form("/account/disconnect", "issuer", w.second.URL)))
	coordtest.CheckHas(t, last.Text(), "only way to log in")
}

func TestNamesOfNewUsers(t *testing.T) {
	w := newProviderWorld(t, true)
	w.addAda()
	w.wantUser("", "/login/openid", atCILogon) // probably ada, but the address is no proof
	w.wantUser("ak12@uni.example", "/login/openid", atEntra)
	w.wantUser("ada.king", "/login/openid/orcid", atORCID)
	w.wantUser("ada.king-2", "/login/openid", atORCID)
	w.wantUser("ada.king", "/login/openid/orcid", atORCID)
	w.wantUser("ada-2", "/login/openid", map[string]any{"sub": "1", "email": "Ada@elsewhere.example"})
	w.wantUser("ada", "/login/openid", map[string]any{"sub": "2", "email": "ada@uni.example", "xms_edov": true})
}

// TestProvidersDoNotMix checks that a login that began at one provider cannot end at the other.
func TestProvidersDoNotMix(t *testing.T) {
	w := newProviderWorld(t, true)
	b := w.browser()
	answer := w.first.LogIn(b.Send(coordtest.Request{Method: "GET", Path: "/login/openid"}).Header.Get("Location"))
	coordtest.CheckHas(t, b.Open(http.StatusForbidden, "/login/openid/orcid/callback?"+answer.Encode()), "is no longer valid")
}
