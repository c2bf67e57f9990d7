package jobstest

import (
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/uws"
)

// world adds the helpers of this package.
type world struct{ *coordtest.World }

func newWorld(t *testing.T, change ...func(*coordinator.Config)) *world {
	return &world{coordtest.NewWorld(t, change...)}
}

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

type upload struct{ name, file, data string }

// form returns a request that creates or changes a job with files.
func form(path string, uploads []upload, pairs ...string) coordtest.Request {
	var body bytes.Buffer
	m := multipart.NewWriter(&body)
	for i := 0; i+1 < len(pairs); i += 2 {
		_ = m.WriteField(pairs[i], pairs[i+1])
	}
	for _, u := range uploads {
		part, _ := m.CreateFormFile(u.name, u.file)
		_, _ = io.WriteString(part, u.data)
	}
	_ = m.Close()
	return coordtest.Request{Method: http.MethodPost, Path: path, Type: m.FormDataContentType(), Body: &body}
}

// TestAllProblemsAtOnce: one error names all wrong values of a request.
func TestAllProblemsAtOnce(t *testing.T) {
	w := newWorld(t)
	text := w.PostAs("", "/rest/trial", 400, "number", "10", "nothing", "x", "resource_cores", "1000", "text", "a", "text", "b").
		Text()
	w.WantWords(text, "number", "9", "nothing", "resource_cores", "64", "text")
	text = w.PostAs("", "/rest/fold", 400, "PHASE", "RUN", "bins", "1").Text()
	w.WantWords(text, "period", "series", "bins")
	w.WantWords(w.PostAs("", "/rest/trial", 400, "data", "http://me:word@example.org/x").Text(), "data", "password")
	w.WantWords(w.PostAs("", "/rest/trial", 400, "data", "consort:nonsense").Text(), "data", "consort:<job>/<result>")
	if n := len(w.list()); n != 0 {
		t.Errorf("%d jobs were made", n)
	}
}

func (w *world) list() []string {
	w.T.Helper()
	var list struct{ Jobs []struct{ ID string } }
	w.JSON(coordtest.Operator, "/jobs?limit=500", &list)
	var found []string
	for _, j := range list.Jobs {
		found = append(found, j.ID)
	}
	return found
}

// TestIdempotency: requests with one key create one job.
func TestIdempotency(t *testing.T) {
	w := newWorld(t)
	send := func(token, key string, r coordtest.Request) *coordtest.Answer {
		r.Token, r.Header = token, http.Header{"Idempotency-Key": {key}}
		return w.Do(r)
	}
	for name, r := range map[string]func(text string) coordtest.Request{
		"plain":  func(s string) coordtest.Request { return coordtest.Form("/rest/trial", "text", s, "PHASE", "RUN") },
		"upload": func(s string) coordtest.Request { return form("/rest/trial", []upload{{"data", "a.csv", s}}) },
		"large": func(s string) coordtest.Request {
			return coordtest.Form("/rest/trial", "text", strings.Repeat(s, 30_000), "many", "x")
		},
	} {
		t.Run(name, func(t *testing.T) {
			first := w.Want(303, send("", name, r("a"))).Header.Get("Location")
			if again := w.Want(303, send("", name, r("a"))).Header.Get("Location"); again != first {
				t.Errorf("%s and %s", first, again)
			}
			w.WantWords(w.Want(409, send("", name, r("b"))).Text(), "idempotency key")
			if other := w.Want(303, send(coordtest.Alice, name, r("b"))).Header.Get("Location"); other == first {
				t.Error("the key of another user gave the same job")
			}
		})
	}
	before := len(w.list())
	var wg sync.WaitGroup
	var mu sync.Mutex
	seen := map[string]bool{}
	for range 50 {
		wg.Go(func() {
			a := send(coordtest.Bob, "race", coordtest.Form("/rest/trial", "text", "same"))
			mu.Lock()
			defer mu.Unlock()
			seen[a.Header.Get("Location")] = true
		})
	}
	wg.Wait()
	if len(seen) != 1 || len(w.list()) != before+1 {
		t.Errorf("50 requests with one key made %d jobs: %v", len(w.list())-before, seen)
	}
}

// lease takes the lease of a job that was just made to run.
func given(l siteapi.Lease) map[string]string {
	values := map[string]string{}
	for _, p := range l.Parameters {
		values[p.Name] = strings.Join(p.Values, ",")
	}
	return values
}

// TestLargeParameters: values that are too large for a command reach the site.
func TestLargeParameters(t *testing.T) {
	w := newWorld(t)
	large := strings.Repeat("x\"<é", 64<<10/5)
	job := w.CreateAs("", "trial", "text", large, "many", "a", "many", "b", "password", "hush", "number", "7")
	for _, p := range w.View(job).Parameters {
		if p.Name == "text" && p.Values[0] != large || p.Name == "password" && len(p.Values) > 0 {
			t.Errorf("%.100v", p)
		}
	}
	w.PostAs("", job+"/parameters", 303, "number", "8") // an update over what is folded
	w.PostAs("", job+"/parameters", 303, "many", "c", "password", "hush2")
	w.PostAs("", job+"/phase", 303, "PHASE", "RUN")
	a := w.TakeLeaseOf(job)
	got := given(a.Lease)
	if got["text"] != large || got["number"] != "8" || got["many"] != "c" || len(a.Inputs) != 0 {
		t.Errorf("%d inputs, %.200v", len(a.Inputs), got)
	}
	if secrets, _ := a.Secrets(); len(secrets["password"]) != 1 || secrets["password"][0] != "hush2" {
		t.Errorf("%v", secrets)
	}
	w.PostAs("", "/rest/trial", 413, "text", large+strings.Repeat("x", 64<<10))
	secret := strings.Repeat("s", 64<<10)
	with := w.CreateAs("", "trial", "PHASE", "RUN", "password", secret)
	if secrets, _ := w.TakeLeaseOf(with).Secrets(); len(secrets["password"]) != 1 || secrets["password"][0] != secret {
		t.Errorf("%.100v", secrets)
	}

	small := w.CreateAs("", "trial", "text", large)
	w.PostAs("", small+"/parameters", 303, "text", "short") // unfolds
	w.PostAs("", small+"/phase", 303, "PHASE", "RUN")
	if got := given(w.TakeLeaseOf(small).Lease); got["text"] != "short" || len(got) != 1 {
		t.Errorf("%.200v", got)
	}
}

// TestThousandParameters: a job can have as many parameters as the limit allows.
func TestThousandParameters(t *testing.T) {
	w := newWorld(t)
	var pairs []string
	for i := range 1000 {
		pairs = append(pairs, fmt.Sprintf("p%d", i), fmt.Sprintf("%d-%s", i, strings.Repeat("v", 100)))
	}
	job := w.CreateAs("", "wide", pairs...)
	w.PostAs("", job+"/phase", 303, "PHASE", "RUN")
	got := given(w.TakeLeaseOf(job).Lease)
	for i := 0; i < len(pairs); i += 2 {
		if got[pairs[i]] != pairs[i+1] {
			t.Fatalf("%s is %q", pairs[i], got[pairs[i]])
		}
	}
	w.WantWords(w.PostAs("", "/rest/wide", 413, append(pairs, "q", "1")...).Text(), "1000")
}

// TestUpdateKeepsOthers: simultaneous changes of different parameters do not undo each other.
func TestUpdateKeepsOthers(t *testing.T) {
	w := newWorld(t)
	for _, old := range []string{"old", "older", strings.Repeat("o", 40_000)} {
		job := w.CreateAs("", "trial", "text", old, "number", "1", "many", old)
		var wg sync.WaitGroup
		for _, pair := range [][]string{{"text", "new"}, {"number", "2"}, {"many", "new"}, {"password", "new"}} {
			wg.Go(func() { w.Post(job+"/parameters", pair...) })
		}
		wg.Wait()
		for _, p := range w.View(job).Parameters {
			if p.Name != "password" && p.Values[0] != "new" && p.Values[0] != "2" || p.Default {
				t.Fatalf("%+v", p)
			}
		}
	}
}

// TestUpdateRules: checks what can change in which phase.
func TestUpdateRules(t *testing.T) {
	w := newWorld(t)
	job := w.CreateAs("", "trial")
	w.WantWords(w.PostAs("", job+"/parameters", 400, "number", "x", "nothing", "1").Text(), "number", "nothing")
	w.Want(303, w.Do(form(job+"/parameters", []upload{{"data", "a", "1"}, {"data", "b", "2"}})))
	w.Want(303, w.Do(form(job+"/parameters", []upload{{"extra", "c", "3"}})))
	if in := w.View(job).Inputs; len(in) != 3 || in[0].Name != "data" || in[2].FileName != "c" {
		t.Errorf("%+v", in)
	}
	w.Want(303, w.Do(form(job+"/parameters", []upload{{"data", "d", "4"}}))) // replaces the two
	w.PostAs("", job+"/parameters", 303, "resource_memory", "1 GiB")
	w.PostAs("", job+"/parameters", 303, "resource_cores", "3")                // leaves the memory
	w.PostAs("", job+"/executionduration", 303, "EXECUTIONDURATION", "999999") // clamped to the definition's
	w.PostAs("", job+"/phase", 303, "PHASE", "RUN")
	r := w.Site.PollRequest(4, 10)
	var answer siteapi.PollResponse
	w.Site.Call(siteapi.PollPath, r, &answer)
	if len(answer.Leases) != 1 {
		t.Fatalf("%+v", answer)
	}
	l := answer.Leases[0]
	if l.Resources.Cores != 3 || l.Resources.MemoryBytes != 1<<30 || l.RunLimitSeconds != 7200 || len(l.Inputs) != 2 {
		t.Errorf("%+v", l)
	}
	for _, pairs := range [][]string{{"text", "late"}, {"resource_cores", "1"}} {
		w.PostAs("", job+"/parameters", 403, pairs...)
	}
	refusal := w.Want(403, w.Post(job+"/executionduration", "EXECUTIONDURATION", "60")).Text()
	if shown := w.Get(job + "/executionduration").Text(); shown != "7200" || !strings.Contains(refusal, "stays 7200 s") {
		t.Errorf("a new run limit after the lease: answer %q, then %s s; want a refusal and 7200", refusal, shown)
	}
	w.PostAs("", job+"/executionduration", 303, "EXECUTIONDURATION", "7200") // no change
	(&coordtest.Attempt{Site: w.Site, Lease: l}).Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
	w.PostAs("", job+"/executionduration", 403, "EXECUTIONDURATION", "61")
	w.PostAs("", job+"/destruction", 303, "DESTRUCTION", "2099-01-01T00:00:00")
}

// TestInputsFromJobs: results of earlier jobs can be inputs, if the user may read them.
func TestInputsFromJobs(t *testing.T) {
	w := newWorld(t)
	source := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
	from := func(result string) string { return "consort:" + coordtest.JobID(source) + "/" + result }
	w.WantWords(w.PostAs(coordtest.Alice, "/rest/trial", 400, "data", from("image")).Text(), `does not produce a result "image"`)
	outputs := []coordtest.Output{coordtest.MainOutput("main")}
	for i := range 120 {
		outputs = append(
			outputs,
			coordtest.Output{Output: "files", Path: fmt.Sprintf("out/%03d", i), Data: fmt.Appendf(nil, "%d", i)},
		)
	}
	w.Site.Complete(source, outputs...)

	for _, c := range []struct {
		token, result string
		status        int
		words         []string
	}{
		{coordtest.Bob, "answer", 400, []string{"that you may read"}},
		{"", "answer", 401, []string{"that you may read"}},
		{coordtest.Alice, "nothing", 400, []string{"no result", "nothing"}},
		{coordtest.Alice, "side", 303, nil}, // both are optional
		{coordtest.Alice, "files", 413, []string{"more than 100", "/<path>"}},
		{coordtest.Alice, "files/out/999", 400, []string{"out/999"}},
		{coordtest.Alice, "answer", 303, nil},
		{coordtest.Alice, "result", 303, nil},
		{coordtest.Alice, "files/out/007", 303, nil},
		{coordtest.Operator, "answer", 303, nil},
	} {
		w.WantWords(w.PostAs(c.token, "/rest/trial", c.status, "data", from(c.result)).Text(), c.words...)
	}
	job := w.CreateAs(coordtest.Alice, "trial", "data", from("files/out/007"), "data", from("answer"), "PHASE", "RUN")
	a := w.TakeLeaseOf(job)
	if len(a.Inputs) != 2 || a.Inputs[0].FileName != "007" || a.Inputs[1].FileName != "answer.txt" {
		t.Fatalf("%+v", a.Inputs)
	}
	if got := w.content(a, a.Inputs[1].SHA256); got.Text() != "main" {
		t.Errorf("%d %s", got.Status, got.Text())
	}
	other := w.CreateAs(coordtest.Bob, "trial", "PHASE", "RUN")
	if got := w.content(w.TakeLeaseOf(other), a.Inputs[1].SHA256); got.Status != 404 { // a lease opens only what it names
		t.Errorf("%d %s", got.Status, got.Text())
	}
	w.Want(303, w.Do(coordtest.Request{Method: "DELETE", Path: source, Token: coordtest.Alice}))
	w.WantWords(w.PostAs(coordtest.Alice, "/rest/trial", 400, "data", from("answer")).Text(), "that you may read")
	if got := w.content(a, a.Inputs[1].SHA256); got.Text() != "main" { // in use, so still there
		t.Errorf("%d %s", got.Status, got.Text())
	}
}

func (w *world) content(a *coordtest.Attempt, sum string) *coordtest.Answer {
	w.T.Helper()
	return w.GetAs(a.Site.Token(), a.Path()+"/content/"+sum)
}

// TestCollection: files of a collection are found with and without the cache.
func TestCollection(t *testing.T) {
	w := newWorld(t)
	job := w.CreateAs("", "trial", "PHASE", "RUN")
	outputs := []coordtest.Output{coordtest.MainOutput("main")}
	for i := range 650 { // three parts of a manifest
		outputs = append(
			outputs,
			coordtest.Output{Output: "files", Path: fmt.Sprintf("out/%d é", i), Data: fmt.Appendf(nil, "file %d", i)},
		)
	}
	w.Site.Complete(job, outputs...)
	for _, i := range []int{0, 299, 649, 299} {
		if got := w.Want(200, w.Get(fmt.Sprintf("%s/results/files/out/%d%%20%%C3%%A9", job, i))).Text(); got != fmt.Sprintf(
			"file %d", i,
		) {
			t.Errorf("%q", got)
		}
	}
	w.Want(404, w.Get(job+"/results/files/out/650"))
	v := w.View(job)
	if len(v.Results) != 2 || v.Results[0].ID != "answer" || v.Results[1].Files != 650 || !v.Results[1].Collection {
		t.Errorf("%+v", v.Results)
	}
}

// TestDelete: a deleted job disappears at once, whatever its phase.
func TestDelete(t *testing.T) {
	w := newWorld(t)
	held := func() string { // by a quota of its site
		job := w.CreateAs("", "trial", "PHASE", "RUN")
		w.TakeLeaseOf(job).Fail("quota", "disk quota", siteapi.Facts{})
		w.WantPhase(job, "HELD")
		return job
	}
	var open []*coordtest.Attempt
	for name, make := range map[string]func() string{
		"PENDING":   func() string { return w.CreateAs("", "trial") },
		"QUEUED":    func() string { return w.CreateAs("", "trial", "PHASE", "RUN", "resource_cores", "64") },
		"HELD":      held,
		"EXECUTING": func() string { job, a := w.StartTrial(); open = append(open, a); return job },
		"COMPLETED": func() string { job := w.CreateAs("", "trial", "PHASE", "RUN"); w.Site.Complete(job); return job },
		"ABORTED": func() string {
			job := w.CreateAs("", "trial")
			w.PostAs("", job+"/phase", 303, "PHASE", "ABORT")
			return job
		},
	} {
		job := make()
		w.WantPhase(job, name)
		w.Want(303, w.Do(coordtest.Request{Method: "DELETE", Path: job}))
		for _, path := range []string{"", "/phase", "/results", "/stdout", "/results/answer", "/provjson"} {
			if a := w.Get(job + path); a.Status != 404 {
				t.Errorf("%s %s: %d", name, path, a.Status)
			}
		}
		w.Want(404, w.Do(coordtest.Request{Method: "DELETE", Path: job}))
		w.PostAs("", job+"/phase", 404, "PHASE", "RUN")
	}
	for _, a := range open { // the site can still close it
		r := w.Site.Poll(1, 0, siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch})
		if len(r.Cancel) != 1 || r.Cancel[0].Job != a.Job {
			t.Errorf("%+v", r)
		}
		if status, e := w.Site.Call(a.Path()+"/close", siteapi.CloseRequest{}, nil); e != nil {
			t.Errorf("%d %+v", status, e)
		}
	}
	if n := len(w.list()); n != 0 {
		t.Errorf("%d jobs are listed", n)
	}
}

// TestRepeatedCreate: a repeated request gets the first answer, even if its input is gone, its date has passed or
// the disk is full.
func TestRepeatedCreate(t *testing.T) {
	w := newWorld(t)
	source := w.Create("trial", "PHASE", "RUN")
	w.Site.Complete(source)
	send := func(key string, pairs ...string) *coordtest.Answer {
		r := coordtest.Form("/rest/trial", append(pairs, "PHASE", "RUN")...)
		r.Header = http.Header{"Idempotency-Key": {key}}
		return w.Do(r)
	}
	first := map[string]string{}
	soon := coordtest.Soon(t, func(at string) (int, string) {
		a := send("date", "DESTRUCTION", at)
		first["date"] = a.Header.Get("Location")
		return a.Status, a.Text()
	})
	requests := map[string][]string{
		"input": {"data", "consort:" + coordtest.JobID(source) + "/answer"},
		"date":  {"DESTRUCTION", soon},
	}
	first["input"] = w.Want(303, send("input", requests["input"]...)).Header.Get("Location")
	w.Do(coordtest.Request{Method: "DELETE", Path: source})
	testenv.WaitFor(t, "the date passes", func() bool { return soon < uws.FormatTime(time.Now()) })
	for key, pairs := range requests {
		if again := w.Want(303, send(key, pairs...)).Header.Get("Location"); again != first[key] {
			t.Errorf("%s: %s, then %s", key, first[key], again)
		}
		w.Want(400, send("new "+key, pairs...))
		w.Want(409, send(key, append(pairs, "text", "other")...))
	}
}

// TestInputsOfEarlierJobs: inputs of earlier jobs can be used again, if the user may read the job and it has its files.
func TestInputsOfEarlierJobs(t *testing.T) {
	w := newWorld(t)
	r := form("/rest/trial", []upload{{"data", "one.fits", "first"}, {"data", "two.fits", "second"}},
		"extra", "https://archive.example/m31.fits")
	r.Token = coordtest.Alice
	source := w.Want(303, w.Do(r)).Header.Get("Location")
	from := func(name string) string { return "consort:" + coordtest.JobID(source) + "/" + name }

	for _, c := range []struct {
		token, input, name string
		status             int
		want               string
	}{
		{coordtest.Bob, "data", "data", 400, "that you may read"},
		{coordtest.Alice, "data", "data/three.fits", 400, "three.fits"},
		{coordtest.Alice, "data", "data/3", 400, "no file"},
		{coordtest.Alice, "data", "text", 400, "does not produce a result"},
		{coordtest.Alice, "extra", "data", 400, "given 2 files"},
		{coordtest.Alice, "data", "data", 303, "first"},
		{coordtest.Alice, "extra", "data/2", 303, "second"},
		{coordtest.Alice, "extra", "data/two.fits", 303, "second"},
		{coordtest.Operator, "data", "data/1", 303, "first"},
	} {
		a := w.PostAs(c.token, "/rest/trial", c.status, c.input, from(c.name))
		if c.status == 303 {
			a = w.GetAs(c.token, a.Header.Get("Location")+"/parameters/"+c.input)
		}
		w.WantWords(a.Text(), c.want)
	}

	user := w.CreateAs(coordtest.Alice, "trial", "data", from("data"), "extra", from("extra"))
	w.WantWords(w.GetAs(coordtest.Alice, user).Text(), "archive.example/m31.fits")
	w.Want(303, w.Do(coordtest.Request{Method: "DELETE", Path: source, Token: coordtest.Alice}))
	if got := w.GetAs(coordtest.Alice, user+"/parameters/data.2").Text(); got != "second" {
		t.Errorf("after the earlier job was deleted: %q", got)
	}
	w.PostAs(coordtest.Alice, "/rest/trial", 400, "data", from("data"))
}
