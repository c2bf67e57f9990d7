package uws_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/schemas"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/uws"
)

func TestResults(t *testing.T) {
	w := newWorld(t)
	draft := w.Create("probe")
	a := w.status(200, w.Get(draft+"/results"))
	w.keep(a.Body)
	w.keep(w.status(200, w.Get(draft+"/parameters")).Body)
	job := w.complete()
	w.keep(w.status(200, w.Get(job+"/results")).Body)
	j := w.job(job)
	if j.Phase != uws.Completed || j.EndTime.Before(j.StartTime) || j.StartTime.Before(j.CreationTime) ||
		len(j.Results) < 5 || j.Results[0].ID != "answer" {
		t.Fatalf("%+v", j)
	}
	seen := map[string]bool{}
	for _, r := range j.Results {
		if seen[r.ID] || !strings.HasPrefix(r.Href, job+"/results/") {
			t.Errorf("result %+v", r)
		}
		seen[r.ID] = true
		g := w.status(200, w.Get(r.Href))
		if r.Size >= 0 && int64(len(g.Body)) != r.Size || g.Header.Get("Content-Type") != r.MimeType {
			t.Errorf("%s: %d bytes %s, want %d %s", r.ID, len(g.Body), g.Header.Get("Content-Type"), r.Size, r.MimeType)
		}
		if h := w.Do(coordtest.Request{Method: "HEAD", Path: r.Href}); h.Status != 200 ||
			h.Header.Get("Content-Length") != fmt.Sprint(len(g.Body)) {
			t.Errorf("HEAD %s: %d %v", r.Href, h.Status, h.Header)
		}
		if g.Header.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s: %v", r.ID, g.Header)
		}
	}
	if !strings.HasSuffix(j.Results[0].Href, "/answer.txt") {
		t.Errorf("href %s", j.Results[0].Href)
	}
	for _, path := range []string{
		"/results/answer", "/results/result", "/results/answer/answer.txt", "/results/result/answer.txt",
	} {
		if a := w.status(200, w.Get(job+path)); a.Text() != "done\n0123456789" ||
			!strings.Contains(a.Header.Get("Content-Disposition"), `filename="answer.txt"`) {
			t.Errorf("%s: %q %v", path, a.Text(), a.Header)
		}
	}
	for _, path := range []string{
		"/results/answer/other.txt", "/results/answer/a%2fb", "/results/answer/..", "/results/answer/%2e%2e/x",
		"/results/provpdf",
	} {
		w.status(404, w.Get(job+path))
	}
	if a := w.Get(job + "/stdout"); a.Text() != "out\n" {
		t.Errorf("stdout %q", a.Text())
	}
	w.ranges(job + "/results/answer")
	w.status(403, w.Post(job+"/phase", "PHASE", "RUN"))
	w.status(303, w.Post(job+"/phase", "PHASE", "ABORT"))
	w.phase(job, uws.Completed)
}

func (w *world) ranges(url string) {
	for _, c := range []struct {
		header, body, contentRange string
		status                     int
	}{
		{"bytes=5-7", "012", "bytes 5-7/15", 206},
		{"bytes=5-", "0123456789", "bytes 5-14/15", 206},
		{"bytes=-2", "89", "bytes 13-14/15", 206},
		{"bytes=-99", "done\n0123456789", "bytes 0-14/15", 206},
		{"bytes=0-999", "done\n0123456789", "bytes 0-14/15", 206},
		{"bytes=15-", "the range is outside the file, which has 15 bytes\n", "bytes */15", 416},
		{"bytes=-0", "the range is outside the file, which has 15 bytes\n", "bytes */15", 416},
		{"bytes=1-2,4-5", "done\n0123456789", "", 200},
		{"bytes=7-5", "done\n0123456789", "", 200},
		{"bytes=x", "done\n0123456789", "", 200},
		{"lines=1-2", "done\n0123456789", "", 200},
	} {
		a := w.status(c.status, w.Do(coordtest.Request{Method: "GET", Path: url, Header: http.Header{"Range": {c.header}}}))
		if a.Text() != c.body || a.Header.Get("Content-Range") != c.contentRange {
			w.t.Errorf("%s: %q %q", c.header, a.Text(), a.Header.Get("Content-Range"))
		}
	}
	etag := w.Get(url).Header.Get("ETag")
	w.status(304, w.Do(coordtest.Request{
		Method: "GET", Path: url, Header: http.Header{"If-None-Match": {`"x", W/` + etag}},
	}))
	w.status(200, w.Do(coordtest.Request{
		Method: "GET", Path: url, Header: http.Header{"Range": {"bytes=1-2"}, "If-Range": {`"other"`}},
	}))
}

// TestCollection checks a result with many files.
func TestCollection(t *testing.T) {
	w := newWorld(t)
	job := w.Create("many", "PHASE", "RUN", "n", "700")
	a := w.site.TakeLease()
	var outputs []coordtest.Output
	for i := range 700 {
		outputs = append(outputs, coordtest.Output{
			Output: "files", Path: fmt.Sprintf("out/%d é.dat", i), ContentType: "application/octet-stream",
			Data: fmt.Appendf(nil, "file %d", i),
		})
	}
	a.Commit(siteapi.Facts{}, outputs...)
	j := w.job(job)
	if j.Results[0].ID != "files" || j.Results[0].MimeType != "application/x-votable+xml" {
		t.Fatalf("%+v", j.Results)
	}
	m := w.status(200, w.Get(j.Results[0].Href))
	schemas.Validate(t, schemas.VOTable, m.Body)
	if n := strings.Count(m.Text(), "<TR>"); n != 700 {
		t.Errorf("%d rows", n)
	}
	if f := w.status(200, w.Get(job+"/results/files/out/7%20%C3%A9.dat")); f.Text() != "file 7" {
		t.Errorf("%q", f.Text())
	}
	w.status(404, w.Get(job+"/results/files/out/9999.dat"))
	w.status(200, w.Do(coordtest.Request{Method: "HEAD", Path: job + "/results/files"}))
}

func TestErrors(t *testing.T) {
	w := newWorld(t)
	job := w.Create("probe", "PHASE", "RUN", "fail", "true")
	a := w.site.TakeLease()
	a.Report("running")
	code := 1
	a.Fail("user", "failed, as <asked>\x00", siteapi.Facts{
		ExitCode: &code, Logs: []siteapi.Log{a.StoreLog("stderr", "boo")},
	})
	j := w.job(job)
	if j.Phase != uws.Error || j.Error == nil || j.Error.Type != uws.Fatal || !j.Error.HasDetail ||
		j.StartTime.IsZero() || j.EndTime.IsZero() {
		t.Fatalf("%+v %+v", j, j.Error)
	}
	e := w.status(200, w.Get(job+"/error"))
	if !strings.Contains(e.Text(), "failed, as <asked>") ||
		!strings.HasPrefix(e.Header.Get("Content-Type"), "text/plain") {
		t.Errorf("%q", e.Text())
	}
	w.status(403, w.Post(job+"/phase", "PHASE", "RUN"))
	if got := w.Get(job + "/results/stderr").Text(); got != "boo" {
		t.Errorf("stderr %q", got)
	}
}

// TestProvenance checks that jobs have provenance in any phase.
func TestProvenance(t *testing.T) {
	w := newWorld(t)
	for _, job := range []string{w.Create("probe"), w.complete()} {
		for path, kind := range map[string]string{"/provjson": "application/json", "/provn": "text/provenance-notation"} {
			a := w.status(200, w.Get(job+path))
			if !strings.HasPrefix(a.Header.Get("Content-Type"), kind) ||
				!strings.Contains(a.Text(), job[strings.LastIndexByte(job, '/')+1:]) {
				t.Errorf("%s: %v", path, a.Header)
			}
		}
	}
}

// TestDestruction checks that only metadata remain after the destruction time, and that lists show the job only on
// request.
func TestDestruction(t *testing.T) {
	w := newWorld(t)
	job := w.complete()
	w.Expire(job)
	testenv.WaitFor(t, "the job is archived", func() bool { return w.Get(job+"/phase").Text() == "ARCHIVED" })
	j := w.job(job)
	for _, r := range j.Results {
		if r.ID == "answer" || r.ID == "stdout" {
			t.Errorf("%s is listed", r.ID)
		}
	}
	for _, child := range []string{
		"/results/answer", "/results/result", "/results/answer/answer.txt", "/results/stdout", "/stdout",
	} {
		w.status(404, w.Get(job+child))
	}
	if n := len(w.list("/rest/probe")); n != 0 {
		t.Errorf("%d jobs listed", n)
	}
	if n := len(w.list("/rest/probe?PHASE=ARCHIVED")); n != 1 {
		t.Errorf("%d archived jobs listed", n)
	}
	w.status(200, w.Get(job+"/provjson"))
	w.status(403, w.Post(job+"/phase", "PHASE", "RUN"))
}

// TestDamagedResult checks that a result is not sent if its file was damaged on the disk.
func TestDamagedResult(t *testing.T) {
	dir := t.TempDir()
	n := coordtest.New(t, coordtest.WithTestDefinitions, func(c *coordinator.Config) { c.Dir = dir })
	site := n.AddSite("paris")
	job := n.Create("trial", "PHASE", "RUN")
	site.Complete(job, coordtest.MainOutput("the spectrum"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := n.Server.Stop(ctx); err != nil {
		t.Fatal(err)
	}
	sum := coordtest.MainOutput("the spectrum").SHA256()
	path := filepath.Join(dir, "content", "sha256", sum[:2], sum)
	if err := errors.Join(os.Chmod(path, 0o600), os.WriteFile(path, []byte("the spectrun"), 0o400)); err != nil {
		t.Fatal(err)
	}
	n = coordtest.New(t, coordtest.WithTestDefinitions, func(c *coordinator.Config) { c.Dir = dir })
	a := n.Get("/rest/trial/" + coordtest.JobID(job) + "/results/result")
	if a.Status != 500 || strings.Contains(a.Text(), "spectrun") || !strings.Contains(a.Text(), "damaged") {
		t.Errorf("%d %s", a.Status, a.Text())
	}
}
