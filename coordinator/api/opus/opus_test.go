package opus_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/opus"
	"consort/shared/siteapi"
)

func TestFields(t *testing.T) {
	w := newWorld(t)
	alice := w.alice()
	job := alice.postParts(w.list, "PHASE", "RUN", "phase", "new", "upload", "now + then", "TABLE", "x", "table@", "",
		"notes@notes.txt", "text", "executionDuration", "90", "destruction", "", "RUNID", "night 1", "PRIORITY", "99",
		"slurm_mem", "500mb", "slurm_nodes", "1", "slurm_ntasks-per-node", "1", "slurm_partition", "long")
	d := alice.read(job)
	w.wantValues(d, "phase", "new", "upload", "now + then", "table", "")
	if d.Label != "night 1" || d.Duration != "90" || d.Phase != "QUEUED" || strings.Contains(d.text, "process_id") {
		t.Errorf("want a queued job with its label and run limit, and no process yet: %s", d.text)
	}
	w.WantWords(strings.NewReplacer("&#34;", "", "&quot;", "", `"`, "").Replace(d.text),
		"declare them: PRIORITY, TABLE, notes, slurm_partition<")

	a := w.TakeLeaseOf(job)
	if a.Resources.MemoryBytes != 500<<20 {
		t.Errorf("the site gets %+v, want 500 MiB", a.Resources)
	}
	a.Fail(definition.ClassUser, "no such source", siteapi.Facts{})
	w.WantWords(alice.get(http.StatusOK, job+"/error").Text(), "no such source")

	refusal := alice.send(http.StatusBadRequest, coordtest.Form(w.list, "t", "10", "slurm_mem", "much"))
	w.WantWords(refusal.Text(), "10", "much")
	var many []string
	for i := range 900 {
		many = append(many, fmt.Sprint(strings.Repeat("é", 100), i), "1")
	}
	w.WantWords(alice.read(alice.post(w.list, many...)).text, "ignored")
}

func TestRestStaysStandard(t *testing.T) {
	w := newWorld(t)
	alice := w.alice()
	job := alice.post(w.list, "PHASE", "RUN")
	w.complete(job)
	standard := w.URL + "/rest/split-table/" + coordtest.JobID(job)
	text := alice.get(http.StatusOK, standard).Text()
	if !strings.HasPrefix(text, "<?xml") || strings.Contains(text, "process_id") || strings.Contains(text, "hash=") ||
		strings.Contains(text, w.base) {
		t.Errorf("want nothing of OPUS below /rest: %s", text)
	}
	alice.wantText(standard+"/results/summary", "two parts\n")
	alice.get(http.StatusNotFound, standard+"/error")
	alice.send(http.StatusBadRequest, coordtest.Form("/rest/split-table", "JOBNAME", "x"))
}

func TestAddresses(t *testing.T) {
	w := newWorld(t)
	alice := w.alice()
	job := alice.post(w.base+"//uws//Split_Table/", "PHASE", "RUN")
	id := coordtest.JobID(job)
	if job != w.base+"/uws/Split_Table/"+id {
		t.Errorf("the job is at %s, want the prefix and the name as they were called", job)
	}
	w.complete(job)
	alice.wantText(w.base+"//rest/Split_Table/"+id+"/stdout/", "out\n")
	alice.wantText(w.base+"/store/?ID="+id+".parts.1", "first\n")

	for path, want := range map[string]string{
		"": w.URL + "/", "/": w.URL + "/", "/capabilities": w.URL + "/capabilities",
		"/availability/":                       w.URL + "/availability",
		"/store/" + id + ".parts.1/image.fits": w.base + "/store?ID=" + id + ".parts.1",
	} {
		if got := alice.get(http.StatusSeeOther, w.base+path).Header.Get("Location"); got != want {
			t.Errorf("%q leads to %s, want %s", path, got, want)
		}
	}
	for _, path := range []string{
		"/store?ID=a1b2c3", "/store?ID=" + id + ".parts.3", "/store?ID=" + id + ".parts.0", "/store?ID=" + id + ".plot.1",
		"/store?ID=" + strings.Repeat("x", 5000), "/store?ID=%00", "/rest/Lacking", "/rest/Split_Table/a1b2c3",
		"/rest/Split_Table/" + strings.Repeat("x", 1000), "/rest/probe/" + id, "/jdl/probe/json", "/nothing",
	} {
		alice.get(http.StatusNotFound, w.base+path)
	}
	alice.get(http.StatusBadRequest, w.base+"/store")
	w.as("", "").get(http.StatusUnauthorized, w.base+"/store?ID="+id+".parts.1")

	for _, route := range []string{
		"GET /scim/v2/Users", "POST /scim", "POST /handler/job_event", "GET /jdl_admin/x", "GET /log", "GET /maintenance",
		"POST /jdl", "POST /jdl/tmp/Split_Table/validate", "DELETE /jdl/Split_Table",
	} {
		method, path, _ := strings.Cut(route, " ")
		w.WantWords(alice.send(http.StatusGone, coordtest.Request{Method: method, Path: w.base + path}).Text(), `"consort `)
	}
}

func TestDefaultAddress(t *testing.T) {
	w := &world{World: coordtest.NewWorld(t, withCode(t, opus.Options{}))}
	job := w.alice().post("/opus/rest/Split_Table", "PHASE", "RUN")
	w.complete(job)
	link := w.alice().get(http.StatusOK, job+"/results/summary").Text()
	if !strings.HasPrefix(job, w.URL+"/opus/rest/Split_Table/") || !strings.HasPrefix(link, w.URL+"/opus/store?ID=") {
		t.Errorf("the links are %s and %s, want them below /opus", job, link)
	}
	w.alice().wantText(w.alice().post("/rest/split-table", "table", link)+"/parameters/table", "two parts\n")
}

func TestOldNamesThatDifferInCase(t *testing.T) {
	w := newWorld(t, withCode(t, opus.Options{OldName: "split_table", Name: "split-table-2", NoAlias: true}))
	alice := w.alice()
	for old, name := range map[string]string{"Split_Table": "split-table@", "split_table": "split-table-2@"} {
		job := alice.post(w.base + "/rest/" + old)
		w.WantWords(alice.read(job).text, name)
		if got := alice.read(w.base + "/rest/" + old).Jobs; len(got) != 1 || got[0].Href != job {
			t.Errorf("%s lists %v, want %s", old, got, job)
		}
	}
}

func TestPatternWithoutStarKeepsItsName(t *testing.T) {
	w := newWorld(t, withCode(t, opus.Options{OldName: "digits"}, "part_*", "part_0[0-9]"))
	job := w.alice().post(w.base+"/rest/digits", "PHASE", "RUN")
	w.complete(coordtest.JobID(job))
	if got, want := ids(w.alice().read(job).Results), "summary part_00 parts "; !strings.HasPrefix(got, want) {
		t.Errorf("the results are %q, want first %q", got, want)
	}
	w.alice().wantText(w.alice().get(http.StatusOK, job+"/results/parts").Text(), "second\n")
}

func TestLinksAsInputs(t *testing.T) {
	w := newWorld(t)
	alice := w.alice()
	first := alice.postParts(w.list, "PHASE", "RUN", "table@in.txt", "second\n")
	w.complete(first)
	entity := coordtest.JobID(first) + ".parts.2"

	for _, link := range []string{
		w.base + "/store?ID=" + entity, w.base + "//store/?ID=" + entity, w.base + "/store/" + entity + "/a.fits",
		w.URL + "/opus/store?ID=" + entity, first + "/results/part_01", first + "/parameters/table",
		w.URL + "/rest/split-table/" + coordtest.JobID(first) + "/results/parts/part_01",
	} {
		for _, list := range []string{w.list, "/rest/split-table"} {
			alice.wantText(alice.post(list, "table", link)+"/parameters/table", "second\n")
		}
		refusal := w.PostAs(coordtest.Bob, w.list, http.StatusBadRequest, "table", link).Text()
		if !strings.Contains(link, "part_01") && strings.Contains(refusal, "part_01") {
			t.Errorf("the refusal of %s names the file of another user: %s", link, refusal)
		}
	}

	link := w.base + "/store?ID=" + entity
	created := alice.send(http.StatusCreated, coordtest.Request{
		Method: http.MethodPost, Path: "/api/v1/jobs", Type: "application/json",
		Body: strings.NewReader(`{"definition": "split-table", "values": {"table": "` + link + `"}}`),
	})
	w.WantWords(created.Text(), outputs[2].SHA256())
	w.WantWords(w.PostAs(coordtest.Alice, w.list, http.StatusBadRequest, "table", w.base+"/store?ID=a1b2c3").Text(),
		"table", "that does not exist")

	// Other files at the old host are for the site to fetch.
	other := w.base + "2/store?ID=" + entity
	w.WantWords(find(alice.read(alice.post(w.list, "table", other)).Parameters, "table").Value, w.base+"2/store")
}

func TestProvSAP(t *testing.T) {
	w := newWorld(t)
	alice := w.alice()
	job := alice.post(w.list, "PHASE", "RUN")
	w.complete(job)
	for _, file := range []string{"", ".parts.2", ".summary.1"} {
		address := w.base + "/provsap?ID=" + coordtest.JobID(job) + file
		if got := alice.get(http.StatusOK, address).Header.Get("Content-Type"); got != "image/svg+xml" {
			t.Errorf("%s is %s, want a picture", address, got)
		}
		address += "&responseformat=PROV-JSON&DEPTH=ALL"
		got, ivoa, w3c := alice.get(200, address), alice.get(200, address+"&MODEL=IVOA"), alice.get(200, address+"&MODEL=W3C")
		if got.Text() != ivoa.Text() || got.Text() == w3c.Text() || !strings.Contains(got.Text(), coordtest.JobID(job)) {
			t.Errorf("%s: want the job in the model of the IVOA, got %.300s", address, got.Text())
		}
		w.bob().get(http.StatusNotFound, address)
	}
}

func TestDescriptions(t *testing.T) {
	w := newWorld(t)
	alice := w.alice()
	type description struct {
		Name                        string
		Parameters, Used, Generated map[string]map[string]string
		Keys                        []string          `json:"parameters_keys"`
		ResultKeys                  []string          `json:"generated_keys"`
		Controls                    map[string]string `json:"control_parameters"`
		ControlKeys                 []string          `json:"control_parameters_keys"`
	}
	var all struct {
		Names   []string `json:"jobnames"`
		Details map[string]json.RawMessage
	}
	var d description
	for path, into := range map[string]any{"/jdl": &all, "/jdl/Split_Table/json": &d} {
		if err := json.Unmarshal(alice.get(http.StatusOK, w.base+path).Body, into); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
	}
	if !slices.Equal(all.Names, []string{"Split_Table"}) {
		t.Errorf("the codes are %v, want only Split_Table", all.Names)
	}
	alice.wantText(w.base+"/jdl/Split_Table/json", string(all.Details["Split_Table"]))
	got := fmt.Sprint([]any{d.Name, d.Keys, d.ResultKeys, d.Parameters["t"]["datatype"], d.Parameters["t"]["max"],
		d.Parameters["phase"]["options"], d.Used["table"]["url"], d.Generated["parts"]["default"], d.ControlKeys[0],
		len(d.Controls) == len(d.ControlKeys)})
	want := "[Split_Table [T t phase upload] [summary parts] xs:integer 9 new,full file://$ID part_* runId true]"
	if got != want {
		t.Errorf("the description has %s, want %s", got, want)
	}
	alice.wantText(w.base+"/jdl/Split_Table", string(readVOTable(t)))
	alice.wantText(w.base+"/jdl/Split_Table/script", "split -l 1 -d $table part_\necho $T $t $phase $obsids > $summary\n")

	// A code that Bob may not use is like one that does not exist.
	w.as("operator", coordtest.Operator).send(http.StatusNoContent, coordtest.Request{
		Method: http.MethodPut, Path: "/api/v1/access", Type: "application/json",
		Body: strings.NewReader(`{"kind": "definition", "name": "split-table", "users": ["alice"]}`),
	})
	w.bob().wantText(w.base+"/jdl", `{"dates":{},"details":{},"jobnames":[]}`)
	for _, path := range []string{"/jdl/%s", "/jdl/%s/json", "/jdl/%s/script", "/rest/%s", "/uws/%s/a1b2c3/phase"} {
		hidden := w.bob().get(http.StatusNotFound, w.base+fmt.Sprintf(path, "Split_Table")).Text()
		unknown := w.bob().get(http.StatusNotFound, w.base+fmt.Sprintf(path, "Other_Code")).Text()
		if strings.ReplaceAll(hidden, "Split_Table", "Other_Code") != unknown {
			t.Errorf("%s: a hidden code gives %q, an unknown one %q", path, hidden, unknown)
		}
	}
}

func TestCallers(t *testing.T) {
	w := newWorld(t, func(c *coordinator.Config) { c.Auth.Anonymous = false })
	for _, c := range []caller{
		w.as("anonymous", "anonymous"), w.as("", ""), w.as("new", "token"), w.as("bob", coordtest.Alice),
	} {
		c.send(http.StatusUnauthorized, coordtest.Form(w.list))
	}
	twoTokens := w.alice().with("Authorization", "Bearer of-a-provider", "X-Opus-Token", coordtest.Alice)
	w.WantWords(twoTokens.get(http.StatusUnauthorized, w.list).Text(), "Basic", "the same OPUS token")

	// A browser has its session at Consort's own host.
	job := w.alice().post(w.list, "PHASE", "RUN")
	w.complete(job)
	path := "/store?ID=" + coordtest.JobID(job) + ".summary.1"
	browser := caller{w, http.Header{"Accept": {"text/html"}}}
	own := browser.get(http.StatusSeeOther, w.base+path).Header.Get("Location")
	login := browser.get(http.StatusSeeOther, own).Header.Get("Location")
	if own != w.URL+"/opus"+path || login != w.URL+"/login?next="+url.QueryEscape("/opus"+path) {
		t.Errorf("an old link leads to %s, then to %s; want Consort's host, then its login", own, login)
	}
	session := coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice).Session
	browser.with("Cookie", "consort-session="+session).wantText(own, "two parts\n")
}

func TestOrigins(t *testing.T) {
	w := newWorld(t, func(c *coordinator.Config) { c.Auth.Anonymous = false })
	oldOrigin := strings.TrimSuffix(w.base, "/opus_server")
	cookie := "consort-session=" + coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice).Session
	for _, c := range []struct {
		origin, method, url string
		withToken           bool
		status              int
		readable            bool
	}{
		{portalOrigin, "OPTIONS", w.list, false, 204, true},
		{portalOrigin, "OPTIONS", w.base + "//jdl/Split_Table/json", false, 204, true},
		{portalOrigin, "POST", w.list, true, 303, true},
		{portalOrigin, "GET", w.base + "/store?ID=a1b2c3", true, 404, true},
		{portalOrigin, "POST", w.list, false, 401, true}, // the cookie does not count
		{oldOrigin, "POST", w.list, true, 303, true},
		{oldOrigin, "POST", w.URL + "/opus/rest/Split_Table", false, 401, true},
		{oldOrigin, "POST", w.URL + "/rest/split-table", true, 403, false},
		{"https://other.example.org", "POST", w.list, true, 403, false},
		{"https://other.example.org", "GET", w.list, true, 200, false},
	} {
		page := w.alice().with("Origin", c.origin, "Cookie", cookie)
		if !c.withToken {
			page.header.Del("Authorization")
		}
		a := page.send(c.status, coordtest.Request{Method: c.method, Path: c.url})
		if allowed := a.Header.Get("Access-Control-Allow-Origin"); (allowed == c.origin) != c.readable ||
			!strings.Contains(a.Header.Get("Vary"), "Origin") {
			t.Errorf("%+v: got the headers %v", c, a.Header)
		}
	}
}

func TestPhaseComesWithAChange(t *testing.T) {
	w := newWorld(t)
	for route, field := range map[string]string{"/parameters": "table", "/parameters/table": "VALUE"} {
		job := w.alice().post(w.list)
		w.PostAs(coordtest.Alice, job+route, http.StatusSeeOther, field, "https://archive.example/t.csv", "PHASE", "RUN")
		w.alice().wantText(job+"/phase", "QUEUED")
	}
}
