package coordinator_test

import (
	"encoding/base64"
	"encoding/json"
	"html"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

const portalOrigin = "https://portal.example.org"

func withPortal(c *coordinator.Config) { c.Origins, c.Auth.Anonymous = []string{portalOrigin}, false }

// portalToken is what the consent page gives to the page of a portal.
type portalToken struct {
	Token, User string
	Codes       []string
	Expires     time.Time
}

// allowPortal presses Allow on the consent page.
func allowPortal(t *testing.T, b *coordtest.Browser, codes string) (given portalToken) {
	t.Helper()
	a := b.Send(coordtest.Form("/login/portal", "origin", portalOrigin, "codes", codes))
	found := regexp.MustCompile(`data-portal="` + portalOrigin + `" data-token="([^"]+)"`).FindStringSubmatch(a.Text())
	if found == nil || json.Unmarshal([]byte(html.UnescapeString(found[1])), &given) != nil {
		t.Fatalf("allow the portal: status %d, want a page with a token for its origin: %s", a.Status, a.Text())
	}
	return given
}

func basic(user, password string) http.Header {
	return http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))}}
}

func sendWith(w *coordtest.World, header http.Header, method, path, body string) *coordtest.Answer {
	w.T.Helper()
	kind := "application/x-www-form-urlencoded"
	if strings.HasPrefix(body, "{") {
		kind = "application/json"
	}
	return w.Do(coordtest.Request{Method: method, Path: path, Header: header, Type: kind, Body: strings.NewReader(body)})
}

func TestOtherOrigins(t *testing.T) {
	w := coordtest.NewWorld(t, withPortal)
	w.AddUser("ada", "a long password of hers")
	cookie := "consort-session=" + coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice).Session
	bearer, password := "Bearer "+coordtest.Alice, basic("ada", "a long password of hers").Get("Authorization")
	for _, c := range []struct {
		origin, method, path, authorization string
		status                              int
		readable                            bool
	}{
		{portalOrigin, "OPTIONS", "/rest/trial", "", 204, true},
		{portalOrigin, "OPTIONS", "/sync/trial", "", 204, true},
		{portalOrigin, "OPTIONS", "/api/v1/jobs", "", 204, true},
		{portalOrigin, "POST", "/rest/trial", bearer, 303, true},
		{portalOrigin, "GET", "/api/v1/jobs", bearer, 200, true},
		{portalOrigin, "GET", "/api/v1/jobs", basic("alice", coordtest.Alice).Get("Authorization"), 200, true},
		{portalOrigin, "GET", "/sync/trial?number=99", bearer, 400, true}, // only the value is refused
		{portalOrigin, "GET", "/sync/trial?number=99", "", 403, true},
		{portalOrigin, "OPTIONS", "/provsap", "", 204, true},
		{portalOrigin, "GET", "/provsap", bearer, 400, true}, // only the ID is missing
		{portalOrigin, "GET", "/descriptor/trial", bearer, 200, true},
		{portalOrigin, "GET", "/capabilities", "", 200, true},
		{portalOrigin, "GET", "/availability", bearer, 200, true},
		{portalOrigin, "GET", "/api/v1/nothing", bearer, 404, true},
		{portalOrigin, "GET", "/api/v1/jobs", "", 401, true}, // the cookie does not count
		{portalOrigin, "POST", "/rest/trial", "", 401, true},
		{portalOrigin, "GET", "/api/v1/jobs", "Bearer wrong", 401, true},
		{portalOrigin, "GET", "/api/v1/jobs", password, 401, true},
		{portalOrigin, "GET", "/account", "", 200, false},
		{portalOrigin, "POST", "/codes/trial", bearer, 403, false},
		{portalOrigin, "POST", "/login/portal", bearer, 403, false},
		{portalOrigin + ":8443", "GET", "/api/v1/jobs", bearer, 200, false},
		{portalOrigin + ".other.example", "POST", "/rest/trial", bearer, 403, false},
		{"http://portal.example.org", "OPTIONS", "/rest/trial", "", 405, false},
		{"null", "POST", "/rest/trial", "", 403, false},
	} {
		a := sendWith(w, http.Header{
			"Origin": {c.origin}, "Sec-Fetch-Site": {"cross-site"}, "Cookie": {cookie}, "Authorization": {c.authorization},
		}, c.method, c.path, "")
		allowed := a.Header.Get("Access-Control-Allow-Origin")
		if a.Status != c.status || c.readable && allowed != c.origin || !c.readable && allowed != "" {
			t.Errorf("%+v: got status %d, readable for %q: %.200s", c, a.Status, allowed, a.Text())
		}
		challenges := strings.Join(a.Header.Values("WWW-Authenticate"), "")
		if c.readable && a.Status != http.StatusOK && strings.Contains(challenges, "Basic") {
			t.Errorf("%+v: the answer makes the browser ask for a password, want only the challenge Bearer", c)
		}
		vary := a.Header.Get("Vary")
		if c.readable && !strings.Contains(vary, "Origin") || a.Header.Get("Access-Control-Allow-Credentials") != "" {
			t.Errorf("%+v: got %v, want Vary: Origin, and no credentials allowed", c, a.Header)
		}
	}

	const asked = "authorization,traceparent,x-xsrf-token"
	for origin, want := range map[string]string{portalOrigin: asked, "https://other.example": ""} {
		a := sendWith(w, http.Header{"Origin": {origin}, "Access-Control-Request-Headers": {asked}}, "OPTIONS", "/api/v1/jobs", "")
		if got := a.Header.Get("Access-Control-Allow-Headers"); got != want {
			t.Errorf("%s may send the headers %q, want %q", origin, got, want)
		}
	}
}

// TestPortalOfDev: without a token, the page of a portal can run jobs at consort dev, but is not its operator.
func TestPortalOfDev(t *testing.T) {
	w := coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.Origins, c.Auth.AnonymousOperator, c.LocalOnly = []string{portalOrigin}, true, true
	})
	from := http.Header{"Origin": {portalOrigin}, "Sec-Fetch-Site": {"cross-site"}}
	w.WantWords(sendWith(w, from, "GET", "/embed/codes/trial", "").Text(), `"CanRun":true`)
	w.Want(http.StatusCreated, sendWith(w, from, "POST", "/api/v1/jobs", `{"definition":"trial"}`))
	w.Want(http.StatusUnauthorized, sendWith(w, from, "GET", "/api/v1/users", ""))
	w.Want(http.StatusOK, w.Get("/api/v1/users"))
}

func TestPortalLogin(t *testing.T) {
	w := coordtest.NewWorld(t, withPortal)
	b := coordtest.NewBrowser(t, w.Node)
	ask := "/login/portal?origin=" + url.QueryEscape(portalOrigin) + "&codes="
	b.Open(http.StatusSeeOther, ask+"trial")
	b.Login(coordtest.Operator)
	coordtest.CheckHas(t, b.Open(http.StatusOK, ask+"trial,lacking"), portalOrigin, "Trial", "cannot use here", "lacking")
	job := coordtest.JobID(w.CreateAs(coordtest.Operator, "probe"))
	coordtest.CheckHas(t, b.Open(http.StatusOK, ask+"&jobs="+job), `name="codes" value="probe"`)
	b.Open(http.StatusNotFound, ask+"lacking")
	b.Open(http.StatusBadRequest, ask)
	b.Open(http.StatusForbidden, "/login/portal?origin=https:%2F%2Fother.example&codes=trial")
	w.Want(http.StatusForbidden, b.Send(coordtest.Form("/login/portal", "origin", "*", "codes", "trial")))

	given := allowPortal(t, b, "trial")
	if left := time.Until(given.Expires); given.User != "operator" || !slices.Equal(given.Codes, []string{"trial"}) ||
		left < 7*time.Hour || left > 8*time.Hour {
		t.Errorf("got %+v, want a token of operator for trial that lasts 8 hours", given)
	}
	coordtest.CheckHas(t, b.Open(http.StatusOK, "/account"), "portal "+portalOrigin+", for trial")
	wantLimited(w, http.Header{"Authorization": {"Bearer " + given.Token}}, "operator")

	// The token gives no other token, and is no session.
	w.PostAs(given.Token, "/login/portal", http.StatusForbidden, "origin", portalOrigin, "codes", "trial")
	w.PostAs("", "/login", http.StatusUnauthorized, "token", given.Token)
	w.Want(http.StatusUnauthorized,
		sendWith(w, http.Header{"Cookie": {"consort-session=" + given.Token}}, "GET", "/api/v1/jobs", ""))

	b.Submit("/logout")
	w.Want(http.StatusUnauthorized, w.GetAs(given.Token, "/api/v1/jobs"))
}

// wantLimited checks that credentials are those of a user, and only for the user's own jobs of the code trial.
func wantLimited(w *coordtest.World, credentials http.Header, user string) {
	w.T.Helper()
	others := coordtest.JobID(w.CreateAs(coordtest.Bob, "trial"))
	w.Want(http.StatusNoContent, sendWith(w, basic("bob", coordtest.Bob), "PATCH", "/api/v1/jobs/"+others+"/sharing",
		`{"addGroups":["users"]}`))
	a := w.Want(http.StatusSeeOther, sendWith(w, credentials, "POST", "/rest/trial", "text=x"))
	own := coordtest.JobID(a.Header.Get("Location"))

	for _, c := range []struct {
		method, path, body string
		status             int
		has                string
	}{
		{"GET", "/api/v1/jobs/" + own, "", 200, `"owner":"` + user + `"`},
		{"GET", "/api/v1/jobs", "", 200, own},
		{"GET", "/api/v1/jobs?shared=true", "", 200, `"jobs":[]`},
		{"GET", "/api/v1/jobs?definition=probe", "", 200, `"jobs":[]`},
		{"GET", "/api/v1/account", "", 200, `{"name":"` + user + `","usedJobs"`},
		{"GET", "/api/v1/jobs/" + others, "", 404, ""},
		{"GET", "/api/v1/definitions/probe", "", 404, ""},
		{"POST", "/rest/probe", "text=x", 404, ""},
		{"POST", "/api/v1/jobs", `{"definition":"probe"}`, 404, ""},
		{"POST", "/api/v1/jobs/" + own + "/repeat", `{"definition":"probe"}`, 404, ""},
		{"POST", "/api/v1/sweeps", `{"name":"s","definition":"probe","each":[{"name":"text","text":"a"}]}`, 404, ""},
		{"POST", "/api/v1/sweeps", `{"name":"s","definition":"trial","each":[{"name":"text","text":"a"}]}`, 201, ""},
		{"GET", "/api/v1/sweeps", "", 200, `"name":"s"`},
		{"POST", "/api/v1/jobs/" + own + "/links", `{"days":1}`, 403, ""},
		{"GET", "/api/v1/tokens", "", 403, ""},
		{"POST", "/api/v1/tokens", `{"name":"more"}`, 403, ""},
		{"PUT", "/api/v1/account/webhook", `{"url":"https://example.org"}`, 403, ""},
		{"GET", "/api/v1/users", "", 403, ""},
		{"GET", "/api/v1/usage", "", 403, ""},
		{"DELETE", "/rest/trial/" + own, "", 303, ""},
	} {
		a := sendWith(w, credentials, c.method, c.path, c.body)
		showsOthers := c.status == http.StatusOK && strings.Contains(a.Text(), others)
		if a.Status != c.status || !strings.Contains(a.Text(), c.has) || showsOthers {
			w.T.Errorf("%s %s as %s: got %d %.300s; want %d with %q, and no job of bob", c.method, c.path, user, a.Status,
				a.Text(), c.status, c.has)
		}
	}
}

// TestPrivacyOfOtherCodes: a token that is limited to a code reads and changes nothing of the user's other jobs.
func TestPrivacyOfOtherCodes(t *testing.T) {
	w := startPrivacy(t)
	alice := w.owners[0]
	w.owners = w.owners[:1]
	w.runJobs(alice)
	w.create(alice, "")
	w.collect(alice)
	w.addSweep(alice)
	given := allowPortal(t, coordtest.NewBrowser(t, w.Node).Login(alice.token), "trial")
	portal := &owner{name: "the portal", token: given.Token}

	w.read(t, alice, portal)
	before := w.snapshot()
	for r, bodies := range changes {
		w.tryChange(t, r, alice, portal, bodies)
	}
	if after := w.snapshot(); after != before {
		t.Errorf("the portal has changed something; before:\n%s\nafter:\n%s", before, after)
	}

	// The leader creates the jobs of a sweep with all rights of their owner, so each row must be checked before.
	result := "consort:" + alice.jobs[0] + "/answer"
	for _, values := range []string{
		`"values":{"data":["` + result + `"]},"each":[{"name":"text","text":"a"}]`,
		`"rows":{"columns":["text","data"],"rows":[{"cells":["a",""]},{"cells":["b","` + result + `"]}]}`,
	} {
		for token, want := range map[string]int{alice.token: http.StatusOK, given.Token: http.StatusBadRequest} {
			w.Want(want, sendWith(w.World, basic("alice", token), "POST", "/api/v1/sweeps",
				`{"name":"x","definition":"trial","dryRun":true,"allowRetracted":true,`+values+`}`))
		}
	}
	a := w.sendJSON(given.Token, http.MethodPost, "/api/v1/sweeps", userapi.SubmitSweep{
		Name: alice.text("sweep"), Definition: "trial", Each: []userapi.Each{{Name: "text", Text: "a"}},
	})
	w.WantWords(w.Want(http.StatusConflict, a).Text(), "choose another name")
}

func TestApplications(t *testing.T) {
	w := coordtest.NewWorld(t, withPortal)
	operator := basic("operator", coordtest.Operator)
	add := func(status int, as http.Header, body string) (token userapi.Token) {
		t.Helper()
		_ = json.Unmarshal(w.Want(status, sendWith(w, as, "POST", "/api/v1/tokens", body)).Body, &token)
		return token
	}
	add(http.StatusForbidden, basic("alice", coordtest.Alice), `{"application":"archive","codes":["trial"]}`)
	add(http.StatusBadRequest, operator, `{"application":"archive"}`)
	add(http.StatusBadRequest, operator, `{"application":"users","codes":["trial"]}`)
	add(http.StatusBadRequest, operator, `{"codes":["trial"]}`)
	add(http.StatusNotFound, operator, `{"application":"archive","codes":["lacking"]}`)
	token := add(http.StatusCreated, operator, `{"application":"archive","codes":["trial"]}`)

	alices := coordtest.JobID(w.CreateAs(coordtest.Alice, "trial"))
	wantLimited(w, basic("alice", token.Token), "alice@archive")
	w.Want(http.StatusNotFound, sendWith(w, basic("alice", token.Token), "GET", "/api/v1/jobs/"+alices, ""))
	w.WantWords(sendWith(w, basic("Émilie", token.Token), "GET", "/api/v1/jobs", "").Text(), `"jobs":[]`)
	w.WantWords(w.GetAs(coordtest.Operator, "/api/v1/users").Text(), `"name":"Émilie@archive","groups":["archive"]`)

	// Its users have no other way in, and it opens no account of others.
	add(http.StatusBadRequest, operator, `{"user":"alice@archive"}`)
	w.Want(http.StatusBadRequest, sendWith(w, operator, "POST", "/api/v1/users/alice@archive/invitation", ""))
	w.Want(http.StatusCreated, sendWith(w, operator, "POST", "/api/v1/users", `{"name":"carol@archive"}`))
	w.Want(http.StatusNoContent, sendWith(w, operator, "PATCH", "/api/v1/users/alice@archive", `{"disabled":true}`))
	for name, want := range map[string]string{
		"carol": "does not belong to the application", "alice": "disabled", "": "HTTP Basic", "a/b": "is not a valid user name",
	} {
		a := w.Want(http.StatusUnauthorized, sendWith(w, basic(name, token.Token), "GET", "/api/v1/jobs", ""))
		w.WantWords(a.Text(), want)
	}
	w.WantWords(w.Want(http.StatusUnauthorized, w.GetAs(token.Token, "/api/v1/jobs")).Text(), "HTTP Basic")
	w.PostAs("", "/login", http.StatusUnauthorized, "token", token.Token)

	w.WantWords(w.GetAs(coordtest.Operator, "/api/v1/tokens?user=*").Text(), `"application":"archive","codes":["trial"]`)
	w.Want(http.StatusNoContent, sendWith(w, operator, "DELETE", "/api/v1/tokens/"+token.ID, ""))
	w.Want(http.StatusUnauthorized, sendWith(w, basic("Émilie", token.Token), "GET", "/api/v1/jobs", ""))

	a := w.Want(http.StatusOK, sendWith(w, basic("anonymous", "anonymous"), "GET", "/api/v1/account", ""))
	w.WantWords(a.Text(), `"anonymous":true`)
}

// An application's users are not in the group users, and are not taken for the accounts with their short names.
func TestApplicationUsersAreSeparate(t *testing.T) {
	w := coordtest.NewWorld(t, withPortal)
	operate := func(status int, method, path, body string) *coordtest.Answer {
		t.Helper()
		return w.Want(status, sendWith(w, basic("operator", coordtest.Operator), method, "/api/v1"+path, body))
	}
	operate(http.StatusCreated, "POST", "/groups", `{"name":"radio"}`)
	a := operate(http.StatusConflict, "POST", "/tokens", `{"application":"radio","codes":["trial"]}`)
	w.WantWords(a.Text(), "group radio", "choose another name")

	var token userapi.Token
	a = operate(http.StatusCreated, "POST", "/tokens", `{"application":"archive","codes":["trial"]}`)
	if err := json.Unmarshal(a.Body, &token); err != nil {
		t.Fatal(err)
	}
	read := func() *coordtest.Answer {
		return sendWith(w, basic("alice", token.Token), "GET", "/api/v1/definitions/trial", "")
	}
	for group, status := range map[string]int{"users": http.StatusNotFound, "archive": http.StatusOK} {
		operate(http.StatusNoContent, "PUT", "/access", `{"kind":"definition","name":"trial","groups":["`+group+`"]}`)
		w.Want(status, read())
	}

	operate(http.StatusNoContent, "DELETE", "/tokens/"+token.ID, "")
	w.Want(http.StatusUnauthorized, read())
	for user, want := range map[string]bool{"alice": false, "alice@archive": true} {
		logins := operate(http.StatusOK, "GET", "/audit?logins=true&user="+user, "").Text()
		if strings.Contains(logins, state.AuditFailedLogin) != want {
			t.Errorf("logins of %s: got %s, want a failed one: %t", user, logins, want)
		}
	}
}

func TestPublicFirstPage(t *testing.T) {
	const logo = `<svg xmlns="http://www.w3.org/2000/svg"/>`
	dir := t.TempDir()
	for name, text := range map[string]string{"logo.svg": logo, "coordinator.toml": `data = "d"
[web]
name = "Stars & <dust>"
logo = "logo.svg"
public_codes = true
contact = "Ask <us> at https://example.org/help."
text = "Our <b>models</b>.\r\n\r\nSee https://example.org/a?b=1&c=2."
`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	file, err := coordinator.LoadFile(filepath.Join(dir, "coordinator.toml"))
	if err != nil {
		t.Fatal(err)
	}
	w := coordtest.NewWorld(t, withPortal, func(c *coordinator.Config) { c.Web = file.Web })
	w.Want(http.StatusNoContent, sendWith(w, basic("operator", coordtest.Operator), "PUT", "/api/v1/access",
		`{"kind":"definition","name":"fold","groups":["users"]}`))

	b := coordtest.NewBrowser(t, w.Node)
	first := b.Open(http.StatusOK, "/")
	coordtest.CheckHas(t, first, `<img src="/logo" alt="">Stars &amp; &lt;dust&gt;</a>`, "/codes/periodogram",
		"<p>Our &lt;b&gt;models&lt;/b&gt;.</p>", `<a href="https://example.org/a?b=1&amp;c=2">`, "</a>.</p>")
	const contact = `<p>Ask &lt;us&gt; at <a href="https://example.org/help">`
	coordtest.CheckHas(t, first, contact)
	coordtest.CheckHas(t, b.Open(http.StatusOK, "/login"), contact)
	for _, hidden := range []string{"/codes/fold", "paris", "Usually", "My running jobs"} {
		if strings.Contains(first, hidden) {
			t.Errorf("the first page shows %q to a visitor", hidden)
		}
	}
	coordtest.CheckHas(t, b.Open(http.StatusOK, "/codes/periodogram?max_period=5"), "Longest period searched",
		"/login?next=%2fcodes%2fperiodogram%3fmax_period%3d5")
	for _, path := range []string{"/codes/fold", "/jobs", "/live"} {
		b.Open(http.StatusSeeOther, path)
	}
	a := w.Get("/logo")
	if policy := a.Header.Get("Content-Security-Policy"); a.Text() != logo || !strings.HasPrefix(policy, "sandbox") ||
		a.Header.Get("Content-Type") != "image/svg+xml" {
		t.Errorf("logo: got %v %q, want the SVG file in a sandbox", a.Header, a.Text())
	}
	coordtest.CheckHas(t, b.Login(coordtest.Alice).Open(http.StatusOK, "/"), "/codes/fold", "models", "My running jobs")
}
