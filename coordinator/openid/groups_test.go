package openid_test

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/coordinator/openid"
	"consort/coordinator/openid/openidtest"
)

// TestGroupsClaim has invented claims, in the forms that providers document.
func TestGroupsClaim(t *testing.T) {
	type claims = map[string]any
	const urn = "urn:geant:example.org:group:cta#example.org"
	both := []string{"/hess/members", "/other", urn}
	for _, c := range []struct {
		what, claim string
		token, info claims
		infoStatus  int
		want        string
		problem     string
		unknown     bool
	}{
		{what: "a list", token: claims{"groups": both}, want: "cta hess"},
		{what: "one string", token: claims{"groups": urn}, want: "cta"},
		{what: "only in the user info", info: claims{"groups": both}, want: "cta hess"},
		{what: "the ID token comes first", token: claims{"groups": []string{}}, info: claims{"groups": both}},
		{what: "parts of values", token: claims{"groups": []string{"/hess", "/HESS/members", "/hess/members/x", "hess"}}},
		{what: "no claim"},
		{
			what: "nested in the user info", claim: "realm_access.roles", token: claims{"realm_access": claims{"x": 1}},
			info: claims{"realm_access": claims{"roles": both}}, want: "cta hess",
		},
		{what: "objects", token: claims{"groups": []any{claims{"name": urn}}}, problem: "neither a string nor a list"},
		{
			what: "overage", problem: "a reference",
			token: claims{"_claim_names": claims{"groups": "src1"}, "_claim_sources": claims{"src1": claims{}}},
		},
		{what: "short overage", token: claims{"hasgroups": true}, infoStatus: http.StatusForbidden, problem: "a reference"},
		{what: "refused user info", infoStatus: http.StatusUnauthorized, problem: "neither renewed", unknown: true},
		{what: "needless user info", token: claims{"groups": urn}, infoStatus: http.StatusUnauthorized, want: "cta"},
	} {
		p := openidtest.New(t)
		p.Claims, p.InfoStatus = c.token, c.infoStatus
		maps.Copy(p.UserInfo, c.info)
		cfg := config(p)
		cfg.GroupsClaim, cfg.Groups = "groups", map[string]string{"/hess/members": "hess", urn: "cta"}
		if c.claim != "" {
			cfg.GroupsClaim = c.claim
		}
		at := openid.New(cfg, secret, time.Now)
		first, err := login(t, p, at, nil)
		if err != nil {
			t.Fatalf("%s: %v", c.what, err)
		}
		if got := first.Identity.Groups.Problem; !strings.Contains(got, c.problem) || (got == "") != (c.problem == "") {
			t.Errorf("%s: the problem is %q, want %q", c.what, got, c.problem)
		}

		ticket, cookie := at.Postpone(first)
		confirmed, err := at.Confirm(ticket, []string{cookie})
		if err != nil {
			t.Fatalf("%s: %v", c.what, err)
		}
		for _, groups := range []openid.Groups{first.Identity.Groups, confirmed.Identity.Groups} {
			got := strings.Join(slices.Sorted(maps.Values(groups.Mapped)), " ")
			isValid := got == "" || groups.Valid.Round(time.Hour) == 30*24*time.Hour
			if got != c.want || groups.Unknown != c.unknown || !isValid {
				t.Errorf("%s: got %+v, want the groups %q for 30 days, unknown: %t", c.what, groups, c.want, c.unknown)
			}
		}
	}
}

// TestGroupsByRedirect logs in as a plain HTTP client does, which follows the provider's redirect.
func TestGroupsByRedirect(t *testing.T) {
	p := openidtest.New(t)
	p.SetPerson("ada", "/hess/members")
	cfg := config(p)
	cfg.GroupsClaim, cfg.Groups = "groups", map[string]string{"/hess/members": "hess"}
	at := openid.New(cfg, secret, time.Now)
	address, cookie, err := at.Begin(t.Context(), redirect, "", false)
	if err != nil {
		t.Fatal(err)
	}

	client := p.Client()
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	answer, err := client.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	back, err := answer.Location()
	if err != nil {
		t.Fatal(err)
	}
	got, err := at.Finish(t.Context(), redirect, back.Query(), []string{cookie})
	if err != nil || got.Identity.Name != "ada" || !maps.Equal(got.Identity.Groups.Mapped, cfg.Groups) {
		t.Errorf("got %+v, %v; want ada in the group hess", got, err)
	}
}
