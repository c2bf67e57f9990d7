package coordinator_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"html"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/coordinator/api/provformat"
	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

const (
	urlKey           = "PLANTEDkey"
	secretParameter  = "PLANTEDpassword"
	credentialSecret = "PLANTEDcredential"
	privatePrefix    = "https://archive.example/private/"
	keyedURL         = privatePrefix + "m31.fits?band=r&token=" + urlKey
)

func (w *privacy) addCredential() {
	w.T.Helper()
	w.Want(http.StatusOK, w.sendJSON(coordtest.Alice, http.MethodPut, "/api/v1/credentials/eso", userapi.SaveCredential{
		Prefixes: []string{privatePrefix}, Sites: []string{"paris"},
		CredentialSecret: userapi.CredentialSecret{Secret: credentialSecret},
	}))
}

// submitSweep returns the id of a new sweep of the code trial.
func (w *privacy) submitSweep(token string, r userapi.SubmitSweep) string {
	w.T.Helper()
	r.Definition = "trial"
	var made userapi.SweepChange
	a := w.Want(http.StatusCreated, w.sendJSON(token, http.MethodPost, "/api/v1/sweeps", r))
	if err := json.Unmarshal(a.Body, &made); err != nil {
		w.T.Fatal(err)
	}
	return made.Sweep.ID
}

// share shares a job or sweep of alice.
func (w *privacy) share(what string, c userapi.ChangeSharing) {
	w.T.Helper()
	w.Want(http.StatusNoContent, w.sendJSON(coordtest.Alice, http.MethodPatch, "/api/v1/"+what+"/sharing", c))
}

// plantKeys gives alice jobs and a sweep with secrets of all kinds, and shares them with bob.
func (w *privacy) plantKeys(o *owner) {
	w.T.Helper()
	w.addCredential()
	run := func(address string) string {
		return coordtest.JobID(w.CreateAs(o.token, "trial", "data", address, "password", secretParameter, "PHASE", "RUN"))
	}
	finish := func() string {
		a, now := w.Site.TakeLease(), time.Now()
		a.Report("running")
		logs := []siteapi.Log{a.StoreLog("stdout", a.Job)}
		a.Commit(siteapi.Facts{Started: now, Ended: now, Logs: logs, Notes: []string{"fetched " + keyedURL}},
			coordtest.MainOutput("result of "+a.Job))
		return a.Job
	}
	run(keyedURL)
	done := finish()
	run(keyedURL)
	unshared := finish()
	sweep := w.submitSweep(o.token, userapi.SubmitSweep{
		Name: "keyed", Values: map[string][]string{"extra": {keyedURL}, "password": {secretParameter}},
		Each: []userapi.Each{{Name: "data", Values: []string{keyedURL + "1", keyedURL + "2#access_token=" + urlKey}}},
	})
	row := finish()
	failed := w.Site.TakeLease()
	failed.Fail(definition.ClassUser, "no such file", siteapi.Facts{})
	refused := run("https://other.example/a?X-Amz-Signature=" + urlKey) // its reason has the URL

	o.jobs = []string{done, refused, row, failed.Job, unshared}
	w.collect(o)
	w.beginUpload(o)
	o.secrets = []string{"PLANTED"}
	isAboutOtherNodes := func(text string) bool { // they would only take time
		return !strings.Contains(text, done) && !strings.Contains(text, "ext.")
	}
	o.queries = append(slices.DeleteFunc(o.queries, isAboutOtherNodes), "", "shared=true", "shared=true&sort=input",
		"owner=alice", "definition=trial")
	o.values["local"] = slices.DeleteFunc(o.values["local"], isAboutOtherNodes)
	o.values["list"], o.values["code"], o.values["sweep"] = []string{"trial"}, []string{"trial"}, []string{sweep}
	o.values["id"], o.values["name"] = o.jobs[:2], []string{"trial", "data", "password"}
	w.share("jobs/"+done, userapi.ChangeSharing{AddUsers: []string{"bob"}})
	w.share("jobs/"+refused, userapi.ChangeSharing{AddGroups: []string{"users"}})
	w.share("sweeps/"+sweep, userapi.ChangeSharing{AddUsers: []string{"bob"}, AddGroups: []string{"users"}})
}

// visit returns a browser that has opened a new link to a job of alice.
func (w *privacy) visit(b *coordtest.Browser, job string) *coordtest.Browser {
	w.T.Helper()
	var link userapi.Link
	a := w.sendJSON(coordtest.Alice, http.MethodPost, "/api/v1/jobs/"+job+"/links", userapi.AddLink{})
	if err := json.Unmarshal(a.Body, &link); err != nil {
		w.T.Fatal(err)
	}
	b.Open(http.StatusSeeOther, link.URL)
	return b
}

// TestKeysStayWithTheirOwner: whoever else may read a job or a sweep gets neither the keys in its URLs, nor its secret
// parameters and credentials, from any route, and cannot have a site use them.
func TestKeysStayWithTheirOwner(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := startPrivacy(t)
	alice, bob := w.owners[0], w.owners[1]
	w.plantKeys(alice)
	job, sweep := alice.jobs[0], alice.values["sweep"][0]
	w.AddUser("carol", "a long password of hers")
	carol := coordtest.NewBrowser(t, w.Node)
	carol.Submit("/login", "username", "carol", "password", "a long password of hers")

	requests := append(w.requests(alice), "/codes/trial?from="+sweep, "/codes/trial?from="+alice.jobs[2],
		"/jobs/"+alice.jobs[3])
	requests = slices.DeleteFunc(requests, func(r string) bool { // it would wait for the job that no site takes
		return strings.HasPrefix(r, "/sync/") && strings.Contains(r, alice.jobs[1])
	})
	for _, format := range provformat.All() {
		request := "/api/v1/jobs/" + job + "/provenance?format=" + format.Name
		w.Want(http.StatusOK, w.GetAs(bob.token, request))
		requests = append(requests, request)
	}
	for name, b := range map[string]*coordtest.Browser{
		"a user or group":       coordtest.NewBrowser(t, w.Node).Login(bob.token),
		"an operator":           coordtest.NewBrowser(t, w.Node).Login(coordtest.Operator),
		"a link":                w.visit(coordtest.NewBrowser(t, w.Node), job),
		"a link, after a login": w.visit(carol, job),
	} {
		b.Open(http.StatusOK, "/jobs/"+job)
		sawURL := false
		for _, request := range requests {
			if strings.Contains(name, "link") && !strings.Contains(request, job) {
				continue // TestPrivacy has what strangers get
			}
			a := b.Send(coordtest.Request{Method: http.MethodGet, Path: request})
			if found := alice.find(request, unzipped(t, a)); found != "" {
				t.Errorf("%s: %s: …%s…", name, request, found)
			}
			sawURL = sawURL || strings.Contains(a.Text(), privatePrefix+"m31.fits?band=r")
		}
		if !sawURL {
			t.Errorf("%s never got the URL without its key", name)
		}
	}
	w.followKeys(alice, coordtest.NewBrowser(t, w.Node).Login(bob.token))
	for _, r := range w.routes {
		w.tryChange(t, r, alice, bob, changes[r])
	}

	// Repeating needs an own key.
	const advice = "give the URL with your own key"
	reference, noSecret := "consort:"+job+"/data", map[string]any{"values": map[string]any{"password": nil}}
	for _, token := range []string{bob.token, coordtest.Operator} {
		for _, a := range []*coordtest.Answer{
			w.GetAs(token, "/codes/trial?from="+job),
			w.sendJSON(token, http.MethodPost, "/api/v1/jobs/"+job+"/repeat", noSecret),
			w.sendJSON(token, http.MethodPost, "/api/v1/jobs/"+alice.jobs[2]+"/repeat", noSecret),
			w.PostAs(token, "/rest/trial", http.StatusBadRequest, "data", reference, "PHASE", "RUN", "REUSE", "true"),
			w.PostAs(token, w.CreateAs(token, "trial")+"/parameters", http.StatusBadRequest, "extra", reference),
			w.sendJSON(token, http.MethodPost, "/api/v1/sweeps", userapi.SubmitSweep{
				Name: "stolen", Definition: "trial", Each: []userapi.Each{{Name: "data", Text: reference}},
			}),
		} {
			if !strings.Contains(a.Text(), advice) || strings.Contains(a.Text(), urlKey) {
				t.Errorf("%s: got %d %.500s; want %q, and no key", token, a.Status, a.Text(), advice)
			}
		}
	}
	var ofBob userapi.JobList
	w.JSON(bob.token, "/jobs", &ofBob)
	for _, j := range ofBob.Jobs {
		if found := alice.find("", w.GetAs(bob.token, "/codes/trial?from="+j.ID)); found != "" {
			t.Errorf("the form of a job of bob has …%s…", found)
		}
		w.sendJSON(bob.token, http.MethodDelete, "/api/v1/jobs/"+j.ID, nil)
	}

	// The owner can repeat.
	for _, from := range []string{job, sweep} {
		w.WantWords(html.UnescapeString(w.GetAs(alice.token, "/codes/trial?from="+from).Text()), keyedURL)
	}
	noSecret["run"] = true
	again := w.Want(http.StatusCreated, w.sendJSON(alice.token, http.MethodPost, "/api/v1/jobs/"+job+"/repeat", noSecret))
	for lease := w.Site.TakeLease(); ; lease = w.Site.TakeLease() {
		hasKey := slices.ContainsFunc(lease.Inputs, func(in siteapi.Input) bool { return in.URL == keyedURL })
		if isRepeated := lease.Job == path.Base(again.Header.Get("Location")); hasKey != isRepeated {
			t.Fatalf("a job of %s has the inputs %+v; want the key only in the job that alice repeated", lease.Owner, lease.Inputs)
		} else if isRepeated {
			break
		}
	}
}

// followKeys searches the first events of all streams.
func (w *privacy) followKeys(o *owner, b *coordtest.Browser) {
	for _, r := range w.routes {
		if r.method != http.MethodGet || !r.isStream() {
			continue
		}
		for _, address := range w.paths(r, o) {
			if r.path == "/api/v1/events" {
				address += "?job=" + o.jobs[1]
			}
			stream, stop := b.Follow(address, "same-origin")
			end := ""
			if stream.StatusCode == http.StatusOK {
				end = "data:"
			}
			text := readUntil(w.T, stream.Body, end)
			if end != "" && !strings.HasSuffix(string(text), "\n\n") {
				text = append(text, readUntil(w.T, stream.Body, "\n\n")...)
			}
			if found := o.find(address, &coordtest.Answer{Body: text}); found != "" {
				w.T.Errorf("%s: …%s…", address, found)
			}
			stop()
		}
	}
}

// unzipped returns an answer with the content of the files in it, if it is a ZIP file.
func unzipped(t *testing.T, a *coordtest.Answer) *coordtest.Answer {
	archive, err := zip.NewReader(bytes.NewReader(a.Body), int64(len(a.Body)))
	if err != nil {
		return a
	}
	all := bytes.NewBuffer(slices.Clone(a.Body))
	for _, f := range archive.File {
		r, err := f.Open()
		if err == nil {
			_, err = all.ReadFrom(r)
		}
		if err != nil {
			t.Fatalf("read %s of a ZIP file: %v", f.Name, err)
		}
	}
	return &coordtest.Answer{Status: a.Status, Header: a.Header, Body: all.Bytes()}
}

// TestSourcesOfSharedSweep: a shared sweep does not name the unshared jobs and sweeps that its inputs come from.
func TestSourcesOfSharedSweep(t *testing.T) {
	t.Parallel()
	w := startPrivacy(t)
	var sources []string
	for range 2 {
		job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
		w.Site.Complete(job, coordtest.MainOutput(job))
		sources = append(sources, coordtest.JobID(job))
	}
	one := []userapi.Each{{Name: "text", Text: "a"}}
	first := w.submitSweep(coordtest.Alice, userapi.SubmitSweep{Name: "unpublished", Each: one})
	w.Site.TakeLease().Fail(definition.ClassUser, "wrong", siteapi.Facts{})

	var shown []string
	for _, r := range []userapi.SubmitSweep{
		{Name: "of-jobs", Values: map[string][]string{"extra": {"consort:" + sources[0] + "/answer"}}, Each: []userapi.Each{
			{Name: "data", Values: []string{"consort:" + sources[0] + "/answer", "consort:" + sources[1] + "/answer"}}}},
		{Name: "row-by-row", Each: []userapi.Each{{Name: "data", Text: "sweep:unpublished/answer"}}},
	} {
		id := w.submitSweep(coordtest.Alice, r)
		w.share("sweeps/"+id, userapi.ChangeSharing{AddUsers: []string{"bob"}})
		var rows userapi.SweepRows
		testenv.WaitFor(t, "all rows have jobs", func() bool {
			w.JSON(coordtest.Bob, "/sweeps/"+id+"/rows", &rows)
			return !slices.ContainsFunc(rows.Rows, func(r userapi.SweepRow) bool { return r.Job == "" })
		})
		if len(rows.Rows) == 2 && rows.Rows[0].Name == rows.Rows[1].Name {
			t.Errorf("two rows have the name %s", rows.Rows[0].Name)
		}
		job := rows.Rows[0].Job
		shown = append(shown, "/sweeps/"+id, "/api/v1/sweeps/"+id, "/api/v1/sweeps/"+id+"/rows",
			"/api/v1/sweeps/"+id+"/table?format=csv", "/jobs/"+job, "/api/v1/jobs/"+job, "/rest/trial/"+job,
			"/api/v1/jobs/"+job+"/provenance", "/api/v1/jobs?shared=true")
	}
	read := func(token string) string {
		var all strings.Builder
		for _, address := range shown {
			all.WriteString(address + ": " + w.Want(http.StatusOK, w.GetAs(token, address)).Text())
		}
		return all.String()
	}
	hidden := &owner{name: "alice", secrets: append(sources, "unpublished", first)}
	if found := hidden.find("", &coordtest.Answer{Body: []byte(read(coordtest.Bob))}); found != "" {
		t.Errorf("bob reads …%s…", found)
	}
	w.WantWords(read(coordtest.Alice), sources[1], "unpublished")
	w.share("jobs/"+sources[1], userapi.ChangeSharing{AddUsers: []string{"bob"}})
	w.WantWords(w.GetAs(coordtest.Bob, shown[2]).Text(), "consort:"+sources[1]+"/answer")
}

// TestSweepOfForbiddenCode: a sweep says why it has stopped when an access rule takes the code from its owner.
func TestSweepOfForbiddenCode(t *testing.T) {
	t.Parallel()
	w := startPrivacy(t)
	w.submitSweep(coordtest.Alice, userapi.SubmitSweep{Name: "first", Each: []userapi.Each{{Name: "text", Text: "a"}}})
	id := w.submitSweep(coordtest.Alice, userapi.SubmitSweep{
		Name: "second", Each: []userapi.Each{{Name: "data", Text: "sweep:first/answer"}},
	})
	running := w.Site.TakeLease()
	running.Report("running")
	w.Want(http.StatusNoContent, w.sendJSON(coordtest.Operator, http.MethodPut, "/api/v1/access",
		userapi.Access{Kind: "definition", Name: "trial", Users: []string{"bob"}}))
	running.Commit(siteapi.Facts{}, coordtest.MainOutput("42"))
	testenv.WaitFor(t, "the sweep says that its owner may not run the code", func() bool {
		var sweep userapi.Sweep
		w.JSON(coordtest.Alice, "/sweeps/"+id, &sweep)
		return strings.Contains(sweep.Reason, "may not run this code any more")
	})
}

// TestReportsOfSitesLackKeys: older agents pass on the keys that a server has repeated.
func TestReportsOfSitesLackKeys(t *testing.T) {
	t.Parallel()
	w := startPrivacy(t)
	job := coordtest.JobID(w.CreateAs(coordtest.Alice, "trial", "data", keyedURL, "PHASE", "RUN"))
	a := w.Site.TakeLease()
	check := func(want ...string) {
		t.Helper()
		text := w.GetAs(coordtest.Alice, "/api/v1/jobs/"+job).Text()
		if w.WantWords(text, want...); strings.Contains(text, urlKey) {
			t.Errorf("want no key in %s", text)
		}
	}
	waiting := siteapi.Report{State: "staging", Facts: siteapi.Facts{Reason: "waits for /" + urlKey}}
	w.Site.Call(a.Path()+"/report", waiting, nil)
	check("waits for /…")
	a.Fail(definition.ClassUser, "no file /"+urlKey, siteapi.Facts{Notes: []string{"followed /" + urlKey}})
	check("no file /…", "followed /…")
}
