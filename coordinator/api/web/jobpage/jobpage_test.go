package jobpage_test

import (
	"archive/zip"
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// jobWorld is a coordinator whose site is played by the test, with browsers of two users.
type jobWorld struct {
	*coordtest.World
	alice, bob *coordtest.Browser
}

func newJobWorld(t *testing.T, change ...func(*coordinator.Config)) *jobWorld {
	w := coordtest.NewWorld(t, change...)
	return &jobWorld{
		World: w, alice: coordtest.NewBrowser(t, w.Node).Login(coordtest.Alice), bob: coordtest.NewBrowser(t, w.Node).Login(coordtest.Bob),
	}
}

// start creates a job of alice whose code runs, and returns the address of its page.
func (w *jobWorld) start(definition string, pairs ...string) (page string, a *coordtest.Attempt) {
	w.T.Helper()
	page = w.create(definition, pairs...)
	a = w.Site.TakeLease()
	a.Report("running")
	return page, a
}

func (w *jobWorld) create(definition string, pairs ...string) (page string) {
	w.T.Helper()
	url := w.CreateAs(coordtest.Alice, definition, append(pairs, "PHASE", "RUN")...)
	return "/jobs/" + coordtest.JobID(url)
}

// sendLog sends a part of the growing log of an attempt.
func (w *jobWorld) sendLog(a *coordtest.Attempt, stream string, offset int, text string) {
	w.T.Helper()
	answer := w.Do(coordtest.Request{
		Method: "POST", Path: fmt.Sprintf("%s/logs/%s/live?offset=%d", a.Path(), stream, offset), Token: w.Site.Token(),
		Type: "application/octet-stream", Body: strings.NewReader(text),
	})
	if answer.Status != http.StatusOK {
		w.T.Fatalf("send a log: status %d %s", answer.Status, answer.Text())
	}
}

// checkLacks checks that a page has none of some texts.
func checkLacks(t *testing.T, page string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(page, text) {
			t.Errorf("the page has %q:\n%s", text, page)
		}
	}
}

func TestJobInEachPhase(t *testing.T) {
	w := newJobWorld(t)
	draft := "/jobs/" + coordtest.JobID(w.CreateAs(coordtest.Alice, "trial", "runId", "My <b>draft</b>", "password", "hidden"))
	html := w.alice.Open(200, draft)
	coordtest.CheckHas(t, html, "My &lt;b&gt;draft&lt;/b&gt;</h1>", "This is a draft", `data-phase="PENDING"`, `action="`+draft+`/run"`,
		`value="delete"`, `data-live="`+draft+"/live?", "secret")
	checkLacks(t, html, "<b>draft", `value="abort"`, ">hidden<")

	if next := w.alice.Submit(draft + "/run"); next != draft {
		t.Errorf("Run leads to %s", next)
	}
	html = w.alice.Open(200, draft)
	coordtest.CheckHas(t, html, `data-phase="QUEUED"`, "No site is online", `value="abort"`)
	checkLacks(t, html, "/run")

	a := w.Site.TakeLease()
	coordtest.CheckHas(t, w.alice.Open(200, draft), "The site paris is preparing the job")
	a.Report("submitted")
	coordtest.CheckHas(t, w.alice.Open(200, draft), "In the batch queue of paris")
	a.Report("running")
	coordtest.CheckHas(t, w.alice.Open(200, draft), `data-phase="EXECUTING"`, "1 · paris", "Time limit", "No output yet", ">now<")

	a.Fail(definition.ClassSiteTransient, "the disk is full", siteapi.Facts{})
	coordtest.CheckHas(t, w.alice.Open(200, draft), "The last attempt ended: the disk is full", "Next attempt", "Site failed")

	w.TakeLeaseOf(w.URL+"/rest/trial/"+draft[len("/jobs/"):]).Commit(siteapi.Facts{}, coordtest.MainOutput("42 <i>done</i>"))
	html = w.alice.Open(200, draft)
	coordtest.CheckHas(t, html, `data-phase="COMPLETED"`, "42 &lt;i&gt;done&lt;/i&gt;", "Download all", "/codes/trial?from=", "2 · paris")
	checkLacks(t, html, "data-live", `id="L1"`)
}

// TestFailedJob checks that the reason and the end of stderr come first.
func TestFailedJob(t *testing.T) {
	w := newJobWorld(t)
	job, a := w.start("strict")
	code := 2
	log := strings.Repeat("line\n", 500) + "\x1b[31m<script>alert(1)</script>\x1b[0m\x00\n"
	a.Fail(definition.ClassUser, "no <b>such</b> star", siteapi.Facts{
		ExitCode: &code, Logs: []siteapi.Log{a.StoreLog("stdout", "fine\n"), a.StoreLog("stderr", log)},
	})

	html := w.alice.Open(200, job)
	coordtest.CheckHas(t, html, "<h2>no &lt;b&gt;such&lt;/b&gt; star</h2>", "exit code 2", "Correct it and run the job again",
		"Last lines of stderr", `<li value="501">&lt;script&gt;alert(1)&lt;/script&gt;`+"\uFFFD</li>")
	checkLacks(t, html, "<script>alert", "\x1b", "\x00", `value="480"`)

	html = w.alice.Open(200, job+"?log=stderr")
	coordtest.CheckHas(t, html, `id="L501"`, "Lines 302 to 501 of 501.", "line=102")
	coordtest.CheckHas(t, w.alice.Open(200, job+"?log=stderr&line=100"), `id="L100"`, "Lines 100 to 299 of 501.", "line=300")
	coordtest.CheckHas(t, w.alice.Open(200, job+"?log=stderr&find=SCRIPT"), "1 line contains “SCRIPT”", "line=491#L501", `id="L499"`)
	coordtest.CheckHas(t, w.alice.Open(200, job+"?log=stdout&find=%22%3E%3Cb%3E"), "No line contains “&#34;&gt;&lt;b&gt;”")
	for _, wrong := range []string{"?log=provenance", "?line=0", "?line=x", "?log=stdout&log=stderr"} {
		if a := w.alice.Send(coordtest.Request{Method: "GET", Path: job + wrong}); a.Status != 400 && a.Status != 404 {
			t.Errorf("%s: status %d", wrong, a.Status)
		}
	}
}

// TestLiveLog checks that the lines of a growing log keep their numbers, although only its end is kept.
func TestLiveLog(t *testing.T) {
	w := newJobWorld(t)
	job, a := w.start("trial")
	chunk := strings.Repeat(strings.Repeat("x", 99)+"\n", 2500)
	for i := range 6 {
		w.sendLog(a, "stderr", i*len(chunk), chunk)
	}
	w.sendLog(a, "stderr", 6*len(chunk), "the end")
	html := w.alice.Open(200, job)
	coordtest.CheckHas(t, html, "Lines 14\u202f802 to 15\u202f001 of 15\u202f001.", `<li id="L15001" value="15001">the end</li>`)

	stream := regexp.MustCompile(`data-live="([^"]*)"`).FindStringSubmatch(html)
	if stream == nil {
		t.Fatal("the page is not live")
	}
	address := strings.ReplaceAll(stream[1], "&amp;", "&")
	r, err := http.NewRequestWithContext(t.Context(), "GET", w.URL+address, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Cookie", "consort-session="+w.alice.Session)
	answer, err := w.Client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	w.sendLog(a, "stderr", 6*len(chunk)+7, " is near\nlast")

	var seen strings.Builder
	buffer := make([]byte, 1<<10)
	for !strings.Contains(seen.String(), "last") {
		n, err := answer.Body.Read(buffer)
		if seen.Write(buffer[:n]); err != nil {
			t.Fatalf("%v after %s", err, seen.String())
		}
	}
	coordtest.CheckHas(t, seen.String(), "the end is near", `["L15002"`)
}

// TestOthersJobs checks that a user sees nothing of the jobs of others.
func TestOthersJobs(t *testing.T) {
	w := newJobWorld(t)
	job, a := w.start("trial")
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("secret"))
	for _, path := range []string{"", "/live", "/link?result=answer", "/results.zip", "/image?result=answer"} {
		if html := w.bob.Open(404, job+path); strings.Contains(html, "trial") {
			t.Errorf("%s: %s", path, html)
		}
	}
	if a := w.bob.Send(coordtest.Form(job + "/run")); a.Status != 404 {
		t.Errorf("run: status %d", a.Status)
	}

	// An operator uses the result. Alice sees that somebody did, but not who and what for.
	own := coordtest.JobID(w.CreateAs(coordtest.Operator, "trial",
		"data", "consort:"+job[len("/jobs/"):]+"/answer", "runId", "hush", "PHASE", "RUN"))
	w.Site.TakeLease().Commit(siteapi.Facts{}, coordtest.MainOutput("other"))
	html := w.alice.Open(200, job)
	coordtest.CheckHas(t, html, "A job that you may not read", `<g class="job">`)
	checkLacks(t, html, own, "hush")
}

// TestInputLinks checks that inputs which no job made are links in the picture of the provenance.
func TestInputLinks(t *testing.T) {
	w := newJobWorld(t)
	job := w.create("trial", "data", "https://example.org/a.csv")
	coordtest.CheckHas(t, w.alice.Open(200, job), `<a class="file" href="https://example.org/a.csv">`)
}

// TestCostlyImage checks that an image that can freeze the browser is only shown on demand.
func TestCostlyImage(t *testing.T) {
	w := newJobWorld(t)
	job, a := w.start("trial")
	a.Commit(siteapi.Facts{}, coordtest.MainOutput(`<svg xmlns="http://www.w3.org/2000/svg"><foreignObject/></svg>`))
	html := w.alice.Open(200, job)
	coordtest.CheckHas(t, html, "A browser may take a very long time", job+`?show=answer#result-answer"`)
	checkLacks(t, html, "<img")
	coordtest.CheckHas(t, w.alice.Open(200, job+"?show=answer"), "<img")
}

func TestHostileResults(t *testing.T) {
	w := newJobWorld(t)
	job, a := w.start("trial")
	svg := `<svg xmlns="http://www.w3.org/2000/svg"><script>alert(1)</script></svg>`
	a.Commit(siteapi.Facts{},
		coordtest.Output{Output: "answer", Path: "answer.txt", ContentType: "image/svg+xml", Data: []byte(svg)},
		coordtest.Output{
			Output: "side", Path: "side.txt", ContentType: "text/html", Data: []byte("<script>alert(2)</script>"),
		},
		coordtest.Output{Output: "files", Path: `out/"><img src=x onerror=alert(3)>`, Data: []byte("a")},
		coordtest.Output{Output: "files", Path: `out/..\..\a`, Data: []byte("ab")},
		coordtest.Output{
			Output: "files", Path: "out/b.txt", ContentType: "text/plain", Data: bytes.Repeat([]byte("b"), 5000),
		},
	)

	html := w.alice.Open(200, job)
	id := job[len("/jobs/"):]
	image := "/rest/trial/" + id + "/results/answer"
	coordtest.CheckHas(t, html, `<img src="`+image+`"`, `<iframe sandbox src="`+job+"/view?result=side", "3 files",
		"&#34;&gt;&lt;img src=x onerror=alert(3)&gt;")
	checkLacks(t, html, "<script>alert", "<img src=x")
	for _, path := range []string{image, "/rest/trial/" + id + "/results/side"} {
		a := w.alice.Send(coordtest.Request{Method: "GET", Path: path})
		if p := a.Header.Get("Content-Security-Policy"); !strings.HasPrefix(p, "sandbox;") || !strings.HasPrefix(
			a.Header.Get("Content-Disposition"), "attachment") {
			t.Errorf("%s can run scripts: %v", path, a.Header)
		}
	}

	a2 := w.alice.Send(coordtest.Request{Method: "GET", Path: job + "/results.zip"})
	archive, err := zip.NewReader(bytes.NewReader(a2.Body), int64(len(a2.Body)))
	if err != nil {
		t.Fatal(err)
	}
	sizes := map[string]int{}
	for _, f := range archive.File {
		content, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(content)
		if err != nil {
			t.Fatal(err)
		}
		sizes[strings.TrimPrefix(f.Name, "trial-"+id+"/")] = len(data)
	}
	want := map[string]int{
		"answer.txt": len(svg), "side.txt": 25, `files/out/"><img src=x onerror=alert(3)>`: 1, "files/out/b.txt": 5000,
		"files/out/..%5C..%5Ca": 2,
	}
	if fmt.Sprint(sizes) != fmt.Sprint(want) || len(a2.Body) > 3000 {
		t.Errorf("%d bytes with %v, want %v", len(a2.Body), sizes, want)
	}
}

// TestIncompleteZip: a file that is missing in the middle must not lead to a ZIP file that looks complete.
func TestIncompleteZip(t *testing.T) {
	var dir string
	w := newJobWorld(t, func(c *coordinator.Config) { dir = c.Dir })
	job, a := w.start("trial")
	lost := coordtest.Output{Output: "side", Path: "side.txt", Data: []byte("lost")}
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("forty-two"), lost)
	if err := os.Remove(filepath.Join(dir, "content", "sha256", lost.SHA256()[:2], lost.SHA256())); err != nil {
		t.Fatal(err)
	}
	coordtest.CheckHas(t, w.alice.Open(200, job), "This file is damaged or missing", "forty-two")

	r, err := http.NewRequestWithContext(t.Context(), "GET", w.URL+job+"/results.zip", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Cookie", "consort-session="+w.alice.Session)
	answer, err := w.Client.Do(r)
	if err != nil {
		return // the connection was closed before the first byte
	}
	defer answer.Body.Close()
	if data, err := io.ReadAll(answer.Body); err == nil {
		t.Errorf("the download looks complete: %d bytes", len(data))
	}
}

// TestSlowZips: clients that do not read cannot fill the memory with ZIP files. New ones are refused, or the first one has
// had its time and is disconnected.
func TestSlowZips(t *testing.T) {
	testenv.Slow(t)
	w := newJobWorld(t)
	job, a := w.start("trial")
	large := make([]byte, 16<<20) // more than the buffers of a connection
	_, _ = rand.Read(large)
	a.Commit(siteapi.Facts{}, coordtest.MainOutput(string(large)))
	var first io.Reader
	for range 200 {
		answer, stop := w.alice.Follow(job+"/results.zip", "same-origin")
		defer stop()
		if answer.StatusCode == http.StatusServiceUnavailable {
			return
		}
		if first == nil {
			first = answer.Body
		}
	}
	if _, err := io.Copy(io.Discard, first); err == nil {
		t.Error("200 clients get a ZIP file at the same time")
	}
}

func TestLinks(t *testing.T) {
	w := newJobWorld(t)
	job, a := w.start("trial")
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("42"))
	link := w.alice.Open(200, job+"/link?result=answer")
	path, key, ok := strings.Cut(link, "?key=")
	if !ok || path != w.URL+"/open/answer.txt" {
		t.Fatal(link)
	}
	if text, err := base64.RawURLEncoding.DecodeString(key); err != nil || bytes.Contains(text, []byte("127.0.0.1")) {
		t.Errorf("the key has the address of the client: %q %v", text, err)
	}
	w.alice.Open(404, job+"/link?result=other")

	// Programs have no cookie.
	if a := w.Get(link); a.Status != 200 || a.Text() != "42" {
		t.Errorf("status %d: %s", a.Status, a.Text())
	}
	for i := 0; i < len(key); i += 7 {
		changed := []byte(key)
		changed[i] ^= 1
		if a := w.Get(path + "?key=" + url.QueryEscape(string(changed))); a.Status != 404 {
			t.Errorf("character %d changed: status %d %s", i, a.Status, a.Text())
		}
	}

	w.alice.Submit("/jobs/confirm", "do", "delete", "job", job[len("/jobs/"):])
	if a := w.Get(link); a.Status != 404 {
		t.Errorf("after the job was deleted: status %d", a.Status)
	}
}

// TestLastingErrors checks that the page says what the site waits for, in each state of an attempt.
func TestLastingErrors(t *testing.T) {
	w := newJobWorld(t)
	job, a := w.create("trial"), w.Site.TakeLease()
	for _, c := range []struct{ state, reason, title, text string }{
		{"staging", "paris: waits for input data: status 503", "The site paris waits for input data", "Status 503."},
		{"staging", "the disk of the site is full", "The disk of the site is full", ""},
		{"running", "paris: tries again after an error: no log", "The site paris tries again after an error", "No log."},
		{"uploading", "paris: tries again after an error: no SFTP", "The site paris tries again after an error", "No SFTP."},
	} {
		report := siteapi.Report{State: c.state, Facts: siteapi.Facts{Reason: c.reason}}
		if _, err := w.Site.Call(a.Path()+"/report", report, nil); err != nil {
			t.Fatal(err)
		}
		coordtest.CheckHas(t, w.alice.Open(200, job), "<h2>"+c.title+"</h2>", c.text)
	}
}

func TestFolderInputAndNotes(t *testing.T) {
	w := newJobWorld(t, func(c *coordinator.Config) {
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "folders", FS: fstest.MapFS{
			"flag/definition.toml": {Data: []byte(`format = 2
name = "flag"
version = "1"
title = "Flag"
input = [{ name = "ms", required = false }]
output = [{ name = "all", main = true, file = "*.txt", multiplicity = "*" }]
run = { command = ["/bin/true"] }`)},
		}})
	})
	coordtest.CheckHas(t, w.alice.Open(200, "/codes/flag"), "consort job submit -f ms=@FOLDER")
	checkLacks(t, w.alice.Open(200, "/codes/trial"), "FOLDER")

	first, a := w.start("flag")
	out := coordtest.Output{Output: "all", Path: "a.txt", ContentType: "text/plain", Data: []byte("1")}
	a.Commit(siteapi.Facts{Notes: []string{"left out: b.txt"}}, out)
	coordtest.CheckHas(t, w.alice.Open(200, first), "<li>Left out: b.txt</li>")
	checkLacks(t, w.alice.Open(200, first), "1 files")

	_, a = w.start("flag")
	other := out
	other.Path = "b.txt"
	a.Commit(siteapi.Facts{}, out, other)
	last := w.create("flag", "ms", "consort:"+a.Job+"/all")
	coordtest.CheckHas(t, w.alice.Open(200, last), "<dd>folder ", `/parameters/ms">as a tar file</a>`)
}
