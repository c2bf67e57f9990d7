package worldtest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"consort/agent/policy"
	"consort/shared/filelist"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const wideColumns = 20

// wideDefinition is a code that no site runs.
func wideDefinition() string {
	text := `format = 2
name = "wide"
version = "1"
title = "Many parameters"
files = ["schema.yaml"]
run = { command = ["/bin/true"] }
input = [{ name = "model", file = "model.yaml", schema = "schema.yaml", required = false }]
output = [{ name = "out", main = true, file = "out.txt" }]
parameter = [{ name = "n", type = "double", default = 1 }, { name = "text", type = "string", default = "a" }`
	for i := range wideColumns {
		text += fmt.Sprintf(`, { name = "p%d", type = "double", default = 0 }, { name = "s%[1]d", type = "string", default = "" }`, i)
	}
	return text + "]\n"
}

const nestedSchema = `$ref: "#/$defs/m"
$defs:
  m:
    oneOf:
      - type: string
      - {type: object, required: [op, parts], properties: {op: {const: sum}, parts: {type: array, items: {$ref: "#/$defs/m"}}}}
      - {type: object, required: [op, parts], properties: {op: {const: product}, parts: {type: array, items: {$ref: "#/$defs/m"}}}}
`

// copyDefinition returns its input as a table and as a notebook.
const copyDefinition = `format = 2
name = "copy"
version = "1"
title = "Copy"
parameter = [{ name = "n", type = "long", default = 1 }]
input = [{ name = "in", file = "in" }]
run = { command = ["/bin/sh", "-c", "cp in table.csv.gz; cp in report.ipynb"] }
output = [{ name = "table", main = true, file = "table.csv.gz" }, { name = "report", file = "report.ipynb" }]
`

func cappedPolicy() *policy.Policy {
	allowed := allowAll()
	allowed.Allow = append(allowed.Allow, policy.Rule{Definition: "copy", Versions: []string{policy.AnyVersion}})
	return allowed
}

// newCappedWorld returns a world whose coordinator dies if it needs more than 1 GiB.
func newCappedWorld(t *testing.T, config ...string) *standalone {
	s := newStandalone(t, "", "", config...)
	s.agent.kill()
	s.coordinator.stop()
	for path, text := range map[string]string{
		"wide/definition.toml": wideDefinition(), "wide/schema.yaml": nestedSchema, "copy/definition.toml": copyDefinition,
	} {
		path = filepath.Join(s.definitions, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, path, text)
	}
	writePolicy(t, filepath.Join(s.agentDir(), "policy.toml"), cappedPolicy())
	s.enter = []string{"prlimit", fmt.Sprint("--data=", 1<<30)}
	s.start(t)
	return s
}

func bobIn(t *testing.T, s *standalone) *user {
	return (&world{url: s.url, token: bobToken, http: s.world.http}).userIn(t)
}

// send returns the status of an answer and its beginning. It reads all of it.
func (u *user) send(method, path, contentType string, body io.Reader) (status int, text string) {
	r, err := http.NewRequestWithContext(u.Context(), method, u.url+path, body)
	if err != nil {
		return 0, err.Error()
	}
	r.Header.Set("Authorization", "Bearer "+u.token)
	r.Header.Set("Content-Type", contentType)
	answer, err := u.http.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer answer.Body.Close()
	start, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	if _, err := io.Copy(io.Discard, answer.Body); err != nil {
		return 0, err.Error()
	}
	return answer.StatusCode, string(start)
}

// expect checks the status of an answer, and a part of its text.
func (u *user) expect(what string, status int, text string) func(int, string) {
	return func(gotStatus int, got string) {
		u.Helper()
		if gotStatus != status || !strings.Contains(got, text) {
			u.Errorf("%s: %d %.500s; want %d with %q", what, gotStatus, got, status, text)
		}
	}
}

func (u *user) postJSON(path string, parts ...string) (status int, text string) {
	var readers []io.Reader
	for _, part := range parts {
		readers = append(readers, strings.NewReader(part))
	}
	return u.send("POST", "/api/v1"+path, "application/json", io.MultiReader(readers...))
}

// postFile sends a form with one file, and with fields by names and values.
func (u *user) postFile(path, name string, file []byte, fields ...string) (status int, text string) {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for i := 0; i < len(fields); i += 2 {
		form.WriteField(fields[i], fields[i+1])
	}
	part, _ := form.CreateFormFile(name, "file")
	part.Write(file)
	form.Close()
	return u.send("POST", path, form.FormDataContentType(), &body)
}

// gzipped returns a gzip file with a head, and then a text so many times.
func gzipped(head, text string, times int) []byte {
	member := func(text string) []byte {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		w.Write([]byte(text))
		w.Close()
		return packed.Bytes()
	}
	return append(member(head), bytes.Repeat(member(text), times)...)
}

// repeated returns a text so many times, with commas between them.
func repeated(text string, times int) string { return strings.Repeat(text+",", times-1) + text }

// TestMemoryCap sends small requests that can expand without end, and with -soak many large ones at once.
//
// The test is not parallel, because it keeps all cores busy by itself.
func TestMemoryCap(t *testing.T) {
	metrics := testenv.ReserveAddress(t)
	s := newCappedWorld(t, fmt.Sprintf("metrics = %q", metrics))
	t.Run("requests", func(t *testing.T) { sendExpandingRequests(s.userIn(t), s) })
	t.Run("client leaves", func(t *testing.T) { leaveDuringSubmit(s.userIn(t), s) })
	t.Run("unfinished", func(t *testing.T) { leaveHeadersUnfinished(s.userIn(t), s) })
	if testenv.SoakTier() {
		t.Run("answers", func(t *testing.T) { readLargeAnswers(s.userIn(t)) })
		t.Run("results", func(t *testing.T) { readExpandingResults(s.userIn(t)) })
		t.Run("at once", func(t *testing.T) { submitLargeSweeps(s.userIn(t), s) })
		t.Run("packages", func(t *testing.T) { sendLargePackageLists(s.userIn(t)) })
		t.Run("study", func(t *testing.T) { readLargeStudy(bobIn(t, s), s) }) // alice has reached her limit of jobs
		t.Run("routes", func(t *testing.T) { checkCoveredRoutes(s.userIn(t), metrics) })
	}
	if s.coordinator.hasEnded() {
		t.Fatalf("the coordinator has ended: %v", s.coordinator.err)
	}
	t.Logf("peak of the coordinator, with the pages of its files: %d MiB", peakMemory(t, s.coordinator.cmd.Process.Pid)>>20)
}

func sendExpandingRequests(u *user, s *standalone) {
	const sweep = `{"name":"s","definition":"wide",`
	var axes []string
	for i := range wideColumns {
		axes = append(axes, fmt.Sprintf(`{"name":"p%d","text":"1..100000"}`, i))
	}
	u.expect("one name 100 times", 400, "is given twice")(
		u.postJSON("/sweeps", sweep, `"each":[`, repeated(`{"name":"n","text":"1..100000"}`, 100), `]}`))
	u.expect("many long axes", 413, "the limit is 100000")(
		u.postJSON("/sweeps", sweep, `"each":[`, strings.Join(axes, ","), `]}`))
	u.expect("3 million rows", 400, "it must have 1 to 100000")(
		u.postJSON("/sweeps", sweep, `"rows":{"rows":[`, repeated(`{}`, 3_000_000), `]}}`))
	u.expect("20 million rows", 413, "256 MiB")(
		u.postJSON("/sweeps", sweep, `"rows":{"rows":[`, repeated(`{}`, 20_000_000), `]}}`))
	u.expect("10 million fixed values", 413, "256 MiB")(
		u.postJSON("/sweeps", sweep, `"values":{"n":[`, repeated(`1`, 10_000_000), `]}}`))
	u.expect("3,000 digits", 400, "at most 1000 characters")(
		u.postJSON("/sweeps", sweep, `"each":[{"name":"n","text":"lin:0.`, strings.Repeat("3", 3000), `:1:100000"}]}`))

	u.expect("a table of 1.6 GB", 422, "more than 64 MiB")(u.postFile("/codes/wide", "form.upload",
		gzipped("text\n", strings.Repeat("a", 4_000_000)+"\n", 400), "form.rows", "table", "form.name", "s"))
	nested := strings.Repeat("{op: sum, parts: [", 25) + "1" + strings.Repeat("]}", 25)
	u.expect("alternatives in a schema", 400, "model")(u.postFile("/rest/wide", "model", []byte(nested)))

	operator := &user{u.T, &world{url: s.url, token: operatorToken, http: s.world.http}, nil}
	u.expect("an import", 413, "256 MiB")(operator.postJSON("/imports/jobs", `{"jobs":[`, repeated(`{}`, 5_000_000), `]}`))
}

// leaveDuringSubmit sends a submit that needs many seconds, and closes its connection.
func leaveDuringSubmit(u *user, s *standalone) {
	body := `{"name":"left","definition":"wide","each":[{"name":"n","text":"lin:0:1:100000"}`
	for i := range wideColumns - 1 {
		body += fmt.Sprintf(`,{"name":"p%d","text":"1"}`, i)
	}
	body += "]}"
	startSubmit(u, s, u.token, len(body), body).Close()
	eventually(u, "the request has ended", func() error {
		if !strings.Contains(s.coordinator.log.String(), `"request":"unfinished"`) {
			return errors.New("it is not in the log")
		}
		return nil
	})
	u.expect("the sweep of a client that has left", 404, "no sweep")(u.send("GET", "/api/v1/sweeps/left", "", nil))
}

// startSubmit sends a request with the beginning of a body of some size.
func startSubmit(u *user, s *standalone, token string, size int, body string) net.Conn {
	conn, err := net.Dial("tcp", s.http)
	if err == nil {
		_, err = fmt.Fprintf(conn, "POST /api/v1/sweeps HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\n"+
			"X-Request-Id: unfinished\r\nContent-Length: %d\r\n\r\n%s", s.http, token, size, body)
	}
	if err != nil {
		u.Fatal(err)
	}
	return conn
}

// readLargeAnswers asks for many pages at once whose escapes make them twenty times as large as their values.
func readLargeAnswers(u *user) {
	var values []string
	for i := range 15 {
		values = append(values, fmt.Sprintf(`"s%d":"%s"`, i, strings.Repeat("+", 65_000)))
	}
	status, text := u.postJSON("/jobs", `{"definition":"wide","values":{`, strings.Join(values, ","), `}}`)
	id := regexp.MustCompile(`"id":"(\w+)"`).FindStringSubmatch(text)
	if id == nil {
		u.Fatalf("a job with large values: %d %.500s; want its id", status, text)
	}
	var all sync.WaitGroup
	for range 24 {
		all.Go(func() { u.expect("the form", 200, "&#43;")(u.send("GET", "/codes/wide?from="+id[1], "", nil)) })
	}
	all.Wait()
}

// leaveHeadersUnfinished sends folders that end within the header of their first file.
func leaveHeadersUnfinished(u *user, s *standalone) {
	var folder bytes.Buffer
	header := &tar.Header{Name: "a", PAXRecords: map[string]string{"comment": strings.Repeat("a", 1_000_000)}}
	if err := tar.NewWriter(&folder).WriteHeader(header); err != nil {
		u.Fatal(err)
	}
	request := fmt.Appendf(nil, "POST /rest/copy HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\n"+
		"Content-Type: multipart/form-data; boundary=b\r\nContent-Length: 2000000\r\n\r\n--b\r\n"+
		"Content-Disposition: form-data; name=in; filename=in\r\nContent-Type: %s\r\n\r\n%s",
		s.http, u.token, filelist.TarType, folder.Bytes()[:990_000])
	for range 900 {
		conn, err := net.Dial("tcp", s.http)
		if err != nil {
			u.Fatal(err)
		}
		defer conn.Close()
		go conn.Write(request) // the server need not read it
	}
	bob := bobIn(u.T, s)
	submit := submission("copy")
	submit.Uploads = append(submit.Uploads, upload("in", "in", make([]byte, 1<<20)))
	bob.wait(bob.submit(submit), uws.Completed)
}

func readExpandingResults(u *user) {
	stack := func(name string, table []byte, format string) (int, string) {
		file := userapi.SweepFile{SHA256: sha256Of(table), Size: int64(len(table))}
		err := u.client.UploadSweepFile(u.Context(), name, file, bytes.NewReader(table), 0)
		if err == nil {
			_, err = u.client.SubmitSweep(u.Context(), userapi.SubmitSweep{
				Name: name, Definition: "copy", Files: map[string]userapi.SweepFile{"in": file},
				Values: userapi.Fields{"in": {"@in"}}, Each: []userapi.Each{{Name: "n", Text: "1"}},
			})
		}
		if err == nil {
			_, err = u.client.WaitSweep(u.Context(), name, func(*userapi.Sweep, error) {})
		}
		if err != nil {
			u.Fatal(err)
		}
		return u.send("GET", "/api/v1/sweeps/"+name+"/table?stack=table&format="+format, "", nil)
	}
	u.expect("a stack of 250 million rows", 413, "limit")(
		stack("long", gzipped("a\n", strings.Repeat("1\n", 1_000_000), 250), "csv"))
	u.expect("800 GB of padding", 413, "A row may have 16 MiB")(
		stack("padded", gzipped("a\n"+strings.Repeat("x", 4_000_000)+"\n", strings.Repeat("y\n", 200_000), 1), "fits"))

	cell := `{"cell_type":"markdown","source":"` + strings.Repeat("*a_ ", 15_000) + `"}`
	submit := submission("copy")
	submit.Uploads = append(submit.Uploads, upload("in", "in", []byte(`{"nbformat":4,"cells":[`+repeated(cell, 20)+`]}`)))
	job := u.submit(submit)
	u.wait(job, uws.Completed)
	u.expect("a notebook with open emphasis", 200, "*a_")(u.send("GET", "/jobs/"+job.ID+"/view?result=report", "", nil))
}

// largeRows returns the rows of the largest sweep that is allowed, as JSON.
func largeRows() (rows string, count int) {
	var columns, lines []string
	for i := range wideColumns {
		columns = append(columns, fmt.Sprintf(`"p%d"`, i))
	}
	count, cell := 100_000, `"1.%015d00000000000"` // longer than its standard spelling, as NumPy writes it
	cells := make([]string, len(columns))
	for row := range count {
		for i := range cells {
			cells[i] = fmt.Sprintf(cell, row*wideColumns+i)
		}
		lines = append(lines, `{"cells":[`+strings.Join(cells, ",")+`]}`)
	}
	return `"rows":{"columns":[` + strings.Join(columns, ",") + `],"rows":[` + strings.Join(lines, ",") + `]}}`, count
}

func submitLargeSweeps(u *user, s *standalone) {
	// The rows then wait without jobs, which this test does not need.
	if err := s.operator(u).ChangeUser(u.Context(), "alice", userapi.SaveUser{MaxJobs: new(int64(10))}); err != nil {
		u.Fatal(err)
	}
	// A client that sends half of a large body, and then nothing, must not keep others waiting.
	defer startSubmit(u, s, operatorToken, 64<<20, strings.Repeat(" ", 32<<20)).Close()

	const submits = 20
	rows, count := largeRows()
	var all sync.WaitGroup
	answered := make(chan struct{}, submits)
	for i := range submits {
		all.Go(func() {
			head := fmt.Sprintf(`{"name":"large-%d","definition":"wide",`, i)
			status, text := u.postJSON("/sweeps", head, rows)
			for status == http.StatusServiceUnavailable && strings.Contains(text, "busy with large requests") {
				status, text = u.postJSON("/sweeps", head, rows) // on a slow machine, it has waited for too long
			}
			u.expect(head, 201, fmt.Sprintf(`"new":%d`, count))(status, text)
			answered <- struct{}{}
		})
	}
	defer all.Wait()

	<-answered
	bob := bobIn(u.T, s)
	bob.wait(bob.run("probe"), uws.Completed)
	bob.expect("a large submit of another user", 200, fmt.Sprintf(`"new":%d`, count))(
		bob.postJSON("/sweeps", `{"name":"mine","definition":"wide","dryRun":true,`, rows))
	if len(answered) == submits-1 {
		u.Error("the job and the submit of another user have waited for all large submits, want them meanwhile")
	}

	all.Wait()
	for _, format := range []string{"csv", "ecsv", "vot", "fits"} {
		u.expect("the table as "+format, 200, "phase")(u.send("GET", "/api/v1/sweeps/large-0/table?format="+format, "", nil))
	}
	u.expect("the same submit again", 200, fmt.Sprintf(`"kept":%d`, count))(
		u.postJSON("/sweeps", `{"name":"large-1","definition":"wide",`, rows))
}

func sha256Of(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }
