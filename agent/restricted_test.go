package agent

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"consort/agent/agenttest"
	"consort/shared/atomicfile"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

const proprietary = "proprietary bytes"

// newArchive returns an open directory with the directory hess in it.
func newArchive(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"open.txt": {Data: []byte("open bytes")}, "hess/dl3/run.txt": {Data: []byte(proprietary)},
	})
	if err := errors.Join(err, os.Symlink("hess/dl3/run.txt", dir+"/file-link"), os.Symlink("hess", dir+"/dir-link")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func dataTable(url, path string, codes ...string) string {
	text := fmt.Sprintf("[[data]]\nurl = %q\npath = %q\n", url, path)
	if codes != nil {
		text += fmt.Sprintf("definitions = ['%s']\n", strings.Join(codes, "', '"))
	}
	return text
}

const allowCutout = "[[allow]]\ndefinition = 'cutout'\nversion = ['*']\n"

// reading returns a lease of a code with a name. Its input data.txt has the URL, if there is one.
func (w *world) reading(name, script, url string, changes ...string) siteapi.Lease {
	files := agenttest.Code(fmt.Sprintf(": >answer.txt\n%s\ntrue # %q", script, changes))
	changes = append(changes, "format = 1", "format = 2", `name = "code"`, fmt.Sprintf("name = %q", name))
	files["definition.toml"] = strings.NewReplacer(changes...).Replace(files["definition.toml"])
	lease := w.c.Lease(files)
	if url != "" {
		lease.Inputs = []siteapi.Input{{Name: "data", FileName: "data", URL: url}}
	}
	return lease
}

func (w *world) wantError(lease siteapi.Lease, words string) {
	w.t.Helper()
	if j := w.c.WaitPhase(w.c.Queue(lease), "ERROR"); !strings.Contains(j.Message, words) {
		w.t.Errorf("the job with %+v failed with %q, want %q", lease.Inputs, j.Message, words)
	}
}

// TestRestrictedData starts an agent with the sandbox, and tries each way from another code to the data of cutout.
func TestRestrictedData(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "bwrap")
	w, dir, cache := newWorld(t), newArchive(t), t.TempDir()
	web := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/moved" {
			t.Errorf("the agent has asked the archive's server for %s", r.URL)
		}
		http.Redirect(rw, r, "/hess/dl3/run.txt", http.StatusFound)
	}))
	defer web.Close()
	w.startWith(allowCutout + fmt.Sprintf("[cache]\npath = %q\n[fetch]\nurls = ['%s/']\n", cache, web.URL) +
		dataTable("https://inner.example/", dir+"/hess/dl3", "cutout") +
		dataTable(web.URL+"/hess/", dir+"/dir-link", "cutout") +
		dataTable("https://parent.example/", dir) + dataTable("https://child.example/", dir+"/dir-link/dl3"))

	const keep = `cat data.txt | tee "$XDG_CACHE_HOME/copy"`
	if got := w.printed(w.reading("cutout", keep, web.URL+"/hess/dl3/run.txt")); got != proprietary {
		t.Fatalf("cutout has read %q, want %q", got, proprietary)
	}
	if got := w.printed(w.reading("cutout", `cat "$XDG_CACHE_HOME/copy"`, "")); got != proprietary {
		t.Errorf("the next job of cutout has found %q in its cache, want %q", got, proprietary)
	}
	w.wantError(w.reading("cutout", "", web.URL+"/hess/none"), "has no local copy")

	search := fmt.Sprintf(`grep -Rsh bytes data.txt/ %q %q "$XDG_CACHE_HOME"`, dir, cache)
	if got := w.printed(w.reading("code", search, "https://parent.example/")); got != "open bytes\nopen bytes\n" {
		t.Errorf("another code has found %q, want only the open file, by the input and by its path", got)
	}
	for url, words := range map[string]string{
		web.URL + "/hess/dl3/run.txt":             "only to the codes in data.definitions, and not to the code code",
		web.URL + "/hess/dl3/run.txt?download":    "data.definitions",
		web.URL + "/moved":                        "does not allow this URL",
		"https://parent.example/hess/dl3/run.txt": "data.definitions",
		"https://child.example/run.txt":           "data.definitions",
		"https://parent.example/file-link":        "has no local copy",
		"https://parent.example/dir-link/":        "has no local copy",
	} {
		w.wantError(w.reading("code", "cat data.txt", url), words)
	}
}

func TestDirectoryAsInput(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "bwrap")
	w, dir := newWorld(t), newArchive(t)
	if err := os.Symlink(w.dir, dir+"/outside"); err != nil {
		t.Fatal(err)
	}
	const url, read = "https://a.example/hess/", "cat data.txt/dl3/run.txt; ! touch data.txt/new || echo changed"
	w.startWith(dataTable("https://a.example/", dir))

	for _, address := range []string{url, strings.TrimSuffix(url, "/"), "https://a.example/dir-link"} {
		j := w.c.WaitPhase(w.c.Queue(w.reading("code", read, address)), "COMPLETED")
		got, in := string(j.Logs["stdout"]), j.Facts.Transfers[0]
		if got != proprietary || in.Protocol != siteapi.ProtocolDirectory || in.SHA256 != "" {
			t.Errorf("%s: the code printed %q after the transfer %+v; want the file, and no hash", address, got, in)
		}
	}

	const from = `from = ["upload"]`
	w.wantError(w.reading("code", read, "https://a.example/open.txt/"), "has no local copy")
	w.wantError(w.reading("code", read, "https://a.example/outside/"), "has no local copy")
	w.wantError(w.reading("code", read, url, from, "writable = true"), "is a directory, but the code changes this input")
	w.wantError(w.reading("code", read, url, from, `max_size = "16 B"`), "more than the limit of 16 bytes")
	w.wantError(w.reading("code", read, url, "format = 1", "format = 1"), "its definition has format 1")
	if got := w.printed(w.reading("code", read, url, from, `max_size = "17 B"`)); got != proprietary {
		t.Errorf("a directory at the limit: the code printed %q, want %q", got, proprietary)
	}
}

// TestDataIsRestrictedLater: jobs whose sandbox shows the directory leave the site.
func TestDataIsRestrictedLater(t *testing.T) {
	t.Parallel()
	testenv.Need(t, "bwrap")
	w, dir := newWorld(t), newArchive(t)
	asked, answer := make(chan struct{}), make(chan struct{})
	web := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		close(asked)
		select {
		case <-answer:
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(web.Close)
	open := fmt.Sprintf("[fetch]\nurls = ['%s/']\n", web.URL) + dataTable("https://a.example/", dir)
	w.startWith(open)
	running := w.c.Queue(w.reading("code", "sleep 600", ""))
	w.c.Wait(running, "its start", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" })
	preparing := w.c.Queue(w.reading("code", "cat "+filepath.Join(dir, "hess/dl3/run.txt"), web.URL+"/slow"))
	<-asked

	text := agenttest.AllowCode + open + dataTable("https://a.example/hess/", dir+"/hess", "cutout")
	if err := atomicfile.Write(w.cfg.Policy, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	j := w.c.Wait(running, "its end", func(j agenttest.Job) bool { return j.EndReported })
	if j.Class != "preempted" || !strings.Contains(j.Message, "has changed which codes get its data") {
		t.Errorf("the running job ended as %s %q, want that the site has preempted it", j.Class, j.Message)
	}
	close(answer)
	w.waitReturned(preparing)
}
