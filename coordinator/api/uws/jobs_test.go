package uws_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

func TestList(t *testing.T) {
	w := newWorld(t)
	if refs := w.list("/rest/probe"); len(refs) != 0 {
		t.Fatalf("%d jobs", len(refs))
	}
	var jobs []string
	for i := range 5 {
		jobs = append(jobs, w.Create("probe", "RUNID", fmt.Sprint(i)))
	}
	w.status(303, w.Post(jobs[1]+"/phase", "PHASE", "ABORT"))
	w.status(303, w.Post(jobs[3]+"/phase", "PHASE", "RUN"))
	w.Create("many")

	a := w.Get("/rest/probe")
	if !strings.Contains(a.Text(), `version="1.1"`) || !strings.Contains(a.Header.Get("Content-Type"), "xml") {
		t.Errorf("%v %s", a.Header, a.Text())
	}
	all := w.list("/rest/probe")
	if len(all) != 5 || all[0].Href != jobs[4] || all[4].RunID != "0" || all[0].CreationTime.IsZero() {
		t.Fatalf("%+v", all)
	}
	after := uws.FormatTime(all[2].CreationTime)
	for query, want := range map[string]string{
		"":                             "43210",
		"PHASE=PENDING":                "420",
		"PHASE=PENDING&PHASE=ABORTED":  "4210",
		"phase=QUEUED":                 "3",
		"PHASE=ARCHIVED":               "",
		"PHASE=HELD":                   "",
		"LAST=2":                       "43",
		"last=100":                     "43210",
		"LAST=2&PHASE=PENDING":         "42",
		"AFTER=" + after:               "43",
		"AFTER=" + after + "&LAST=1":   "4",
		"AFTER=2015":                   "43210",
		"AFTER=20151026":               "43210",
		"AFTER=2015-10-26+09:00":       "43210",
		"AFTER=2099-01-01T00:00:00.5Z": "",
		"AFTER=1900-01-01":             "43210",
		"NOTHING=1&LAST=1":             "4",
	} {
		got := ""
		for _, r := range w.list("/rest/probe?" + query) {
			got += r.RunID
		}
		if got != want {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
	for _, query := range []string{
		"PHASE=pending", "PHASE=x", "LAST=0", "LAST=-1", "LAST=a", "LAST=1&LAST=2", "AFTER=2015-26-10", "AFTER=x",
		"LAST=99999999999999999999x",
	} {
		if a := w.Get("/rest/probe?" + query); a.Status != 400 {
			t.Errorf("%s: status %d", query, a.Status)
		}
	}
	w.status(200, w.Get("/rest/probe/"))
	w.status(401, w.Get("/rest/nothing"))
	for _, accept := range []string{"*/*", "text/xml", "application/xml,text/plain", "text/html,application/xhtml+xml"} {
		w.status(200, w.Do(coordtest.Request{Method: "GET", Path: "/rest/probe", Header: http.Header{"Accept": {accept}}}))
	}
}

// TestLongList checks that a list of several pages is complete.
func TestLongList(t *testing.T) {
	w := newWorld(t)
	var wg sync.WaitGroup
	for range 22 {
		wg.Go(func() {
			for range 50 {
				w.Create("probe")
			}
		})
	}
	wg.Wait()
	refs := w.list("/rest/probe")
	seen := map[string]bool{}
	for i, r := range refs {
		seen[r.ID] = true
		if i > 0 && !r.CreationTime.Before(refs[i-1].CreationTime) {
			t.Fatal("not newest first")
		}
	}
	if len(seen) != 1100 {
		t.Errorf("%d jobs", len(seen))
	}
	if n := len(w.list("/rest/probe?LAST=700")); n != 700 {
		t.Errorf("%d jobs with LAST=700", n)
	}
}

// TestMethods checks unsupported methods, and that all addresses below an unknown job are 404.
func TestMethods(t *testing.T) {
	w := newWorld(t)
	job := w.Create("probe")
	children := []string{
		"", "/phase", "/executionduration", "/destruction", "/quote", "/owner", "/parameters", "/parameters/text",
		"/results", "/stdout", "/stderr", "/provjson", "/provn",
	}
	for _, child := range children {
		if a := w.Do(coordtest.Request{Method: "HEAD", Path: job + child}); a.Status != 200 || len(a.Body) > 0 {
			t.Errorf("HEAD %s: %d", child, a.Status)
		}
		for _, method := range []string{"PATCH", "PUT", "DELETE"} {
			if child == "" && method == "DELETE" || child == "/parameters/text" && method == "PUT" {
				continue
			}
			a := w.status(405, w.Do(coordtest.Request{Method: method, Path: job + child}))
			if !strings.Contains(a.Header.Get("Allow"), "GET") {
				t.Errorf("%s %s: Allow is %q", method, child, a.Header.Get("Allow"))
			}
		}
	}
	unknown := w.URL + "/rest/probe/" + ids.NewJob(time.Now())
	other := strings.Replace(job, "/rest/probe/", "/rest/many/", 1)
	for _, base := range []string{unknown, other, w.URL + "/rest/probe/xyz"} {
		for _, child := range append(children, "/error", "/results/answer", "/results/answer/answer.txt") {
			w.status(404, w.Get(base+child))
		}
		w.status(404, w.Post(base, "ACTION", "DELETE"))
		w.status(404, w.Post(base+"/phase", "PHASE", "RUN"))
		w.status(404, w.Post(base+"/parameters", "text", "x"))
		w.status(404, w.Do(coordtest.Request{Method: "DELETE", Path: base}))
	}
	w.status(404, w.Get(job+"/nothing"))
	w.status(404, w.Get(job+"/error"))
	w.status(404, w.Get(job+"/parameters/nothing"))
	w.status(404, w.Get(job+"/results/nothing"))
	w.status(404, w.Get("/nothing"))
}

func TestTextFields(t *testing.T) {
	w := newWorld(t)
	job := w.Create("probe")
	j := w.job(job)
	for child, want := range map[string]string{
		"/phase": "PENDING", "/executionduration": "3600", "/destruction": uws.FormatTime(j.Destruction),
		"/quote": "", "/owner": "",
	} {
		a := w.status(200, w.Get(job+child))
		if a.Text() != want || !strings.HasPrefix(a.Header.Get("Content-Type"), "text/plain") {
			t.Errorf("%s: %q %s", child, a.Text(), a.Header.Get("Content-Type"))
		}
	}
	a := w.status(303, w.Post(job+"/executionduration", "executionDuration", "120"))
	if a.Header.Get("Location") != job || w.Get(job+"/executionduration").Text() != "120" ||
		w.job(job).ExecutionDuration != 120 {
		t.Errorf("executionduration: %v", a.Header)
	}
	w.status(303, w.Post(job+"/executionduration", "EXECUTIONDURATION", "0")) // the definition's maximum rules
	for _, v := range []string{"abc", "-1", "1.5e99", "2147483648", ""} {
		w.status(400, w.Post(job+"/executionduration", "EXECUTIONDURATION", v))
	}
	w.status(400, w.Post(job+"/executionduration", "DESTRUCTION", "2099-01-01"))
	w.status(400, w.Post(job+"/executionduration"))
	soon := time.Now().Add(time.Hour).UTC()
	for _, v := range []string{
		soon.Format("2006-01-02T15:04:05Z"), soon.Format("2006-01-02T15:04:05"),
		soon.Format("2006-01-02T15:04:05.123456"), soon.Format("2006-01-02T15:04:05+00:00"),
	} {
		w.status(303, w.Post(job+"/destruction", "DESTRUCTION", v))
		if got := w.job(job).Destruction; got.Sub(soon).Abs() > time.Second ||
			w.Get(job+"/destruction").Text() != uws.FormatTime(got) {
			t.Errorf("destruction %s became %s", v, got)
		}
	}
	for _, v := range []string{"", "garbage", "2099-13-01", "99999999999999999999"} {
		w.status(400, w.Post(job+"/destruction", "DESTRUCTION", v))
	}
	w.status(400, w.Post(job+"/destruction", "DESTRUCTION", "2099", "destruction", "2098"))
	for _, v := range []string{"0001-01-01", "1969-12-31", "9999-12-31T23:59:59Z"} { // no 5xx whatever the year
		if a := w.Post(job+"/destruction", "DESTRUCTION", v); a.Status >= 500 {
			t.Errorf("%s: %d %s", v, a.Status, a.Text())
		}
	}
}

func TestPhases(t *testing.T) {
	w := newWorld(t)
	job := w.Create("probe")
	for _, v := range []string{"SUSPEND", "ARCHIVE", "HELD", "COMPLETED", "EXECUTING", "run", "", "x"} {
		w.status(400, w.Post(job+"/phase", "PHASE", v))
	}
	w.status(400, w.Post(job+"/phase"))
	w.status(400, w.Post(job+"/phase", "PHASE", "RUN", "phase", "ABORT"))
	w.status(400, w.Post(job, "PHASE", "RUN"))
	w.phase(job, uws.Pending)
	a := w.status(303, w.Post(job+"/phase", "PHASE", "RUN"))
	if a.Header.Get("Location") != job {
		t.Errorf("location %s", a.Header.Get("Location"))
	}
	w.phase(job, uws.Queued)
	attempt := w.site.TakeLease()
	attempt.Report("running")
	j := w.job(job)
	if j.Phase != uws.Executing || j.StartTime.IsZero() || !j.EndTime.IsZero() || j.Info == nil ||
		j.Info.Site != "paris" || j.Info.Epoch != 1 {
		t.Errorf("%+v %+v", j, j.Info)
	}
	w.status(403, w.Post(job+"/phase", "PHASE", "RUN"))
	w.status(403, w.Post(job+"/parameters", "text", "x"))
	w.status(303, w.Post(job+"/phase", "PHASE", "ABORT"))
	j = w.job(job)
	if j.Phase != uws.Aborted || j.EndTime.IsZero() {
		t.Errorf("%+v", j)
	}
	w.status(403, w.Post(job+"/phase", "PHASE", "RUN"))
	w.status(303, w.Post(job+"/phase", "PHASE", "ABORT"))
	if again := w.job(job); !again.EndTime.Equal(j.EndTime) {
		t.Error("a second ABORT moved the end")
	}
	status, e := w.site.Call(attempt.Path()+"/commit", siteapi.CommitRequest{}, nil)
	if e == nil {
		t.Errorf("commit after ABORT: %d", status)
	}
	w.phase(job, uws.Aborted)
	for _, x := range []string{w.Create("probe"), w.Create("probe", "PHASE", "RUN")} {
		w.status(303, w.Post(x+"/phase", "PHASE", "ABORT"))
		if j := w.job(x); j.Phase != uws.Aborted || j.EndTime.IsZero() {
			t.Errorf("%+v", j)
		}
	}
}

// TestQuickJobs checks that a job has a start time even if its code ended before the first report.
func TestQuickJobs(t *testing.T) {
	w := newWorld(t)
	code := 0
	good := w.Create("probe", "PHASE", "RUN")
	started := time.Now()
	w.site.TakeLease().Commit(siteapi.Facts{ExitCode: &code, Started: started}, coordtest.MainOutput("done"))
	bad := w.Create("probe", "PHASE", "RUN")
	code = 1
	w.site.TakeLease().Fail("user", "failed", siteapi.Facts{ExitCode: &code})
	for job, phase := range map[string]uws.Phase{good: uws.Completed, bad: uws.Error} {
		j := w.job(job)
		if j.Phase != phase || j.StartTime.Before(j.CreationTime) || j.EndTime.Before(j.StartTime) {
			t.Errorf("%+v", j)
		}
	}
	if j := w.job(good); j.StartTime.Sub(started).Abs() > time.Minute {
		t.Errorf("started %v, not %v", j.StartTime, started)
	}
	never := w.Create("probe", "PHASE", "RUN")
	w.site.TakeLease().Fail("user", "no such file", siteapi.Facts{})
	if j := w.job(never); j.Phase != uws.Error || !j.StartTime.IsZero() {
		t.Errorf("%+v", j)
	}
}

func TestDelete(t *testing.T) {
	w := newWorld(t)
	ways := []coordtest.Request{
		{Method: "DELETE"}, coordtest.Form("", "ACTION", "DELETE"), coordtest.Form("", "action", "DELETE"),
	}
	for _, r := range ways {
		job := w.complete()
		r.Path = job
		a := w.status(303, w.Do(r))
		if a.Header.Get("Location") != w.URL+"/rest/probe" {
			t.Errorf("location %s", a.Header.Get("Location"))
		}
		for _, child := range []string{"", "/phase", "/results", "/results/answer", "/parameters", "/stdout"} {
			w.status(404, w.Get(job+child))
		}
		w.status(404, w.Do(coordtest.Request{Method: "DELETE", Path: job}))
	}
	if n := len(w.list("/rest/probe")); n != 0 {
		t.Errorf("%d jobs left", n)
	}
	job := w.Create("probe")
	w.status(400, w.Post(job, "ACTION", "delete"))
	w.status(400, w.Post(job, "ACTION", "DELETE", "ACTION", "DELETE"))
	w.status(400, w.Post(job, "text", "x"))
	w.status(400, w.Post(job))
	w.phase(job, uws.Pending)
	w.status(303, w.Post(job+"/phase", "PHASE", "RUN"))
	at := w.site.TakeLease()
	at.Report("running")
	w.status(303, w.Do(coordtest.Request{Method: "DELETE", Path: job}))
	w.status(404, w.Get(job))
}

func TestWait(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newWorld(t, coordtest.InMemory)
		job := w.Create("probe")
		timed := func(query string) (time.Duration, *coordtest.Answer) {
			begun := time.Now()
			a := w.Get(job + query)
			return time.Since(begun), a
		}
		for query, want := range map[string]time.Duration{
			"?WAIT=1": time.Second, "?wait=1&phase=PENDING": time.Second,
			"?WAIT=0": 0, "?WAIT=9&PHASE=QUEUED": 0, "?PHASE=PENDING": 0,
		} {
			took, a := timed(query)
			if a.Status != 200 || took < want || took > want+1500*time.Millisecond {
				t.Errorf("%s: %d after %s", query, a.Status, took)
			}
		}
		for _, query := range []string{"?WAIT=x", "?WAIT=-2", "?WAIT=1&WAIT=2", "?WAIT=1.5", "?PHASE=x&WAIT=1", "?WAIT="} {
			w.status(400, w.Get(job+query))
		}
		w.status(200, w.Get(job+"/phase?WAIT=40")) // children do not block
		w.status(200, w.Get("/rest/probe?WAIT=40"))

		const waiters = 50
		phases := make(chan uws.Phase, waiters)
		var wg sync.WaitGroup
		for range waiters {
			wg.Go(func() {
				a := w.Get(job + "?WAIT=-1&PHASE=PENDING")
				j, err := uws.ParseJob(bytes.NewReader(a.Body))
				if err != nil {
					t.Error(err)
					return
				}
				phases <- j.Phase
			})
		}
		synctest.Wait()
		w.status(200, w.Get(job))
		w.status(303, w.Post(job+"/phase", "PHASE", "RUN"))
		begun := time.Now()
		wg.Wait()
		if took := time.Since(begun); took > 5*time.Second {
			t.Errorf("waiters were kept %s", took)
		}
		close(phases)
		for p := range phases {
			if p != uws.Queued {
				t.Errorf("phase %s", p)
			}
		}
		gone := make(chan int)
		go func() { gone <- w.Get(job + "?WAIT=-1").Status }()
		synctest.Wait()
		w.status(303, w.Do(coordtest.Request{Method: "DELETE", Path: job}))
		select {
		case status := <-gone:
			if status != 404 {
				t.Errorf("status %d", status)
			}
		case <-time.After(10 * time.Second):
			t.Error("DELETE did not free the waiter")
		}
	})
}

func TestRights(t *testing.T) {
	w := newWorld(t)
	do := func(method, path, token string, pairs ...string) *coordtest.Answer {
		r := coordtest.Form(path, pairs...)
		r.Method, r.Token = method, token
		if method == "GET" {
			r.Body, r.Type = nil, ""
		}
		return w.Do(r)
	}
	a := w.status(303, do("POST", "/rest/probe", coordtest.Alice, "text", "private"))
	if a.Header.Get("X-Vo-Authenticated") != "alice" {
		t.Errorf("%v", a.Header)
	}
	job := a.Header.Get("Location")
	if got := do("GET", job+"/owner", coordtest.Alice).Text(); got != "alice" {
		t.Errorf("owner %q", got)
	}
	w.keep(do("GET", job, coordtest.Alice).Body)
	for _, child := range []string{
		"", "/phase", "/parameters", "/parameters/text", "/results", "/stdout", "/provjson", "/owner", "?WAIT=5",
	} {
		w.status(403, do("GET", job+child, coordtest.Bob))
		a := w.status(401, do("GET", job+child, ""))
		challenges := strings.Join(a.Header.Values("WWW-Authenticate"), "\n")
		if !strings.Contains(challenges, "Basic realm=") || !strings.Contains(challenges, "Bearer") {
			t.Errorf("challenges %q", challenges)
		}
		w.status(401, do("GET", job+child, "wrong"))
		w.status(200, do("GET", job+strings.Replace(child, "5", "0", 1), coordtest.Operator))
	}
	for _, c := range [][]string{
		{"/phase", "PHASE", "RUN"}, {"", "ACTION", "DELETE"}, {"/parameters", "text", "x"},
		{"/executionduration", "EXECUTIONDURATION", "1"},
	} {
		w.status(403, do("POST", job+c[0], coordtest.Bob, c[1:]...))
		w.status(401, do("POST", job+c[0], "", c[1:]...))
	}
	w.status(403, do("DELETE", job, coordtest.Bob))
	w.status(
		400,
		do("POST", "/rest/probe", coordtest.Bob, "input", "consort:"+job[strings.LastIndexByte(job, '/')+1:]+"/result"),
	)
	w.Create("probe")
	for token, want := range map[string]int{coordtest.Alice: 1, coordtest.Bob: 0, "": 1, coordtest.Operator: 2} {
		if got := strings.Count(do("GET", "/rest/probe", token).Text(), "<uws:jobref"); got != want {
			t.Errorf("%s sees %d jobs, want %d", token, got, want)
		}
	}
	basic := func(user, password string) int {
		h := http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))}}
		return w.Do(coordtest.Request{Method: "GET", Path: job, Header: h}).Status
	}
	for _, c := range []struct {
		user, password string
		status         int
	}{{"alice", coordtest.Alice, 200}, {"alice", coordtest.Bob, 401}, {"alice", "x", 401}, {"", "", 401}} {
		if got := basic(c.user, c.password); got != c.status {
			t.Errorf("%v: %d", c, got)
		}
	}
}

func TestVOSI(t *testing.T) {
	n := coordtest.New(t)
	for _, path := range []string{"/capabilities", "/availability"} {
		a := n.Get(path)
		if a.Status != 200 || !strings.Contains(a.Header.Get("Content-Type"), "xml") {
			t.Errorf("%s: %d %v", path, a.Status, a.Header)
		}
		if h := n.Do(coordtest.Request{Method: "HEAD", Path: path}); h.Status != 200 {
			t.Errorf("HEAD %s: %d", path, h.Status)
		}
	}
	text := n.Get("/capabilities").Text()
	for _, want := range []string{
		uws.StandardUWS, uws.StandardCapabilities, n.URL + "/rest/probe<", n.URL + "/capabilities<",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("capabilities lack %s: %s", want, text)
		}
	}
	if text := n.Get("/availability").Text(); !strings.Contains(text, "true") {
		t.Error(text)
	}
}
