package attemptstest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

const (
	secret  = "correct-horse-battery"
	private = "https://archive.example/private/"
)

type credentialWorld struct{ *coordtest.World }

func (w credentialWorld) send(token string, status int, method, name, body string) string {
	w.T.Helper()
	return w.Want(status, w.Do(coordtest.Request{
		Method: method, Path: "/api/v1/credentials/" + name, Token: token, Type: "application/json",
		Body: strings.NewReader(body),
	})).Text()
}

func (w credentialWorld) add(name, prefix, site string) {
	w.T.Helper()
	w.send(coordtest.Alice, 200, "PUT", name, fmt.Sprintf(`{"prefixes":[%q],"sites":[%q],"secret":%q}`, prefix, site, secret))
}

// ask requests a credential as the site of an attempt.
func (w credentialWorld) ask(a *coordtest.Attempt, name string) (c siteapi.Credential, status int) {
	w.T.Helper()
	answer := w.Do(coordtest.Request{Method: "GET", Path: a.Path() + "/credentials/" + name, Token: a.Site.Token()})
	if err := json.Unmarshal(answer.Body, &c); err != nil {
		w.T.Fatal(err)
	}
	return c, answer.Status
}

// wantRefusal checks that a site does not get a job, and that the job says why.
func (w credentialWorld) wantRefusal(site *coordtest.Site, job, reason string) {
	w.T.Helper()
	if leases := site.Poll(1, 1).Leases; len(leases) > 0 {
		w.T.Fatalf("the site got the job, want the refusal %q", reason)
	}
	w.WantReason(job, reason)
}

func TestOnlyTheRightSiteGetsIt(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := credentialWorld{coordtest.NewWorld(t)}
	nice := w.AddSite("nice")
	w.add("archive", private, "nice")
	w.add("wider", "https://archive.example/", "paris")
	job := w.CreateAs(coordtest.Alice, "trial", "data", private+"a.fits", "PHASE", "RUN")
	w.wantRefusal(w.Site, job, "paris: it is not allowed to use the credential archive")

	nice.ChangePoll = func(r *siteapi.PollRequest) { r.Unprotected = "read the site's key" }
	w.wantRefusal(nice, job, "it is not set up to receive credentials")

	w.send(coordtest.Alice, 200, "PATCH", "archive", `{"sites":["paris"]}`)
	a := w.TakeLeaseOf(job)
	if lease, _ := json.Marshal(a.Lease); a.Inputs[0].Credential != "archive" || strings.Contains(string(lease), secret) {
		t.Errorf("the lease is %s, want the name of the credential and no secret", lease)
	}
	if c, _ := w.ask(a, "archive"); c.Secret != secret || c.Kind != "token" || fmt.Sprint(c.Prefixes) != "["+private+"]" {
		t.Errorf("the site of the job got %+v, want the token", c)
	}
	if c, _ := w.ask(a, "wider"); c.Secret != "" || c.Problem == "" {
		t.Errorf("the site got %+v, which the job does not need", c)
	}
	stranger := *a
	stranger.Site = nice
	if c, status := w.ask(&stranger, "archive"); status != http.StatusConflict || c.Secret != "" {
		t.Errorf("another site got %d %+v, want 409", status, c)
	}
	w.send(coordtest.Alice, 200, "PATCH", "archive", `{"sites":["nice"]}`)
	if c, _ := w.ask(a, "archive"); c.Secret != "" || !strings.Contains(c.Problem, "is not allowed to use") {
		t.Errorf("a site that was taken off the list got %+v", c)
	}
	a.Report("running")
	if c, status := w.ask(a, "archive"); status != http.StatusConflict || c.Secret != "" {
		t.Errorf("after the start of the code, the site got %d %+v, want 409", status, c)
	}

	ofBob := w.TakeLeaseOf(w.CreateAs(coordtest.Bob, "trial", "data", private+"a.fits", "PHASE", "RUN"))
	if c, _ := w.ask(ofBob, "wider"); ofBob.Inputs[0].Credential != "" || c.Secret != "" {
		t.Errorf("for a job of another user, the site got %+v and %+v", ofBob.Inputs, c)
	}
}

// TestExposedKeyStaysExposed: a job may have read the key, and could then claim that the site is protected.
func TestExposedKeyStaysExposed(t *testing.T) {
	t.Parallel()
	w := credentialWorld{coordtest.NewWorld(t)}
	w.add("archive", private, "paris")
	w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Unprotected = "read the site's key" }
	w.TakeLeaseOf(w.CreateAs(coordtest.Bob, "trial", "PHASE", "RUN")).Fail(definition.ClassUser, "ended", siteapi.Facts{})
	w.Site.ChangePoll = nil
	job := w.CreateAs(coordtest.Alice, "trial", "data", private+"a.fits", "PHASE", "RUN")
	w.wantRefusal(w.Site, job, "it is not set up to receive credentials")

	w.Site = w.AddSite("paris") // with a new key
	if c, _ := w.ask(w.TakeLeaseOf(job), "archive"); c.Secret != secret {
		t.Errorf("with a new key, the site got %+v, want the token", c)
	}
}

// TestSiteLosesProtectionAfterTheLease: what counts is the protection at the time of the request for the credential.
func TestSiteLosesProtectionAfterTheLease(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := credentialWorld{coordtest.NewWorld(t, coordtest.InMemory)}
		w.add("archive", private, "paris")
		a := w.TakeLeaseOf(w.CreateAs(coordtest.Alice, "trial", "data", private+"a.fits", "PHASE", "RUN"))
		announce := func(unprotected string) {
			w.Site.ChangePoll = func(r *siteapi.PollRequest) { r.Unprotected = unprotected }
			w.Site.Poll(0, 0, siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch})
		}

		announce("read the site's key")
		if c, _ := w.ask(a, "archive"); c.Secret != "" || !strings.Contains(c.Problem, "is not allowed to use") {
			t.Errorf("a site that is unprotected got %+v, want a refusal", c)
		}
		announce("")
		if c, _ := w.ask(a, "archive"); c.Secret != secret {
			t.Errorf("a site that got no job while it was unprotected got %+v, want the token", c)
		}

		announce("read the site's key")
		w.TakeLeaseOf(w.CreateAs(coordtest.Bob, "trial", "PHASE", "RUN"))
		announce("")
		if c, _ := w.ask(a, "archive"); c.Secret != "" || !strings.Contains(c.Problem, "is not allowed to use") {
			t.Errorf("a site whose key is exposed got %+v, want a refusal", c)
		}
	})
}

// TestLeaseIsTakenBackWithItsCredential: the sites of a credential can change between a grant and its confirmation.
func TestLeaseIsTakenBackWithItsCredential(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := credentialWorld{coordtest.NewWorld(t, coordtest.InMemory)}
		w.AddSite("nice")
		w.add("archive", private, "paris")
		job := w.CreateAs(coordtest.Alice, "trial", "data", private+"a.fits", "PHASE", "RUN")
		granted := w.Site.Poll(1, 2).Leases
		if len(granted) != 1 {
			t.Fatalf("the site got %d leases, want 1", len(granted))
		}

		w.send(coordtest.Alice, 200, "PATCH", "archive", `{"sites":["nice"]}`)
		if again := w.Site.Poll(0, 0).Leases; len(again) > 0 { // as if the first answer was lost
			t.Errorf("a site that was taken off the list got %d leases, want none", len(again))
		}
		if kept := w.Site.Confirm(siteapi.AttemptRef{Job: granted[0].Job, Epoch: granted[0].Epoch}); len(kept) > 0 {
			t.Errorf("the site keeps %v, want the lease taken back", kept)
		}
		w.WantPhase(job, "QUEUED")
	})
}

func webToken(end time.Time) string {
	part := func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) }
	return part(`{"alg":"RS256"}`) + "." + part(fmt.Sprintf(`{"exp":%d}`, end.Unix())) + "." + part("signature")
}

func TestExpiry(t *testing.T) {
	t.Parallel()
	var ahead atomic.Int64
	w := credentialWorld{coordtest.NewWorld(t, func(c *coordinator.Config) {
		c.WallClock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})}
	w.add("archive", private, "paris")
	job := w.CreateAs(coordtest.Alice, "trial", "data", private+"a.fits", "PHASE", "RUN")
	a := w.TakeLeaseOf(job)
	w.send(coordtest.Alice, 200, "PATCH", "archive", `{"secret":"Bearer `+webToken(time.Now().Add(time.Minute))+`\n"}`)
	ahead.Store(int64(61 * time.Second))

	c, _ := w.ask(a, "archive")
	if c.Secret != "" {
		t.Fatal("the site got a token that has expired")
	}
	w.WantWords(c.Problem, "expired at", "consort credential renew archive")
	a.Fail(definition.ClassCredential, c.Problem, siteapi.Facts{})
	w.WantPhase(job, "HELD")
	w.WantWords(w.send(coordtest.Alice, 200, "PATCH", "archive", `{"sites":["paris"]}`), `"expired":true`, `"restarted":0`)
	w.WantWords(w.send(coordtest.Alice, 200, "PATCH", "archive", `{"secret":"new"}`), `"expired":false`, `"restarted":1`)
	if c, _ := w.ask(w.TakeLeaseOf(job), "archive"); c.Secret != "new" {
		t.Errorf("after the renewal, the site got %+v, want the new token", c)
	}
}

func TestS3Inputs(t *testing.T) {
	t.Parallel()
	w := credentialWorld{coordtest.NewWorld(t)}
	job := w.CreateAs(coordtest.Alice, "trial", "data", "s3://survey/a b.fits", "PHASE", "RUN")
	w.wantRefusal(w.Site, job, "it is not allowed to download https://survey.s3.amazonaws.com/a%20b.fits")
	w.send(coordtest.Alice, 200, "PUT", "store",
		`{"prefixes":["s3://survey"],"sites":["paris"],"endpoint":"archive.example","user":"KEY","secret":"old"}`)
	w.send(coordtest.Alice, 200, "PATCH", "store", `{"secret":"new"}`)
	a := w.TakeLeaseOf(job)
	c, _ := w.ask(a, "store")
	got := fmt.Sprintln(a.Inputs[0].URL, c.Kind, c.Prefixes, c.User, c.Secret)
	if want := "https://archive.example/survey/a%20b.fits s3 [https://archive.example/survey/] KEY new\n"; got != want {
		t.Errorf("the site got %s, want %s", got, want)
	}
	if from := w.View(job).Inputs[0].FromURL; from != "s3://survey/a%20b.fits" {
		t.Errorf("the job records %s, want the address that its user gave", from)
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	w := credentialWorld{coordtest.NewWorld(t)}
	w.add("archive", private, "paris")
	for change, why := range map[string]string{
		`"prefixes":[]`:                             "prefixes",
		`"prefixes":["http://a.example/"]`:          "https://",
		`"prefixes":["https://*.example/"]`:         `*`,
		`"prefixes":["https://u:hidden@a.example"]`: "user name",
		`"prefixes":["` + private + `"]`:            "already",
		`"sites":[]`:                                "at least one site",
		`"sites":["nowhere"]`:                       "no site",
		`"kind":"hidden"`:                           "supported: token",
		`"kind":"cookie"`:                           "NAME=VALUE",
		`"kind":"password"`:                         "user name",
		`"kind":"s3","user":"KEY"`:                  "s3://BUCKET/",
		`"header":"Range"`:                          "another purpose",
		`"header":"Authorization: Token hidden"`:    "do not include the token itself",
		`"header":"X\r\nHost: hidden"`:              "must be a name",
		`"requesterPays":true`:                      "applies only to keys for S3",
		`"user":"ada"`:                              "kind password",
		`"region":"x"`:                              "only keys for S3",
		`"secret":" "`:                              "missing",
		`"secret":"hidden\r\nX: y"`:                 "one line",
		`"secret":"hidden…"`:                        "not ASCII",
		`"expires":"2020-01-01T00:00:00Z"`:          "expired at 2020-01-01",
		`"token":"hidden"`:                          "unknown field",

		`"secret":"` + strings.Repeat("hidden", 3000) + `"`:                                  "16384",
		`"prefixes":["s3://b1"],"user":"K","endpoint":"http://a.example","sessionToken":"t"`: "https://",
	} {
		text := w.send(coordtest.Alice, 400, "PUT", "other",
			`{"prefixes":["https://a.example/"],"sites":["paris"],"secret":"hidden",`+change+`}`)
		if !strings.Contains(text, why) || strings.Contains(text, "hidden") {
			t.Errorf("%.60s: got %s, want %q and no secret", change, text, why)
		}
	}

	w.send(coordtest.Alice, 400, "PATCH", "archive", `{"prefixes":["https://thief.example/"]}`)
	w.send(coordtest.Alice, 400, "PATCH", "archive", `{}`)
	w.send("", 401, "DELETE", "archive", "")
	for _, other := range []string{coordtest.Bob, coordtest.Operator} {
		w.send(other, 404, "PATCH", "archive", `{"sites":["paris"]}`)
		w.send(other, 404, "DELETE", "archive", "")
	}
	var token userapi.Token
	made := w.Do(coordtest.Request{Method: "POST", Path: "/api/v1/tokens", Token: coordtest.Alice, Type: "application/json",
		Body: strings.NewReader(`{"scope":"jobs"}`)})
	if err := json.Unmarshal(w.Want(201, made).Body, &token); err != nil {
		t.Fatal(err)
	}
	w.send(token.Token, 403, "PATCH", "archive", `{"sites":["paris"]}`)
}

func TestAccountPage(t *testing.T) {
	t.Parallel()
	w := coordtest.NewWorld(t)
	alice := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	post := func(status int, pairs ...string) string {
		t.Helper()
		page := w.Want(status, alice.SendFrom("/account", "alice", "/account/credentials", pairs...)).Text()
		if strings.Contains(page, secret) {
			t.Errorf("the page shows the secret: %s", page)
		}
		return page
	}
	form := []string{"do", "add", "name", "eso", "kind", "token", "prefixes", private + "\r\n\r\n", "secret", secret}
	coordtest.CheckHas(t, post(400, form...), "at least one site", private, `value="eso"`)
	coordtest.CheckHas(t, post(200, append(form, "site", "paris", "expires", "2999-01-02")...),
		"eso is stored", "The administrators of these sites could read", "2999-01-02")
	coordtest.CheckHas(t, post(400, append(form, "site", "paris")...), "already have a credential with this name")
	coordtest.CheckHas(t, post(400, "do", "change", "name", "eso", "was.site", "paris"), "at least one site")
	coordtest.CheckHas(t, post(200, "do", "change", "name", "eso", "site", "paris", "secret", secret), "eso is stored")
	if page := post(200, "do", "remove", "name", "eso"); strings.Contains(page, private) {
		t.Errorf("the removed credential is on the page: %s", page)
	}
}

// TestCredentialOfLink: a job learns only at a site that it needs a credential, and then goes where that may be.
func TestCredentialOfLink(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := credentialWorld{coordtest.NewWorld(t, coordtest.InMemory)}
		nice := w.AddSite("nice")
		w.send(coordtest.Alice, 200, "PUT", "archive",
			`{"prefixes":["`+private+`"],"sites":["nice"],"header":"X-Key: Key","secret":"X-Key: Key `+secret+`"}`)
		ask := func(a *coordtest.Attempt) (c siteapi.Credential) {
			answer := w.Want(200, w.Do(coordtest.Request{
				Method: "POST", Path: a.Path() + "/credentials", Token: a.Site.Token(), Type: "application/json",
				Body: strings.NewReader(`{"url":"` + private + `a.fits"}`),
			}))
			if err := json.Unmarshal(answer.Body, &c); err != nil {
				t.Fatal(err)
			}
			return c
		}
		fail := func(a *coordtest.Attempt) {
			w.Want(200, w.Do(coordtest.Request{
				Method: "POST", Path: a.Path() + "/fail", Token: a.Site.Token(), Type: "application/json",
				Body: strings.NewReader(`{"class":"credential","message":"401","credential":"archive"}`),
			}))
		}
		const links = "https://archive.example/links"
		job := w.CreateAs(coordtest.Alice, "trial", "data", links, "PHASE", "RUN")
		a := w.TakeLeaseOf(job)
		if c := ask(a); c.Secret != "" || c.Name != "archive" || c.Problem == "" {
			t.Errorf("a site that was not chosen got %+v, want the name and a refusal", c)
		}
		fail(a)
		w.wantRefusal(w.Site, job, "paris: it is not allowed to use the credential archive")

		w.Site = nice
		a = w.TakeLeaseOf(job)
		if c := ask(a); c.Secret != secret || c.Header != "X-Key: Key" {
			t.Errorf("the chosen site got %+v, want the token with its header", c)
		}
		fail(a)
		w.WantPhase(job, "HELD")
		if c := ask(w.TakeLeaseOf(w.CreateAs(coordtest.Bob, "trial", "data", links, "PHASE", "RUN"))); c.Name+c.Secret != "" {
			t.Errorf("for a job of another user, the site got %+v", c)
		}
		if c := ask(w.TakeLeaseOf(w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN"))); c.Name+c.Secret != "" {
			t.Errorf("for a job without a URL, the site got %+v", c)
		}
		w.WantWords(w.send(coordtest.Alice, 200, "PATCH", "archive", `{"secret":"new"}`), `"restarted":1`)
	})
}
