package uws_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/ids"
	"consort/shared/testenv"
	"consort/shared/uws"
)

func TestCreate(t *testing.T) {
	w := newWorld(t)
	job := w.Create("probe", "text", "a<b&c ]]> \r\n é 𝄞", "SECONDS", "2", "RUNID", "night 7")
	prefix := w.URL + "/rest/probe/"
	if id := strings.TrimPrefix(job, prefix); !ids.ValidJob(id) {
		t.Fatalf("location %s", job)
	}
	j := w.job(job)
	if j.Phase != uws.Pending || j.RunID != "night 7" || j.OwnerID != "" ||
		time.Since(j.CreationTime).Abs() > time.Minute {
		t.Errorf("%+v", j)
	}
	if !j.StartTime.IsZero() || !j.EndTime.IsZero() || j.ExecutionDuration != 3600 ||
		!j.Destruction.After(j.CreationTime) {
		t.Errorf("%+v", j)
	}
	values := map[string]string{}
	for _, p := range j.Parameters {
		values[p.ID] = p.Value
	}
	if values["text"] != "a<b&c ]]> \r\n é 𝄞" || values["seconds"] != "2" || values["fail"] != "false" ||
		len(values) != 3 {
		t.Errorf("%q", values)
	}

	if got := w.job(w.Create("probe", "phase", "RUN")).Phase; got != uws.Queued {
		t.Errorf("phase %s", got)
	}
	a := w.status(303, w.Post("/rest/probe?PHASE=RUN"))
	w.phase(a.Header.Get("Location"), uws.Queued)

	j = w.job(w.Create("probe", "EXECUTIONDURATION", "60", "DESTRUCTION", "2099-01-01"))
	if j.ExecutionDuration != 60 || j.Destruction.IsZero() {
		t.Errorf("%+v", j)
	}
	w.status(303, w.Do(coordtest.Request{Method: "POST", Path: "/rest/probe"})) // no body
	w.status(303, w.Post("/rest/probe@1.2.0", "text", "x"))                     // a fixed version
	w.status(303, w.Do(coordtest.Request{
		Method: "POST", Path: "/rest/probe", Type: form + "; charset=UTF-8", Body: strings.NewReader("text=%C3%A9+x"),
	}))
	// chunked, since the reader's length is not known
	w.status(303, w.Do(coordtest.Request{
		Method: "POST", Path: "/rest/probe", Type: form, Body: onlyReader{strings.NewReader("text=chunked")},
	}))
}

type onlyReader struct{ r *strings.Reader }

func (o onlyReader) Read(p []byte) (int, error) { return o.r.Read(p) }

// TestBadCreate checks that invalid requests are answered with 4xx and create no job.
func TestBadCreate(t *testing.T) {
	w := newWorld(t)
	multi := "multipart/form-data; boundary=b"
	long := strings.Repeat("x", 70<<10)
	for name, c := range map[string]struct {
		status     int
		path, kind string
		body       string
	}{
		"unknown list":            {401, "/rest/nothing", form, ""},
		"unknown version":         {401, "/rest/probe@9", form, ""},
		"nonsense version":        {404, "/rest/probe@x%2Fy", form, ""},
		"name with slash":         {404, "/rest/a%2Fb", form, ""},
		"name with NUL":           {404, "/rest/a%00b", form, ""},
		"dots":                    {404, "/rest/..%2f..%2fetc", form, ""},
		"10 kB name":              {404, "/rest/" + strings.Repeat("a", 10_000), form, ""},
		"broken query escape":     {400, "/rest/probe?x=%zz", form, ""},
		"broken body escape":      {400, "/rest/probe", form, "text=%zz"},
		"no UTF-8":                {400, "/rest/probe", form, "text=%ff"},
		"latin-1":                 {415, "/rest/probe", form + "; charset=iso-8859-1", "text=x"},
		"json":                    {415, "/rest/probe", "application/json", "{}"},
		"no type":                 {415, "/rest/probe", "", "text=x"},
		"broken type":             {400, "/rest/probe", "form/", "text=x"},
		"unknown parameter":       {400, "/rest/probe", form, "nothing=1"},
		"wrong number":            {400, "/rest/probe", form, "seconds=abc"},
		"out of range":            {400, "/rest/probe", form, "seconds=99999"},
		"20 digits":               {400, "/rest/probe", form, "seconds=99999999999999999999"},
		"duplicate":               {400, "/rest/probe", form, "seconds=1&SECONDS=2"},
		"duplicate PHASE":         {400, "/rest/probe", form, "PHASE=RUN&phase=RUN"},
		"other PHASE":             {400, "/rest/probe", form, "PHASE=COMPLETED"},
		"lower case value":        {400, "/rest/probe", form, "PHASE=run"},
		"duplicate RUNID":         {400, "/rest/probe", form, "RUNID=a&RUNID=b"},
		"long RUNID":              {400, "/rest/probe", form, "RUNID=" + strings.Repeat("r", 65)},
		"NUL in RUNID":            {400, "/rest/probe", form, "RUNID=a%00b"},
		"no XML in RUNID":         {400, "/rest/probe", form, "RUNID=a%EF%BF%BE"},
		"duration":                {400, "/rest/probe", form, "EXECUTIONDURATION=1.5e99"},
		"negative duration":       {400, "/rest/probe", form, "EXECUTIONDURATION=-1"},
		"destruction":             {400, "/rest/probe", form, "DESTRUCTION=tomorrow"},
		"destruction in the past": {400, "/rest/probe", form, "DESTRUCTION=2015-01-01T00:00:00Z"},
		"empty destruction":       {400, "/rest/probe", form, "DESTRUCTION="},
		"long value":              {413, "/rest/probe", form, "text=" + long},
		"long form":               {413, "/rest/probe", form, strings.Repeat("a=b&", 300_000)},
		"no boundary":             {400, "/rest/probe", "multipart/form-data", "x"},
		"not multipart":           {400, "/rest/probe", multi, "x"},
		"cut multipart": {
			400, "/rest/probe", multi, "--b\r\nContent-Disposition: form-data; name=\"text\"\r\n\r\nxx",
		},
		"part without name":     {400, "/rest/probe", multi, "--b\r\nContent-Disposition: form-data\r\n\r\nx\r\n--b--\r\n"},
		"part without anything": {400, "/rest/probe", multi, "--b\r\n\r\nx\r\n--b--\r\n"},
		"UPLOAD without part": {
			400, "/rest/probe", multi,
			"--b\r\nContent-Disposition: form-data; name=\"UPLOAD\"\r\n\r\ninput,param:p\r\n--b--\r\n",
		},
		"UPLOAD nonsense": {400, "/rest/probe", form, "UPLOAD=input"},
		"UPLOAD of an unknown": {
			400, "/rest/probe", multi,
			"--b\r\nContent-Disposition: form-data; name=\"nope\"; filename=\"f\"\r\n\r\nx\r\n--b--\r\n",
		},
		"input of an unknown job": {400, "/rest/probe", form, "input=consort:" + ids.NewJob(time.Now()) + "/result"},
		"input by id":             {400, "/rest/probe", form, "input=ivo://x/y"},
		"NUL in an input":         {400, "/rest/probe", form, "input=a%00b"},
	} {
		a := w.Do(coordtest.Request{Method: "POST", Path: c.path, Type: c.kind, Body: strings.NewReader(c.body)})
		if a.Status != c.status {
			t.Errorf("%s: status %d, want %d: %.200s", name, a.Status, c.status, a.Text())
		}
		if strings.TrimSpace(a.Text()) == "" {
			t.Errorf("%s: no message", name)
		}
	}
	if refs := w.list("/rest/probe"); len(refs) != 0 {
		t.Errorf("%d jobs were made", len(refs))
	}
}

func TestMissingRequired(t *testing.T) {
	w := newWorld(t)
	a := w.status(400, w.Post("/rest/periodogram", "PHASE", "RUN"))
	if !strings.Contains(a.Text(), "series") {
		t.Errorf("the message does not name it: %s", a.Text())
	}
	job := w.Create("periodogram")
	a = w.status(403, w.Post(job+"/phase", "PHASE", "RUN"))
	if !strings.Contains(a.Text(), "series") {
		t.Errorf("the message does not name it: %s", a.Text())
	}
	w.phase(job, uws.Pending)
}

// TestAwkwardText checks that text that XML cannot contain is refused, and that long text is a link.
func TestAwkwardText(t *testing.T) {
	w := newWorld(t)
	for _, text := range []string{"a\x00b", "\x08", "\uFFFE"} {
		w.status(400, w.Post("/rest/probe", "text", text))
	}
	long := strings.Repeat("long ", 1200)
	job := w.Create("probe", "text", long)
	for _, p := range w.job(job).Parameters {
		if p.ID == "text" && (!p.ByReference || w.Get(p.Value).Text() != long) {
			t.Errorf("%+v", p)
		}
	}
}

func TestParameters(t *testing.T) {
	w := newWorld(t)
	job := w.Create("probe")
	a := w.status(303, w.Post(job+"/parameters", "TEXT", "new", "RUNID", "label"))
	if a.Header.Get("Location") != job {
		t.Errorf("location %s", a.Header.Get("Location"))
	}
	if got := w.Get(job + "/parameters/text"); got.Text() != "new" ||
		!strings.HasPrefix(got.Header.Get("Content-Type"), "text/plain") {
		t.Errorf("%q", got.Text())
	}
	if j := w.job(job); j.RunID != "label" {
		t.Errorf("runId %q", j.RunID)
	}
	w.status(303, w.Do(coordtest.Request{
		Method: "PUT", Path: job + "/parameters/text", Type: "text/plain", Body: strings.NewReader("put"),
	}))
	if got := w.Get(job + "/parameters/TEXT").Text(); got != "put" {
		t.Errorf("%q", got)
	}
	w.status(303, w.Do(coordtest.Request{
		Method: "PUT", Path: job + "/parameters/input", Type: "image/fits", Body: strings.NewReader("bytes"),
	}))
	if got := w.Get(job + "/parameters/input"); got.Text() != "bytes" || got.Header.Get("Content-Type") != "image/fits" {
		t.Errorf("%q %v", got.Text(), got.Header)
	}
	w.status(400, w.Do(coordtest.Request{Method: "PUT", Path: job + "/parameters/seconds", Body: strings.NewReader("x")}))
	w.status(415, w.Do(coordtest.Request{
		Method: "PUT", Path: job + "/parameters/seconds", Type: "application/json", Body: strings.NewReader("1"),
	}))
	w.status(400, w.Do(coordtest.Request{Method: "PUT", Path: job + "/parameters/nothing", Body: strings.NewReader("1")}))
	w.status(413, w.Do(coordtest.Request{
		Method: "PUT", Path: job + "/parameters/text", Body: strings.NewReader(strings.Repeat("x", 65<<10)),
	}))
	w.status(400, w.Post(job+"/parameters", "nothing", "1"))
	w.status(400, w.Post(job+"/parameters", "seconds", "x"))
	w.status(404, w.Get(job+"/parameters/input.2"))
	w.status(404, w.Get(job+"/parameters/input.x"))
}

func TestUploads(t *testing.T) {
	w := newWorld(t)
	data := make([]byte, 100<<10)
	_, _ = rand.Read(data)
	check := func(job string) {
		t.Helper()
		for _, p := range w.job(job).Parameters {
			if p.ID != "input" {
				continue
			}
			if !p.ByReference || p.Value != job+"/parameters/input" {
				t.Errorf("%+v", p)
			}
			if got := w.Get(p.Value); !bytes.Equal(got.Body, data) || got.Header.Get("Content-Type") != "application/fits" {
				t.Errorf("%d bytes, %v", len(got.Body), got.Header)
			}
			return
		}
		t.Error("the input is not among the parameters")
	}
	send := func(file string, fields ...string) *coordtest.Answer {
		var b bytes.Buffer
		m := multipart.NewWriter(&b)
		part, _ := m.CreatePart(map[string][]string{
			"Content-Disposition": {`form-data; name="` + file + `"; filename="..\\evil/../na\"me é.fits"`},
			"Content-Type":        {"application/fits"},
		})
		_, _ = part.Write(data)
		for i := 0; i+1 < len(fields); i += 2 { // fields follow the file
			_ = m.WriteField(fields[i], fields[i+1])
		}
		_ = m.Close()
		return w.Do(coordtest.Request{Method: "POST", Path: "/rest/probe", Type: m.FormDataContentType(), Body: &b})
	}
	check(w.status(303, send("input", "text", "é")).Header.Get("Location"))
	check(w.status(303, send("INPUT")).Header.Get("Location"))
	check(w.status(303, send("part", "UPLOAD", "input,param:part")).Header.Get("Location"))
	w.status(400, send("input", "UPLOAD", "input,param:other"))
	w.status(400, send("part"))
	w.status(400, send("input", "seconds", "x"))

	first := w.complete()
	second := w.Create("probe", "input", "consort:"+first[strings.LastIndexByte(first, '/')+1:]+"/result")
	if got := w.Get(second + "/parameters/input").Text(); got != "done\n0123456789" {
		t.Errorf("%q", got)
	}
}

// TestLargeUpload checks that a large file does not need much memory.
func TestLargeUpload(t *testing.T) {
	testenv.Slow(t)
	w := newWorld(t)
	r, p := io.Pipe()
	m := multipart.NewWriter(p)
	go func() {
		part, _ := m.CreateFormFile("input", "big")
		block := make([]byte, 1<<20)
		for range 300 {
			if _, err := part.Write(block); err != nil {
				break
			}
		}
		_ = m.Close()
		_ = p.Close()
	}()
	peak := watchHeap()
	a := w.Do(coordtest.Request{Method: "POST", Path: "/rest/probe", Type: m.FormDataContentType(), Body: r})
	w.status(303, a)
	if grown := peak(); grown > 64<<20 {
		t.Errorf("the heap grew by %d MiB", grown>>20)
	}
}

// watchHeap measures the memory in use until the returned function is called. That returns the largest growth.
func watchHeap() func() uint64 {
	var before runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	stop, result := make(chan struct{}), make(chan uint64)
	go func() {
		var peak uint64
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-stop:
				result <- peak - min(peak, before.HeapAlloc)
				return
			case <-tick.C:
				var m runtime.MemStats
				runtime.ReadMemStats(&m)
				peak = max(peak, m.HeapAlloc)
			}
		}
	}()
	return func() uint64 { close(stop); return <-result }
}

// TestIdempotency checks that requests with the same key create one job.
func TestIdempotency(t *testing.T) {
	w := newWorld(t)
	create := func(key, text string) *coordtest.Answer {
		r := coordtest.Form("/rest/probe", "text", text)
		r.Header = http.Header{"Idempotency-Key": {key}}
		return w.Do(r)
	}
	first := w.status(303, create("k1", "a")).Header.Get("Location")
	if again := w.status(303, create("k1", "a")).Header.Get("Location"); again != first {
		t.Errorf("%s and %s", first, again)
	}
	w.status(409, create("k1", "b"))
	w.status(400, create(strings.Repeat("k", 201), "a"))
	if other := w.status(303, create("k2", "a")).Header.Get("Location"); other == first {
		t.Error("another key gave the same job")
	}
}

// TestVersions checks that a job list has an address for each version, and that links have only the name.
func TestVersions(t *testing.T) {
	w := newWorld(t)
	a := w.status(303, w.Post("/rest/probe@1.2.0"))
	job := a.Header.Get("Location")
	if !strings.HasPrefix(job, w.URL+"/rest/probe/") {
		t.Errorf("location %s", job)
	}
	other := strings.Replace(job, "/probe/", "/probe@1.2.0/", 1)
	if got := w.status(200, w.Get(other)).Text(); got != w.Get(job).Text() {
		t.Errorf("%s", got)
	}
	if got := w.Get("/rest/probe@1.2.0").Text(); !strings.Contains(got, fmt.Sprintf("%q", job)) {
		t.Errorf("%s", got)
	}
}
