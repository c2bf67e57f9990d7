package coordinator_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// askForCredential does what an agent does with the next lease. It returns the job, and whether its site got the secret.
func (w *privacy) askForCredential() (job string, got bool) {
	w.T.Helper()
	a := w.Site.TakeLease()
	var c siteapi.Credential
	answer := w.Want(http.StatusOK, w.GetAs(w.Site.Token(), a.Path()+"/credentials/eso"))
	if err := json.Unmarshal(answer.Body, &c); err != nil {
		w.T.Fatal(err)
	}
	if c.Problem != "" {
		a.Fail(definition.ClassCredential, "input data: "+c.Problem, siteapi.Facts{})
	} else {
		a.Report("running")
		a.Commit(siteapi.Facts{}, coordtest.MainOutput("42"))
	}
	return a.Job, c.Secret == credentialSecret
}

// TestCredentialsNeedConsent: a job that a portal has made or started, in whatever way, is held until its owner lets
// the portal use the credential.
func TestCredentialsNeedConsent(t *testing.T) {
	t.Parallel()
	w := startPrivacy(t)
	w.addCredential()
	b := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice)
	coordtest.CheckHas(t, b.Open(http.StatusOK, "/login/portal?codes=trial&origin="+url.QueryEscape(portalOrigin)),
		`name="credential" value="eso">`, privatePrefix)
	portal := allowPortal(t, b, "trial").Token
	const private = privatePrefix + "m31.fits"
	rows := userapi.SubmitSweep{Name: "rows", Each: []userapi.Each{{Name: "data", Text: private}}}
	run := func(token, job string) { w.PostAs(token, job+"/phase", http.StatusSeeOther, "PHASE", "RUN") }

	own := w.CreateAs(coordtest.Alice, "trial", "data", private, "PHASE", "RUN")
	if _, got := w.askForCredential(); !got {
		t.Error("the job of the user's own token got no credential")
	}
	w.submitSweep(coordtest.Alice, userapi.SubmitSweep{Name: "failed", Each: rows.Each})
	w.Site.TakeLease().Fail(definition.ClassUser, "wrong", siteapi.Facts{})

	var held []string
	for name, start := range map[string]func(){
		"create": func() { w.CreateAs(portal, "trial", "data", private, "PHASE", "RUN") },
		"repeat": func() {
			w.Want(http.StatusCreated, w.sendJSON(portal, http.MethodPost, "/api/v1/jobs/"+path.Base(own)+"/repeat",
				map[string]bool{"run": true}))
		},
		"sweep": func() { w.submitSweep(portal, rows) },
		"retry": func() {
			w.Want(http.StatusOK, w.sendJSON(portal, http.MethodPost, "/api/v1/sweeps/failed/retry", userapi.RetrySweep{}))
		},
		"chain": func() {
			source := w.CreateAs(portal, "trial", "PHASE", "RUN")
			w.CreateAs(portal, "trial", "data", private, "extra", "consort:"+path.Base(source)+"/answer", "PHASE", "RUN")
			w.Site.Complete(source, coordtest.MainOutput("42"))
		},
		"change a draft": func() {
			draft := w.CreateAs(coordtest.Alice, "trial")
			w.PostAs(portal, draft+"/parameters", http.StatusSeeOther, "data", private)
			run(coordtest.Alice, draft)
		},
		"run a draft":   func() { run(portal, w.CreateAs(coordtest.Alice, "trial", "data", private)) },
		"leave a draft": func() { run(coordtest.Alice, w.CreateAs(portal, "trial", "data", private)) },
	} {
		start()
		job, got := w.askForCredential()
		if view := w.View(job); got || view.Phase != "HELD" || !strings.HasSuffix(view.Reason, w.URL+userapi.ConsentPath) {
			t.Fatalf("%s: the site got the secret: %v; the job is %s: %s. Want it HELD, with the link to the consent",
				name, got, view.Phase, view.Reason)
		}
		held = append(held, job)
	}
	coordtest.CheckHas(t, b.Open(http.StatusOK, "/jobs/"+held[0]), `href="/account/portals"`)

	// Neither the portal nor a new secret gives the consent.
	w.PostAs(portal, userapi.ConsentPath, http.StatusForbidden, "origin", portalOrigin, "credential", "eso")
	w.addCredential()
	w.WantPhase(held[0], "HELD")

	allow := coordtest.Form(userapi.ConsentPath, "origin", portalOrigin, "credential", "eso")
	coordtest.CheckHas(t, w.Want(http.StatusOK, b.Send(allow)).Text(), "were restarted: 8.", `value="eso" checked`)
	for range held {
		if job, got := w.askForCredential(); !got {
			t.Errorf("job %s got no credential after the consent", job)
		}
	}

	// The page of the login changes the same choice.
	for _, chosen := range [][]string{{"was.credential", "eso"}, {"credential", "eso"}} {
		fields := append(chosen, "origin", portalOrigin, "codes", "trial")
		w.Want(http.StatusOK, b.Send(coordtest.Form("/login/portal", fields...)))
		w.CreateAs(portal, "trial", "data", private, "PHASE", "RUN")
		if _, got := w.askForCredential(); got != (chosen[0] == "credential") {
			t.Errorf("after the choice %q, the site got the secret: %v", chosen, got)
		}
	}
}

// TestPortalSeesNoBudget: a token that may not read the budgets does not get them with other answers.
func TestPortalSeesNoBudget(t *testing.T) {
	t.Parallel()
	w := coordtest.NewWorld(t, withPortal)
	operator := basic("operator", coordtest.Operator)
	w.Want(http.StatusCreated, sendWith(w, operator, "POST", "/api/v1/groups", `{"name":"radio"}`))
	w.Want(http.StatusNoContent, sendWith(w, operator, "PATCH", "/api/v1/users/alice", `{"groups":["radio"]}`))
	year := time.Now().Year()
	w.Want(http.StatusNoContent, sendWith(w, operator, "PUT", "/api/v1/groups/radio/budget",
		fmt.Sprintf(`{"after":"%d-01-01T00:00:00Z","before":"%d-01-01T00:00:00Z","coreHours":0}`, year-1, year+2)))
	portal := allowPortal(t, coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice), "trial").Token

	for token, maySee := range map[string]bool{portal: false, coordtest.Alice: true} {
		user := basic("alice", token)
		created := sendWith(w, user, "POST", "/api/v1/jobs", `{"definition":"trial","run":true}`)
		for _, a := range []*coordtest.Answer{
			sendWith(w, user, "POST", "/api/v1/definitions/trial/check", "{}"), sendWith(w, user, "GET", "/codes/trial", ""),
			created,
		} {
			if text := a.Text() + a.Header.Get(userapi.WarningHeader); strings.Contains(text, "group radio") != maySee {
				t.Errorf("got %d %.500s; want the group's budget in it: %v", a.Status, text, maySee)
			}
		}
	}
}

// TestListOfCodesNeedsLogin: who must log in to run codes gets no list of them, unless they are public.
func TestListOfCodesNeedsLogin(t *testing.T) {
	t.Parallel()
	for isPublic, status := range map[bool]int{false: http.StatusUnauthorized, true: http.StatusOK} {
		w := coordtest.NewWorld(t, withPortal, func(c *coordinator.Config) { c.Web.PublicCodes = &isPublic })
		w.Want(status, w.Get("/api/v1/definitions"))
		if text := w.Want(http.StatusOK, w.Get("/capabilities")).Text(); strings.Contains(text, "/rest/trial") != isPublic {
			t.Errorf("public_codes is %v, and the capabilities are %.500s", isPublic, text)
		}
		w.WantWords(w.GetAs(coordtest.Bob, "/capabilities").Text(), "/rest/trial")
		w.Want(http.StatusOK, w.Get("/embed/codes/trial")) // for forms, which are shown before the login
		w.Want(http.StatusOK, w.Get("/descriptor/trial"))
		w.Want(http.StatusUnauthorized, w.Post("/rest/trial"))
	}
}

// TestRulesOfOperatorsHold: an author cannot undo the access rule or the grant that an operator has set.
func TestRulesOfOperatorsHold(t *testing.T) {
	t.Parallel()
	w := coordtest.NewWorld(t)
	operator, author := basic("operator", coordtest.Operator), basic("alice", coordtest.Alice)
	w.Want(http.StatusNoContent, sendWith(w, operator, "PATCH", "/api/v1/users/alice", `{"roles":["author:trial"]}`))
	rule := func(users string) string { return `{"kind":"definition","name":"trial","users":[` + users + `]}` }
	const access, grant = "/api/v1/access", "/api/v1/definitions/trial/sites/paris"
	for i, step := range []struct {
		who                http.Header
		method, path, body string
		status             int
	}{
		{author, "PUT", access, rule(`"alice"`), 204},
		{operator, "PUT", access, rule(`"bob"`), 204},
		{author, "PUT", access, rule(``), 403},
		{author, "PUT", access, rule(`"bob"`), 204}, // no change, and it does not make the rule the author's
		{author, "PUT", access, rule(`"alice","bob"`), 403},
		{author, "PUT", grant, "", 204},
		{author, "DELETE", grant, "", 204},
		{operator, "DELETE", grant, "", 204},
		{author, "PUT", grant, "", 403},
		{operator, "PUT", access, rule(``), 204},
		{author, "PUT", access, rule(`"alice"`), 204},
		{author, "PUT", grant, "", 403},
		{operator, "PUT", grant, "", 204},
		{author, "DELETE", grant, "", 403},
	} {
		if a := sendWith(w, step.who, step.method, step.path, step.body); a.Status != step.status {
			t.Fatalf("step %d, %s %s %s: got %d %s, want %d", i, step.method, step.path, step.body, a.Status, a.Text(), step.status)
		}
	}
}

// TestPortalGetsNoKeys: a portal neither reads the keys in the URLs of its user, nor puts them into jobs of its own.
func TestPortalGetsNoKeys(t *testing.T) {
	t.Parallel()
	w := startPrivacy(t)
	portal := allowPortal(t, coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice), "trial").Token
	started, made := w.CreateAs(coordtest.Alice, "trial", "data", keyedURL), w.CreateAs(portal, "trial")
	w.PostAs(portal, started+"/phase", http.StatusSeeOther, "PHASE", "RUN")
	w.PostAs(coordtest.Alice, made+"/parameters", http.StatusSeeOther, "data", keyedURL)
	sweep := w.submitSweep(coordtest.Alice, userapi.SubmitSweep{
		Name: "keyed", Each: []userapi.Each{{Name: "data", Values: []string{keyedURL}}},
	})

	answers := []*coordtest.Answer{w.GetAs(portal, "/codes/trial?from="+sweep)}
	for _, job := range []string{path.Base(started), path.Base(made)} {
		reference := "consort:" + job + "/data"
		answers = append(answers,
			w.GetAs(portal, "/codes/trial?from="+job),
			w.sendJSON(portal, http.MethodPost, "/api/v1/jobs/"+job+"/repeat", map[string]bool{"run": true}),
			w.PostAs(portal, "/rest/trial", http.StatusBadRequest, "data", reference),
			w.sendJSON(portal, http.MethodPost, "/api/v1/sweeps", userapi.SubmitSweep{
				Name: "taken", Definition: "trial", Each: []userapi.Each{{Name: "data", Text: reference}},
			}))
	}
	for i, a := range answers {
		refusal := "and a portal may reuse only"
		if i == 0 { // the form of the sweep
			refusal = "and not through a portal"
		}
		if !strings.Contains(a.Text(), refusal) || strings.Contains(a.Text(), urlKey) {
			t.Errorf("request %d: got %d %.500s; want a refusal for portals, and no key", i, a.Status, a.Text())
		}
	}
}

// TestPortalUsesItsOwnKeys: a portal repeats a job or a row whose key it has given, and still cannot read the key.
func TestPortalUsesItsOwnKeys(t *testing.T) {
	t.Parallel()
	w := startPrivacy(t)
	portal := allowPortal(t, coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice), "trial").Token
	repeat := func(job string) *coordtest.Answer {
		return w.sendJSON(portal, http.MethodPost, "/api/v1/jobs/"+path.Base(job)+"/repeat", map[string]bool{"run": true})
	}
	finish := func() string {
		a := w.Site.TakeLease()
		if got := a.Inputs[0].URL; got != keyedURL {
			t.Errorf("the site got the URL %s, want %s", got, keyedURL)
		}
		a.Fail(definition.ClassUser, "wrong", siteapi.Facts{})
		return a.Job
	}

	draft := w.CreateAs(portal, "trial", "data", keyedURL)
	w.submitSweep(portal, userapi.SubmitSweep{Name: "rows", Each: []userapi.Each{{Name: "data", Values: []string{keyedURL}}}})
	for _, job := range []string{path.Base(draft), finish()} {
		for range 2 { // the repeated job can be repeated, too
			form := w.Want(http.StatusOK, w.GetAs(portal, "/codes/trial?from="+job)).Text()
			answer := w.Want(http.StatusCreated, repeat(job)).Text()
			if strings.Contains(form+answer, urlKey) || strings.Contains(form, "and a portal may reuse only") {
				t.Errorf("want neither the key nor a refusal in the form and in the answer:\n%s\n%s", form, answer)
			}
			job = finish()
		}
	}

	w.PostAs(coordtest.Alice, draft+"/parameters", http.StatusSeeOther, "data", keyedURL+"2")
	w.WantWords(w.Want(http.StatusBadRequest, repeat(draft)).Text(), "and a portal may reuse only")
}
