package cli

import (
	"bytes"
	"consort/shared/prov"
	"consort/shared/userapi"
	"consort/shared/uws"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	series  = "j01ke5nzv0fghjkmnpqrstvwxy0"
	fold    = "j01ke5nzv1fghjkmnpqrstvwxy0"
	running = "j01ke5nzv2fghjkmnpqrstvwxy0"
	failed  = "j01ke5nzv3fghjkmnpqrstvwxy0"
	fresh   = "j01ke5nzv4fghjkmnpqrstvwxy0"
	hostile = "j01ke5nzv5fghjkmnpqrstvwxy0"
	aborted = "j01ke5nzv6fghjkmnpqrstvwxy0"
	held    = "j01ke5nzv7fghjkmnpqrstvwxy0"
)

func at(seconds int) time.Time {
	return time.Date(2026, 11, 20, 10, 0, 0, 0, time.UTC).Add(time.Duration(seconds) * time.Second)
}

func sha(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

func ptr[T any](v T) *T { return &v }

// world is a test server with a few jobs. Tests set its fields to change its answers.
type world struct {
	system system // of the user
	*httptest.Server
	t *testing.T

	mu                sync.Mutex
	jobs              []*userapi.Job // newest first
	submitted         []string       // bodies of POST requests
	busy              int            // number of requests to answer with 503 first
	wrongContent      bool           // send files whose SHA-256 is wrong
	token             string         // required from clients; empty: none
	provsapQueries    []string       // queries to /provsap
	onlyOutputsDiffer bool           // in a comparison of jobs, only outputs differ
	hiddenInput       bool           // a comparison of jobs has an input that the user may not see
	earlierJob        string         // a job that did the same as every new one
	retractedInputs   []string       // retracted inputs of every new job
	sameFiles         int            // number of files with the same content as a retracted one
	lineageDepth      string         // requested for the last lineage
	newJob            *userapi.Job   // the job that a POST request creates; nil: an empty one
}

func newWorld(t *testing.T) *world {
	w := &world{t: t}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v1/jobs", w.list)
	mux.HandleFunc("GET /api/v1/jobs/{id}", w.withJob(
		func(rw http.ResponseWriter, _ *http.Request, j *userapi.Job) { reply(rw, j) }))
	mux.HandleFunc("GET /api/v1/jobs/{id}/logs/{stream}", w.withJob(w.log))
	mux.HandleFunc("GET /api/v1/jobs/{id}/results/{result}/members", w.withJob(w.members))
	mux.HandleFunc("GET /api/v1/jobs/{id}/provenance", w.withJob(w.provenance))
	mux.HandleFunc("GET /api/v1/sites", func(rw http.ResponseWriter, _ *http.Request) {
		reply(rw, userapi.SiteList{Sites: []userapi.Site{{Name: "meudon", Title: "Meudon\x1b[31m", State: "online",
			Batch: "slurm", Slots: 64, Free: 60, Running: new(4), LastSeen: at(60)},
			{Name: "lyon", State: "invited", Running: new(0), Closed: "it takes no new jobs at present: new\x1b[31m disks"},
			{Name: "nancay", State: "online", Status: "paused", Slots: 2, Running: new(0), LastSeen: at(60),
				Problem: "the site's policy cannot be read: policy.toml:2:\x1b[31m x: unknown key"}}})
	})
	mux.HandleFunc("POST /api/v1/sites", func(rw http.ResponseWriter, _ *http.Request) {
		reply(rw, userapi.Invitation{Site: "lyon", Token: "T0", Expires: at(3600),
			Agent:   &userapi.AgentProgram{URL: "x/agent/linux-amd64", SHA256: "00"},
			Command: "curl x &&\n./consort-agent\x1b run"})
	})
	accountRoutes(mux)
	whyRoutes(mux)
	mux.HandleFunc(versionRoute, answerVersion)
	mux.HandleFunc("GET /api/v1/definitions", func(rw http.ResponseWriter, _ *http.Request) {
		reply(rw, userapi.DefinitionList{Definitions: []userapi.DefinitionSummary{{Name: "fold", Version: "1.2",
			Title: "Phase folding", Published: at(0)}}, Problems: []string{"bad/definition.toml:3: name: is missing"}})
	})
	mux.HandleFunc("GET /api/v1/definitions/{name}", w.definition)
	mux.HandleFunc("POST /rest/{name}", w.create)
	mux.HandleFunc("GET /rest/{name}/{id}", w.withJob(w.document))
	mux.HandleFunc("POST /rest/{name}/{id}/phase", w.withJob(w.phase))
	mux.HandleFunc("POST /rest/{name}/{id}/destruction", w.withJob(w.keep))
	mux.HandleFunc("DELETE /rest/{name}/{id}", w.withJob(
		func(rw http.ResponseWriter, _ *http.Request, _ *userapi.Job) { rw.WriteHeader(303) }))
	mux.HandleFunc("GET /bytes/{text}", func(rw http.ResponseWriter, r *http.Request) {
		if w.wrongContent {
			io.WriteString(rw, "evil!")
			return
		}
		io.WriteString(rw, r.PathValue("text"))
	})
	w.provenanceRoutes(mux)
	w.Server = httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/bytes/") { // two at once, when they are compared
			mux.ServeHTTP(rw, r)
			return
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		switch {
		case w.busy > 0:
			w.busy--
			http.Error(rw, "starting", http.StatusServiceUnavailable)
		case w.token != "" && r.Header.Get("Authorization") != "Bearer "+w.token:
			http.Error(rw, "who are you?", http.StatusUnauthorized)
		default:
			mux.ServeHTTP(rw, r)
		}
	}))
	t.Cleanup(w.Close)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.jobs = w.someJobs()
	return w
}

const versionRoute = "GET /api/v1/version"

func answerVersion(rw http.ResponseWriter, _ *http.Request) {
	reply(rw, userapi.Version{Version: "2.0.0", ClusterID: "c1", Authority: "https://c1.example", Level: userapi.NeededLevel})
}

// withVersion makes a handler look like a server that the client supports.
func withVersion(others http.HandlerFunc) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc(versionRoute, answerVersion)
	mux.Handle("/", others)
	return mux
}

func (w *world) result(id, file, text string) userapi.Result {
	return userapi.Result{ID: id, FileName: file, ContentType: "text/plain", Size: int64(len(text)), SHA256: sha(text),
		URL: w.URL + "/bytes/" + text}
}

func (w *world) someJobs() []*userapi.Job {
	job := func(id, name, phase string, n int) *userapi.Job {
		return &userapi.Job{ID: id, URL: "http://server/rest/" + name + "/" + id, Definition: name, DefinitionVersion: "1.2",
			Phase: phase, Created: at(n), Owner: "alice", RunLimitSeconds: 3600,
			Resources: userapi.Resources{Nodes: 1, Tasks: 1, Cores: 1, MemoryBytes: 1 << 30}}
	}
	folded, first := job(fold, "fold", "COMPLETED", 100), job(series, "periodogram", "COMPLETED", 0)
	folded.Inputs = []userapi.Input{{Name: "series", Source: "job", FromJob: series, FromResult: "table",
		SHA256: sha("table"), Size: 5}}
	folded.Results = []userapi.Result{w.result("folded", "folded.csv", "folds"), w.result("plot", "folded.csv", "plots"),
		{ID: "images", Collection: true, Files: 2, Size: 4, ContentType: "image/fits", SHA256: sha("m"),
			URL: w.URL + "/images"}}
	folded.Started, folded.Ended, folded.RunLimitSeconds = at(110), at(125), 600
	folded.Parameters = []userapi.Parameter{{Name: "period", Values: []string{"11.1"}, Unit: "yr"},
		{Name: "bins", Values: []string{"10"}, Default: true}, {Name: "password", Secret: true}}
	folded.Attempts = []userapi.Attempt{{Epoch: 1, Site: "lyon", State: "lost",
		Error: &userapi.Error{Class: "lost", Message: "site unreachable"}},
		{Epoch: 2, Site: "meudon", State: "committed", BatchSystem: "slurm", BatchID: "4711", Node: "node7",
			Stages: []userapi.Stage{{Name: "waiting", From: at(100), To: at(104)}, {Name: "staging", From: at(104), To: at(106)},
				{Name: "batch", From: at(106), To: at(110)}, {Name: "running", From: at(110), To: at(123)},
				{Name: "upload", From: at(123), To: at(125)}},
			ExitCode: ptr(0), CPUSeconds: 41.5, WallSeconds: 12.6, MaxRSSBytes: 1503238553}}
	folded.Resources = userapi.Resources{Nodes: 2, Tasks: 4, Cores: 2, GPUs: 1, MemoryBytes: 8 << 30}
	first.Results = []userapi.Result{w.result("table", "table.vot", "table")}
	bad := job(failed, "fold", "ERROR", 90)
	bad.Error = &userapi.Error{Class: "user", Message: "no such star\x1b]0;pwned\x07"}
	stuck := job(held, "fold", "HELD", 85)
	stuck.Reason = "the site was lost"
	evil := job(hostile, "fold", "COMPLETED", 70)
	evil.Results = []userapi.Result{w.result("a", "../x", "one"), w.result("b", "..\\x", "two"),
		w.result("c", "/etc/passwd", "three"), w.result("d", ".bashrc", "four"), w.result("e", "\x1b[2J", "five"),
		{ID: "../images", Collection: true, Files: 2}}
	wait := job(running, "fold", "QUEUED", 95)
	wait.Reason = "no online site can run it: meudon: wall time 1 h is over its limit of 30 m"
	return []*userapi.Job{folded, wait, bad, stuck, job(aborted, "fold", "ABORTED", 80), evil, first}
}

func reply(rw http.ResponseWriter, v any) {
	rw.Header().Set("Content-Type", "application/json")
	json.NewEncoder(rw).Encode(v)
}

func (w *world) withJob(h func(http.ResponseWriter, *http.Request, *userapi.Job)) http.HandlerFunc {
	return func(rw http.ResponseWriter, r *http.Request) {
		for _, j := range w.jobs {
			if j.ID == r.PathValue("id") {
				h(rw, r, j)
				return
			}
		}
		rw.Header().Set("Content-Type", "application/problem+json")
		rw.WriteHeader(404)
		json.NewEncoder(rw).Encode(userapi.Problem{Title: "not found", Detail: "there is no such job", Code: "not-found"})
	}
}

func (w *world) list(rw http.ResponseWriter, r *http.Request) {
	list := userapi.JobList{Jobs: []userapi.Summary{}}
	phases := r.URL.Query()["phase"]
	for _, j := range w.jobs {
		if len(phases) > 0 && !slices.Contains(phases, j.Phase) {
			continue
		}
		s := userapi.Summary{
			ID: j.ID, Owner: j.Owner, Definition: j.Definition, Phase: j.Phase, Created: j.Created, Reason: j.Reason,
		}
		if len(j.Attempts) > 0 {
			s.Site = j.Attempts[len(j.Attempts)-1].Site
		}
		list.Jobs = append(list.Jobs, s)
	}
	reply(rw, list)
}

func (w *world) log(rw http.ResponseWriter, r *http.Request, j *userapi.Job) {
	text := "period 11.1\nred \x1b[31mred\n"
	if r.PathValue("stream") == "stderr" {
		text = ""
	}
	from := 5 // what came before is no longer kept
	if r.FormValue("offset") != "0" || text == "" {
		from = len(text)
	}
	rw.Header().Set(userapi.LogNextHeader, "25")
	if text == "" {
		rw.Header().Set(userapi.LogNextHeader, "0")
	}
	rw.Header().Set(userapi.LogCompleteHeader, "true")
	io.WriteString(rw, text[from:])
}

func (w *world) members(rw http.ResponseWriter, r *http.Request, j *userapi.Job) {
	member := func(path, text string) userapi.Member {
		return userapi.Member{Path: path, URL: w.URL + "/bytes/" + text, SHA256: sha(text), Size: int64(len(text))}
	}
	switch {
	case j.ID == hostile:
		reply(rw, userapi.MemberList{Members: []userapi.Member{member("../../x", "six"),
			member("a/.ssh/../../authorized_keys", "seven")}})
	case r.FormValue("cursor") == "":
		reply(rw, userapi.MemberList{Members: []userapi.Member{member("out/1.fits", "m1")}, Next: "n"})
	default:
		reply(rw, userapi.MemberList{Members: []userapi.Member{member("out/2.fits", "m2")}})
	}
}

func (w *world) provenance(rw http.ResponseWriter, r *http.Request, j *userapi.Job) {
	rec := prov.Job{
		ID: j.ID, Phase: j.Phase, Created: j.Created, Started: at(110), Ended: at(125),
		Definition: prov.Definition{Name: j.Definition, Version: "1.2", Title: j.Definition},
		Attempts: []prov.Attempt{{Epoch: 1, Site: "meudon", Batch: "slurm", BatchID: "4711", Started: at(110),
			Ended: at(125), Outcome: prov.OutcomeCommitted}},
	}
	for _, i := range j.Inputs {
		rec.Inputs = append(rec.Inputs, prov.Input{Role: i.Name, SHA256: i.SHA256, Size: &i.Size, Job: i.FromJob,
			Result: i.FromResult})
	}
	if len(j.Inputs) == 0 {
		rec.Inputs = []prov.Input{{Role: "series", Upload: "01ke5nzuzz", Name: "sunspots.csv", SHA256: sha("sunspots"),
			Size: ptr(int64(8))}}
	}
	for _, res := range j.Results {
		rec.Results = append(rec.Results, prov.Result{ID: res.ID, Name: res.FileName, SHA256: res.SHA256,
			Size: &res.Size})
	}
	graph, err := prov.FromJob(rec, "https://c1.example")
	if err != nil {
		w.t.Error(err)
		return
	}
	if r.FormValue("format") == userapi.ProvN {
		err = prov.WriteN(rw, graph)
	} else {
		err = prov.WriteJSON(rw, graph)
	}
	if err != nil {
		w.t.Error(err)
	}
}

func (w *world) definition(rw http.ResponseWriter, r *http.Request) {
	text, err := os.ReadFile("testdata/definition.json")
	if r.PathValue("name") == "fold@1.2" { // as the jobs have it
		text = bytes.Replace(text, []byte(`"parameters": [`), []byte(`"parameters": [{"name": "password"},`), 1)
		text = bytes.Replace(text, []byte(`"name": "notes"`), []byte(`"name": "folded"`), 1)
	} else if err != nil || r.PathValue("name") != "fold" {
		http.Error(rw, "no such definition", 404)
		return
	}
	rw.Header().Set("Content-Type", "application/json")
	rw.Write(text)
}

func (w *world) create(rw http.ResponseWriter, r *http.Request) {
	if r.PathValue("name") == "nosuch" {
		http.Error(rw, `no such definition: "nosuch"`, 404)
		return
	}
	body, _ := io.ReadAll(r.Body)
	if strings.Contains(string(body), "no-such-file.csv") {
		http.Error(rw, `series: "no-such-file.csv": is neither a file nor a reference`, 400)
		return
	}
	w.submitted = append(w.submitted, string(body))
	if w.newJob == nil {
		made := &userapi.Job{ID: fresh, Definition: r.PathValue("name"), Phase: "COMPLETED", Created: at(200)}
		if strings.Contains(string(body), "REUSE=true") {
			made.ReusedFrom = w.earlierJob
		}
		w.jobs = slices.DeleteFunc(w.jobs, func(j *userapi.Job) bool { return j.ID == fresh })
		w.jobs = append(w.jobs, made)
	}
	if w.earlierJob != "" {
		rw.Header().Add("Link", `<`+w.URL+"/rest/periodogram/"+w.earlierJob+`>; rel="`+userapi.RelComputed+`"`)
	}
	for _, entity := range w.retractedInputs {
		rw.Header().Add("Link", `<`+w.URL+"/provsap?ID="+url.QueryEscape(entity)+`>; rel="`+userapi.RelRetracted+`"`)
	}
	rw.Header().Set("Location", w.URL+"/rest/"+r.PathValue("name")+"/"+fresh)
	rw.WriteHeader(303)
}

func (w *world) document(rw http.ResponseWriter, r *http.Request, j *userapi.Job) {
	doc := &uws.Job{ID: j.ID, Phase: uws.Phase(j.Phase), CreationTime: j.Created, StartTime: j.Started, EndTime: at(125),
		Info: &uws.JobInfo{Site: "meudon", Reason: j.Reason, Notes: j.Notes}}
	if j.Error != nil {
		doc.Error = &uws.ErrorSummary{Type: uws.Fatal, Message: j.Error.Message}
	}
	rw.Write(uws.AppendJob(nil, doc))
}

func (w *world) phase(rw http.ResponseWriter, r *http.Request, j *userapi.Job) {
	if r.FormValue("PHASE") == "RUN" && j.Phase == "COMPLETED" {
		http.Error(rw, "a job that is COMPLETED cannot be run", http.StatusForbidden)
		return
	}
	rw.Header().Set("Location", j.URL)
	rw.WriteHeader(303)
}

// commandResult contains the output and the exit status of a command line.
type commandResult struct {
	out, err string
	status   int
}

// run runs a command line in this process.
func (w *world) run(args ...string) commandResult { return w.runWith(w.t.Context(), "", args...) }

func (w *world) runWith(ctx context.Context, stdin string, args ...string) commandResult {
	var out, messages bytes.Buffer
	env := map[string]string{envServer: w.URL, "LANG": "C.UTF-8"}
	app := &App{In: strings.NewReader(stdin), Out: &out, Err: &messages, Getenv: func(k string) string { return env[k] },
		Version: "1.0.0 go", system: w.system}
	status := app.Run(ctx, app.Root(), args)
	hide := strings.NewReplacer(w.URL, "http://server")
	return commandResult{hide.Replace(out.String()), hide.Replace(messages.String()), status}
}
