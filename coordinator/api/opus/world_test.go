package opus_test

import (
	"bytes"
	"encoding/base64"
	"encoding/xml"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/opus"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

const portalOrigin = "https://portal.example.org"

// world is a coordinator with the code Split_Table, behind a proxy that has the old address.
type world struct {
	*coordtest.World
	base, list string // at the old address
}

func readVOTable(t *testing.T) []byte {
	table, err := os.ReadFile("testdata/Split_Table_vot.xml")
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// withCode publishes the description of the tests.
func withCode(t *testing.T, o opus.Options, replace ...string) func(*coordinator.Config) {
	code, err := opus.Convert([]byte(strings.NewReplacer(replace...).Replace(string(readVOTable(t)))), o)
	if err != nil || code.Bundle == nil {
		t.Fatalf("convert the description: %v, %v", err, code)
	}
	files := fstest.MapFS{}
	for path, data := range code.Files {
		files[code.Bundle.Definition.Name+"/"+path] = &fstest.MapFile{Data: data}
	}
	return func(c *coordinator.Config) {
		c.Definitions = append(c.Definitions, definitions.Folder{Name: code.Bundle.Definition.Name, FS: files})
	}
}

func newWorld(t *testing.T, change ...func(*coordinator.Config)) *world {
	proxy := httptest.NewUnstartedServer(nil)
	w := &world{base: "http://" + proxy.Listener.Addr().String() + "/opus_server"}
	w.list = w.base + "/rest/Split_Table"
	w.World = coordtest.NewWorld(t, append(change, withCode(t, opus.Options{}), func(c *coordinator.Config) {
		c.OpusURL, c.Origins = w.base+"/", []string{portalOrigin}
	})...)

	// As Apache does by default, the proxy sends the host of the coordinator.
	proxy.Config.Handler = http.StripPrefix("/opus_server", &httputil.ReverseProxy{
		Transport: w.Client.Transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetXForwarded()
			r.Out.Host, r.Out.URL.Scheme, r.Out.URL.Host = "", "http", strings.TrimPrefix(w.URL, "http://")
			r.Out.URL.Path = "/opus" + r.In.URL.Path
		},
	})
	proxy.Start()
	t.Cleanup(proxy.Close)
	return w
}

// caller sends requests with HTTP Basic.
type caller struct {
	*world
	header http.Header
}

func (w *world) as(name, token string) caller {
	return caller{w, http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+token))}}}
}

func (w *world) alice() caller { return w.as("alice", coordtest.Alice) }
func (w *world) bob() caller   { return w.as("bob", coordtest.Bob) }

// with returns the caller with further headers, given as names and values.
func (c caller) with(pairs ...string) caller {
	c.header = c.header.Clone()
	for i := 0; i < len(pairs); i += 2 {
		c.header.Set(pairs[i], pairs[i+1])
	}
	return c
}

func (c caller) send(status int, r coordtest.Request) *coordtest.Answer {
	c.T.Helper()
	r.Header = c.header
	a := c.Do(r)
	if a.Status != status {
		c.T.Fatalf("%s %s: status %d, want %d: %.500s", r.Method, r.Path, a.Status, status, a.Text())
	}
	return a
}

func (c caller) get(status int, url string) *coordtest.Answer {
	c.T.Helper()
	return c.send(status, coordtest.Request{Method: http.MethodGet, Path: url})
}

// wantText checks the whole answer at an address.
func (c caller) wantText(url, want string) {
	c.T.Helper()
	if got := c.get(http.StatusOK, url).Text(); got != want {
		c.T.Errorf("%s has %q, want %q", url, got, want)
	}
}

// post sends a form, and returns where the answer redirects to.
func (c caller) post(url string, pairs ...string) string {
	c.T.Helper()
	return c.send(http.StatusSeeOther, coordtest.Form(url, pairs...)).Header.Get("Location")
}

// postParts is post with a multipart form. A name like "table@a.txt" is that of a file.
func (c caller) postParts(url string, pairs ...string) string {
	c.T.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for i := 0; i < len(pairs); i += 2 {
		var part io.Writer
		if name, file, isFile := strings.Cut(pairs[i], "@"); isFile {
			part, _ = form.CreateFormFile(name, file)
		} else {
			part, _ = form.CreateFormField(name)
		}
		_, _ = io.WriteString(part, pairs[i+1]) // a buffer has no errors
	}
	_ = form.Close()
	r := coordtest.Request{Method: http.MethodPost, Path: url, Type: form.FormDataContentType(), Body: &body}
	return c.send(http.StatusSeeOther, r).Header.Get("Location")
}

// document is a job or a list of jobs.
type document struct {
	text       string
	ID         string  `xml:"jobId"`
	Label      string  `xml:"runId"`
	Owner      string  `xml:"ownerId"`
	Phase      string  `xml:"phase"`
	Duration   string  `xml:"executionDuration"`
	Parameters []entry `xml:"parameters>parameter"`
	Results    []entry `xml:"results>result"`
	Jobs       []entry `xml:"jobref"`
}

type entry struct {
	ID    string `xml:"id,attr"`
	Href  string `xml:"http://www.w3.org/1999/xlink href,attr"`
	Type  string `xml:"mime-type,attr"`
	Name  string `xml:"name,attr"`
	Hash  string `xml:"hash,attr"`
	Value string `xml:",chardata"`
	Owner string `xml:"ownerId"`
}

func (c caller) read(url string) document {
	c.T.Helper()
	d := document{text: c.get(http.StatusOK, url).Text()}
	if err := xml.Unmarshal([]byte(d.text), &d); err != nil || !strings.HasPrefix(d.text, "<uws:") {
		c.T.Fatalf("%s: want XML that begins with <uws:, got %v: %.300s", url, err, d.text)
	}
	return d
}

// wantValues checks parameters, given as names and values.
func (w *world) wantValues(d document, pairs ...string) {
	w.T.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got := find(d.Parameters, pairs[i]).Value; got != pairs[i+1] {
			w.T.Errorf("parameter %s is %q, want %q", pairs[i], got, pairs[i+1])
		}
	}
}

func find(all []entry, id string) entry {
	for _, e := range all {
		if e.ID == id {
			return e
		}
	}
	return entry{}
}

func ids(all []entry) string {
	var list []string
	for _, e := range all {
		list = append(list, e.ID)
	}
	return strings.Join(list, " ")
}

// outputs are what complete stores.
var outputs = []coordtest.Output{
	{Output: "summary", Path: "summary.txt", ContentType: "text/plain", Data: []byte("two parts\n")},
	{Output: "parts", Path: "part_00", ContentType: "text/plain", Data: []byte("first\n")},
	{Output: "parts", Path: "part_01", ContentType: "text/plain", Data: []byte("second\n")},
}

// complete lets the site run a job, and returns the lease.
func (w *world) complete(job string) siteapi.Lease {
	w.T.Helper()
	a := w.TakeLeaseOf(job)
	a.Report("running")
	logs := []siteapi.Log{a.StoreLog("stdout", "out\n"), a.StoreLog("stderr", "")}
	a.Commit(siteapi.Facts{BatchID: "4711", Logs: logs}, outputs...)
	return a.Lease
}
