package authortest

import (
	"archive/tar"
	"bufio"
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/filelist"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// definitionFile returns the SHA-256 of the first file of a definition.
func (w *world) definitionFile(ref string) string {
	var d userapi.Definition
	w.JSON(coordtest.Operator, "/definitions/"+ref, &d)
	return d.Files[0].SHA256
}

func TestQuotaCountsEachFileOnce(t *testing.T) {
	w := newWorld(t)
	w.operator.ok("user set alice --max-size 5MB")
	data := "data=@" + write(t, filepath.Join(t.TempDir(), "a"), strings.Repeat("a", 3e6))
	first := w.alice.ok("job submit trial -f", data)
	w.alice.ok("job submit -p number=2 --like", first)
	w.alice.ok("job submit trial -f", data)
	w.alice.want(0, `"usedBytes": 3000000`, "user show -o json")
	other := "data=@" + write(t, filepath.Join(t.TempDir(), "b"), strings.Repeat("b", 3e6))
	w.alice.want(1, "would need 6 MB", "job submit trial -f", other)

	large := strings.Repeat("#", 1_500_000)
	w.alice.ok(publish, folder(t, source("mine", "1", ""), large), "--draft")
	w.alice.ok(publish, folder(t, source("mine", "2", ""), large))
	w.alice.want(0, "SIZE includes 1.5", "user show")
	w.alice.want(1, "delete old jobs or drafts", publish, folder(t, source("mine", "3", ""), large+"never-sent"))
	if w.OnDisk("never-sent") {
		t.Error("a file over the limit was stored")
	}
}

// unread is a file of which no byte may be read.
type unread struct{ t *testing.T }

func (u unread) ReadAt([]byte, int64) (int, error) {
	u.t.Error("the file was read, want that it is refused first")
	return 0, io.ErrUnexpectedEOF
}

const limitedInputs = `input = [{ name = "small", max_size = "2 MB" }, { name = "any", required = false }]`

func TestClientAsksBeforeItSends(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", limitedInputs), ""))
	w.operator.ok("user set bob --max-size 1GB")
	c, err := userapi.New(userapi.Config{Server: w.URL, Token: coordtest.Bob})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	var header bytes.Buffer // of a folder, without the content of its file
	if err := tar.NewWriter(&header).WriteHeader(&tar.Header{Name: "f", Size: 3e6}); err != nil {
		t.Fatal(err)
	}
	for want, upload := range map[string]userapi.Upload{
		"the limit is 1 TiB": {Input: "any", Content: unread{t}, Size: 1<<40 + 1},
		"has 2000001 bytes":  {Input: "small", Content: unread{t}, Size: 2e6 + 1},
		"the limit is 1 GB":  {Input: "any", Content: unread{t}, Size: 1e9 + 1},
		"has 3000000 bytes":  {Input: "small", Content: userapi.Folder{ReaderAt: bytes.NewReader(header.Bytes())}, Size: 4e6},
	} {
		_, err := c.Submit(t.Context(), userapi.Submission{Definition: "mine", Uploads: []userapi.Upload{upload}})
		w.WantWords(fmt.Sprint(err), want)
	}
}

func TestExpectContinue(t *testing.T) {
	w := newWorld(t)
	w.alice.ok(publish, folder(t, source("mine", "1", limitedInputs), ""))
	w.operator.ok("user set alice --max-size 100MB")
	parameters := "/rest/mine/" + w.bob.ok("job submit mine --draft") + "/parameters"
	for _, c := range []struct {
		route, token   string
		length, status int
	}{
		{"POST /rest/mine", coordtest.Bob, 2e9, 100},
		{"POST /rest/mine", coordtest.Bob, 2e12, 413},
		{"POST /rest/mine", coordtest.Alice, 200e6, 403},
		{"POST /rest/mine", "wrong", 10, 401},
		{"POST " + parameters, coordtest.Bob, 2e12, 413},
		{"PUT " + parameters + "/small", coordtest.Bob, 2e6, 100},
		{"PUT " + parameters + "/small", coordtest.Bob, 2e6 + 1, 413},
		{"POST /api/v1/definitions", coordtest.Alice, 50e6, 100},
		{"POST /api/v1/definitions", coordtest.Alice, 200e6, 403},
		{"POST /api/v1/definitions", coordtest.Operator, 300e6, 413},
	} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(w.URL, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nExpect: 100-continue\r\n"+
			"Content-Type: multipart/form-data; boundary=b\r\nContent-Length: %d\r\n\r\n", c.route, c.token, c.length)
		answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || answer.StatusCode != c.status {
			t.Errorf("%s with %d bytes: %v, %v; want status %d", c.route, c.length, answer, err, c.status)
		}
		conn.Close()
	}

	// probe also takes a folder, so only the start of the body shows that it has a single file.
	conn, err := net.Dial("tcp", strings.TrimPrefix(w.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintf(conn, "POST /rest/probe HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2000000000000\r\n"+
		"Content-Type: multipart/form-data; boundary=b\r\n\r\n"+
		"--b\r\nContent-Disposition: form-data; name=input; filename=f\r\n\r\n%s", make([]byte, 32<<10))
	if answer, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || answer.StatusCode != 413 {
		t.Errorf("the start of a file of 2 TB: %v, %v; want status 413", answer, err)
	}

	form := coordtest.Form("/rest/trial", "text", "after the trial")
	form.Header = http.Header{"Expect": {"100-continue"}}
	w.Want(http.StatusSeeOther, w.Do(form))
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// stream sends a request whose body write makes, and returns the status and the size of the answer.
func (w *world) stream(token, path string, write func(*multipart.Writer)) (status int, size int64) {
	w.T.Helper()
	r, _ := http.NewRequest(http.MethodGet, w.URL+path, nil)
	if write != nil {
		body, pipe := io.Pipe()
		form := multipart.NewWriter(pipe)
		go func() { write(form); pipe.CloseWithError(form.Close()) }()
		r.Method, r.Body = http.MethodPost, body
		r.Header.Set("Content-Type", form.FormDataContentType())
	}
	r.Header.Set("Authorization", "Bearer "+token)
	answer, err := w.Client.Do(r)
	if err != nil {
		w.T.Fatalf("%s: %v", path, err)
	}
	defer answer.Body.Close()
	size, _ = io.Copy(io.Discard, answer.Body)
	return answer.StatusCode, size
}

// TestFilesAreStreamed counts all allocations of server and client, which are more than their peak.
func TestFilesAreStreamed(t *testing.T) {
	const size = 30 << 20
	w := newWorld(t)
	upload := func(prefix, version string) func(*multipart.Writer) {
		return func(form *multipart.Writer) {
			text := strings.Replace(source("mine", version, ""), `["bin/run.sh"]`, `["bin/run.sh", "data"]`, 1)
			for name, content := range map[string]io.Reader{
				"definition.toml": strings.NewReader(text), "bin/run.sh": strings.NewReader("#!/bin/sh\n"),
				"data": io.LimitReader(zeros{}, size),
			} {
				part, _ := form.CreateFormFile(prefix+name, name)
				_, _ = io.Copy(part, content)
			}
			if prefix != "" {
				_ = form.WriteField("do", "publish")
			}
		}
	}
	for _, c := range []struct {
		token, path string
		write       func(*multipart.Writer)
		status      int
		atLeast     int64
	}{
		{coordtest.Alice, "/api/v1/definitions", upload("", "1"), 200, 0},
		{coordtest.Alice, "/publish", upload("file:", "2"), 303, 0},
		{coordtest.Alice, "/publish/mine@2", nil, 200, 0},
		{coordtest.Alice, "/publish/mine@2/diff?old=1", nil, 200, 0},
		{coordtest.Alice, "/publish/mine@2/opus", nil, 200, 0},
		{coordtest.Alice, "/publish/mine@2/zip", nil, 200, size},
		{w.Site.Token(), siteapi.DefinitionPath + "/mine@2/files/" + filelist.Hash(make([]byte, size)), nil, 200, size},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		status, received := w.stream(c.token, c.path, c.write)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; status != c.status || received < c.atLeast || used >= size {
			t.Errorf("%s: status %d, %d bytes, %d bytes allocated; want %d, at least %d, less than the file's %d",
				c.path, status, received, used, c.status, c.atLeast, size)
		}
	}

	large := w.upload(coordtest.Alice, "/api/v1/definitions", "definition.toml", strings.Repeat("#", 1<<20+1))
	w.WantWords(w.Want(413, large).Text(), "definition.toml", "the limit is 1 MiB")
}
