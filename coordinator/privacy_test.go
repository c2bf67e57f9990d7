package coordinator_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// owner is a user with jobs in many phases. All texts of the jobs contain its mark.
type owner struct {
	name, token string
	salt        string              // of the name of its sweep
	jobs        []string            // ids
	values      map[string][]string // for the parameters of routes
	queries     []string
	secrets     []string // what only the owner may see
}

func (o *owner) mark() string { return "zq" + o.name + "zq" }

// text returns a text that nobody else may see.
func (o *owner) text(what string) string { return o.mark() + "-" + what }

// privateCode is the definition that only one owner may use.
func (o *owner) privateCode() string { return o.text("code") }

// privacy is a coordinator with jobs of several owners.
type privacy struct {
	*coordtest.World
	routes []route
	owners []*owner
}

type route struct{ method, path string }

func (r route) isStream() bool {
	return strings.HasSuffix(r.path, "/live") || r.path == "/api/v1/events"
}

func newPrivacy(t *testing.T) *privacy {
	w := startPrivacy(t)
	for _, o := range w.owners {
		w.runJobs(o)
	}
	for _, o := range w.owners {
		w.create(o, "RUN") // waits, because the site takes no more
		w.create(o, "")
		w.collect(o)
		w.addSweep(o)
		w.beginUpload(o)
	}
	return w
}

// tusHeader has what the requests about an unfinished upload need. Other routes ignore it.
func tusHeader() http.Header {
	return http.Header{"Tus-Resumable": {"1.0.0"}, "Upload-Length": {"100"}, "Upload-Offset": {"0"}}
}

// beginUpload gives a user an upload of which no byte has arrived.
func (w *privacy) beginUpload(o *owner) {
	w.T.Helper()
	if o.token != "" {
		a := w.Want(http.StatusCreated, w.Do(coordtest.Request{
			Method: http.MethodPost, Path: "/api/v1/uploads", Token: o.token, Header: tusHeader(),
		}))
		o.values["upload"] = []string{path.Base(a.Header.Get("Location"))}
		o.secrets = append(o.secrets, o.values["upload"]...)
	}
}

// addSweep gives an owner a sweep that has ended.
func (w *privacy) addSweep(o *owner) {
	w.T.Helper()
	a := w.Want(http.StatusCreated, w.sendJSON(o.token, http.MethodPost, "/api/v1/sweeps", userapi.SubmitSweep{
		Name: o.text("sweep") + o.salt, Definition: o.privateCode(),
		Each: []userapi.Each{{Name: "text", Text: o.text("cell")}},
	}))
	var made userapi.SweepChange
	if err := json.Unmarshal(a.Body, &made); err != nil {
		w.T.Fatal(err)
	}
	w.Want(http.StatusNoContent, w.sendJSON(o.token, http.MethodPost, "/api/v1/sweeps/"+made.Sweep.ID+"/abort", nil))
	o.values["sweep"] = []string{made.Sweep.ID, made.Sweep.Owner + ":" + made.Sweep.Name}
}

// startPrivacy starts a privacy without jobs.
func startPrivacy(t *testing.T, change ...func(*coordinator.Config)) *privacy {
	owners := []*owner{{name: "alice", token: coordtest.Alice}, {name: "bob", token: coordtest.Bob}, {name: "anonymous"}}
	w := &privacy{owners: owners, World: coordtest.NewWorld(t, func(c *coordinator.Config) {
		files := fstest.MapFS{}
		for _, o := range owners {
			text := strings.NewReplacer(`name = "trial"`, fmt.Sprintf("name = %q", o.privateCode()),
				`title = "Trial"`, fmt.Sprintf("title = %q", o.text("title"))).Replace(string(trialFile(t)))
			files[o.privateCode()+"/definition.toml"] = &fstest.MapFile{Data: []byte(text)}
		}
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "private", FS: files})
		c.Origins = []string{portalOrigin}
		for _, f := range change {
			f(c)
		}
	})}
	list, err := w.RouteList()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range list {
		w.routes = append(w.routes, route{r.Method, r.Path})
	}
	for _, o := range owners {
		w.restrict(o)
	}
	return w
}

func trialFile(t *testing.T) []byte {
	t.Helper()
	f, err := coordtest.TestDefinitions().Open("trial/definition.toml")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func (w *privacy) sendJSON(token, method, path string, body any) *coordtest.Answer {
	w.T.Helper()
	data, err := json.Marshal(body)
	if err != nil {
		w.T.Fatal(err)
	}
	return w.Do(coordtest.Request{
		Method: method, Path: path, Token: token, Type: "application/json", Body: bytes.NewReader(data),
	})
}

// restrict lets only one owner use its private code.
func (w *privacy) restrict(o *owner) {
	w.T.Helper()
	rule := userapi.Access{Kind: "definition", Name: o.privateCode(), Users: []string{o.name}}
	if o.token == "" {
		rule.Users, rule.Groups = nil, []string{"anonymous"}
	}
	if a := w.sendJSON(coordtest.Operator, http.MethodPut, "/api/v1/access", rule); a.Status >= 300 {
		w.T.Fatalf("restrict: %d %s", a.Status, a.Text())
	}
	grant := "/api/v1/definitions/" + o.privateCode() + "/sites/paris"
	w.Want(http.StatusNoContent, w.Do(coordtest.Request{Method: http.MethodPut, Path: grant, Token: coordtest.Operator}))
}

// request returns the request for a job with an upload.
func (o *owner) request(phase, reuse string) coordtest.Request {
	var body bytes.Buffer
	m := multipart.NewWriter(&body)
	for name, value := range map[string]string{
		"PHASE": phase, "RUNID": o.text("label"), "text": o.text("parameter"), "many": o.text("many"),
		"password": o.password(), "REUSE": reuse,
	} {
		if value != "" {
			_ = m.WriteField(name, value)
		}
	}
	part, _ := m.CreateFormFile("data", o.text("upload.dat"))
	_, _ = io.WriteString(part, o.text("uploaded bytes"))
	_ = m.Close()
	return coordtest.Request{
		Method: http.MethodPost, Path: "/rest/" + o.privateCode(), Token: o.token, Type: m.FormDataContentType(), Body: &body,
	}
}

// password returns the secret parameter. The owners of TestGuestsAreStrangers have none, because it prevents reuse.
func (o *owner) password() string {
	if o.salt != "" {
		return ""
	}
	return o.text("password")
}

// create creates a job with an upload.
func (w *privacy) create(o *owner, phase string) string {
	w.T.Helper()
	a := w.Want(http.StatusSeeOther, w.Do(o.request(phase, "")))
	id := coordtest.JobID(a.Header.Get("Location"))
	o.jobs = append(o.jobs, id)
	return id
}

// runJobs makes a completed, a failed and a running job.
func (w *privacy) runJobs(o *owner) {
	w.T.Helper()
	now, code := time.Now(), 1
	w.create(o, "RUN")
	done := w.Site.TakeLease()
	done.Report("running")
	done.Commit(siteapi.Facts{Started: now, Ended: now, Logs: []siteapi.Log{done.StoreLog("stdout", o.text("stdout"))}},
		coordtest.MainOutput(o.text("result")),
		coordtest.Output{Output: "files", Path: "out/" + o.text("member"), Data: []byte(o.text("bytes of a member"))})
	w.retract(o, done.Job)

	w.create(o, "RUN")
	failed := w.Site.TakeLease()
	failed.Report("running")
	failed.Fail(definition.ClassUser, o.text("error"), siteapi.Facts{
		ExitCode: &code, Started: now, Ended: now, Logs: []siteapi.Log{failed.StoreLog("stderr", o.text("stderr"))},
	})

	w.create(o, "RUN")
	w.Site.TakeLease().Report("running")
}

// retract retracts the main result of a job.
func (w *privacy) retract(o *owner, job string) {
	w.T.Helper()
	body := userapi.Retract{Entity: "ent:" + job + ".r.answer", Reason: o.text("reason")}
	if a := w.sendJSON(coordtest.Operator, http.MethodPost, "/api/v1/provenance/retractions", body); a.Status >= 300 {
		w.T.Fatalf("retract: %d %s", a.Status, a.Text())
	}
}

var sha256Text = regexp.MustCompile(`[0-9a-f]{64}`)

// collect finds the ids of everything that belongs to the jobs of an owner.
func (w *privacy) collect(o *owner) {
	w.T.Helper()
	var nodes, hashes []string
	for _, id := range o.jobs {
		a := w.Want(http.StatusOK, w.GetAs(o.token, "/api/v1/provenance/lineage?direction=both&depth=3&id=job:"+id))
		var graph userapi.Lineage
		if err := json.Unmarshal(a.Body, &graph); err != nil {
			w.T.Fatal(err)
		}
		for _, n := range graph.Nodes {
			nodes = append(nodes, n.ID)
		}
		hashes = append(hashes, sha256Text.FindAllString(a.Text(), -1)...)
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	slices.Sort(hashes)
	hashes = slices.Compact(hashes)
	nodes = append(nodes, "jdl:"+o.privateCode(), "jdl:"+o.privateCode()+".v1.0.0", "agt:user."+o.name)
	for _, sha := range hashes {
		nodes = append(nodes, "data:"+sha)
	}
	if len(nodes) < 10 || len(hashes) < 3 {
		w.T.Fatalf("%s has only the nodes %q and hashes %q", o.name, nodes, hashes)
	}
	o.secrets = slices.Concat([]string{o.mark() + "-"}, o.jobs, hashes)
	o.values = map[string][]string{
		"list": {o.privateCode()}, "code": {o.privateCode()}, "id": o.jobs[:2], "job": o.jobs[:1], "epoch": {"1"},
		"node": {"none"}, "key": {"wrong"},
		"result": {"answer", "files", "side"}, "stream": {"stdout", "stderr"}, "sha256": hashes[:3], "*": {o.text("member")},
		"name": {o.privateCode(), o.name, "text", "password", "data", "paris"}, "platform": {"linux-amd64"}, "hash": {"0"},
		"site": {"paris"}, "sweep": {"none"}, "file": {"none"}, "upload": {"none"}, "entity": {o.jobs[0] + ".answer.1"},
		"kind": {"job", "entity", "data", "agent", "jdl"}, "table": {"activity", "entity", "used", "agent"},
	}
	w.findTokens(o)
	for _, n := range nodes {
		_, local, _ := strings.Cut(n, ":")
		o.values["local"] = append(o.values["local"], url.PathEscape(local))
		o.queries = append(o.queries, "id="+url.QueryEscape(n))
	}
	o.queries = append(o.queries, "", "q="+o.mark(), "owner="+o.name, "user="+o.name, "search="+o.mark(),
		"site=paris", "phase=failed", "a="+o.jobs[0]+"&b="+o.jobs[1], "job="+o.jobs[0], "do=delete&job="+o.jobs[0],
		"definition="+o.privateCode(), "label=*&input=*&param=text="+o.text("parameter"),
		"parameter=text&value="+o.text("parameter"), "all=true", "SITE=paris", "key="+o.jobs[0],
		"id="+o.jobs[0]+".answer.1", "id="+o.jobs[0]+".files.1", "sort=input")
}

// findTokens finds the ids of the tokens of an owner, and makes a link to one of its jobs.
func (w *privacy) findTokens(o *owner) {
	w.T.Helper()
	o.values["token"], o.values["link"] = []string{"none"}, []string{"none"}
	if o.token == "" {
		return
	}
	var list userapi.TokenList
	w.JSON(o.token, "/tokens", &list)
	o.values["token"] = []string{list.Tokens[0].ID}
	o.values["id"] = append(slices.Clone(o.values["id"]), list.Tokens[0].ID)
	var link userapi.Link
	a := w.sendJSON(o.token, http.MethodPost, "/api/v1/jobs/"+o.jobs[0]+"/links", userapi.AddLink{Days: 1})
	if err := json.Unmarshal(a.Body, &link); err != nil || link.ID == "" {
		w.T.Fatalf("make a link: %d %s", a.Status, a.Text())
	}
	o.values["link"] = []string{link.ID}
}

// paths returns a route with the values of an owner, in all combinations.
func (w *privacy) paths(r route, o *owner) []string {
	w.T.Helper()
	paths := []string{""}
	for segment := range strings.SplitSeq(strings.TrimPrefix(r.path, "/"), "/") {
		choices := []string{segment}
		if name, found := strings.CutPrefix(segment, ":"); found || segment == "*" {
			if name == "name" && strings.Contains(r.path, "/sweeps/") {
				name = "sweep"
			}
			if name == "id" && strings.Contains(r.path, "/uploads/") {
				name = "upload"
			}
			if choices = o.values[name]; segment == "*" {
				choices = o.values["*"]
			}
			if len(choices) == 0 {
				w.T.Fatalf("%s %s: give the test a value for %s", r.method, r.path, segment)
			}
		}
		var longer []string
		for _, path := range paths {
			for _, c := range choices {
				longer = append(longer, path+"/"+c)
			}
		}
		paths = longer
	}
	return paths
}

// find returns the first text in an answer that only o may see, and that was not in the request.
func (o *owner) find(request string, a *coordtest.Answer) string {
	var head bytes.Buffer
	_ = a.Header.Write(&head)
	text := head.String() + a.Text()
	known, err := url.QueryUnescape(request)
	if err != nil {
		known = request
	}
	for part := range strings.FieldsFuncSeq(known, func(r rune) bool { return strings.ContainsRune(`/?&= :.@"`, r) }) {
		if len(part) >= 20 || strings.Contains(part, o.mark()) {
			text = strings.ReplaceAll(text, part, "")
		}
	}
	for _, secret := range o.secrets {
		if i := strings.Index(text, secret); i >= 0 {
			return text[max(0, i-100):min(len(text), i+100)]
		}
	}
	return ""
}

// TestPrivacy: nothing of somebody else's jobs is in any answer.
func TestPrivacy(t *testing.T) {
	testenv.Slow(t)
	w := newPrivacy(t)
	t.Run("owners see everything", w.ownersSee)
	for _, o := range w.owners {
		for _, asker := range w.owners {
			if asker == o {
				continue
			}
			t.Run(asker.name+" reads of "+o.name, func(t *testing.T) { w.read(t, o, asker) })
		}
	}
}

// ownersSee checks that the requests do show what belongs to the owner. Only secret parameters are never shown.
func (w *privacy) ownersSee(t *testing.T) {
	for _, o := range w.owners {
		seen := map[string]bool{}
		texts := regexp.MustCompile(o.mark() + `-[a-z. ]+`)
		for _, request := range w.requests(o) {
			for _, text := range texts.FindAllString(w.GetAs(o.token, request).Text(), -1) {
				seen[text] = true
			}
		}
		for _, what := range []string{"code", "title", "label", "parameter", "many", "upload.dat", "result", "member",
			"bytes of a member", "stdout", "stderr", "error", "reason"} {
			if !seen[o.text(what)] {
				t.Errorf("%s cannot read the %s of its own jobs", o.name, what)
			}
		}
		if seen[o.text("password")] {
			t.Errorf("an answer has the secret parameter of %s", o.name)
		}
	}
}

// read sends all requests that may show something of o as another user.
func (w *privacy) read(t *testing.T, o, asker *owner) {
	for _, request := range w.requests(o) {
		a := w.GetAs(asker.token, request)
		if found := o.find(request, a); found != "" {
			t.Errorf("%s: status %d: …%s…", request, a.Status, found)
		}
	}
}

// requests returns the addresses that may show something of o.
func (w *privacy) requests(o *owner) (all []string) {
	for _, r := range w.routes {
		if r.method != http.MethodGet || r.isStream() || strings.HasSuffix(r.path, "png") {
			continue // streams have their own test, and images show what provsvg has
		}
		queries := o.queries
		if strings.Contains(r.path, ":") {
			queries = []string{"", "result=answer", "from=" + o.jobs[0]}
		}
		if r.path == "/sync/:list" { // a valid request would start a job
			queries = []string{"number=wrong", "number=wrong&data=consort:" + o.jobs[0] + "/answer"}
		}
		for _, path := range w.paths(r, o) {
			for _, q := range queries {
				all = append(all, path+"?"+q)
			}
		}
	}
	return all
}
