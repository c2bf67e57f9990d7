package agent

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"consort/agent/agenttest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// archive is a server of files outside, and a site that may fetch from a part of it.
func archive(t *testing.T, w *world, policy string, handle http.HandlerFunc) string {
	t.Helper()
	s := httptest.NewServer(handle)
	t.Cleanup(s.Close)
	text := agenttest.AllowCode + strings.ReplaceAll(policy, "URL", s.URL)
	if err := os.WriteFile(w.cfg.Policy, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return s.URL
}

// fetching is a lease of a code that copies its input, which comes from a URL.
func fetching(w *world, url string) siteapi.Lease {
	code := agenttest.Code("cat data.txt >answer.txt")
	code["definition.toml"] = strings.Replace(code["definition.toml"], `from = ["upload"]`,
		`max_size = "20 B"`+"\n"+`from = ["url"]`, 1)
	lease := w.c.Lease(code)
	lease.Inputs = []siteapi.Input{{Name: "data", FileName: "data", URL: url}}
	return lease
}

// TestInputByURL: the code reads the present file at the URL, and the facts have its hash.
func TestInputByURL(t *testing.T) {
	w := newWorld(t)
	var version atomic.Int64
	url := archive(t, w, "[fetch]\nurls = [\"URL/pub/\"]\n", func(rw http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(rw, "version %d", version.Add(1))
	})
	w.start()
	w.waitPoll("the URLs", func(p siteapi.PollRequest) bool { return slices.Equal(p.URLs, []string{url + "/pub/"}) })
	seen := map[string]bool{}
	for _, want := range []string{"version 1", "version 2"} {
		ref := w.c.Queue(fetching(w, url+"/pub/x"))
		j := w.c.WaitPhase(ref, "COMPLETED")
		if got := string(w.c.Output(ref, "answer.txt")); got != want {
			t.Errorf("the code read %q", got)
		}
		in := j.Facts.Transfers[0]
		output := j.Parts[0][0].SHA256 // a copy
		if in.Out || in.Name != "data" || in.SHA256 != output || in.Bytes != int64(len(want)) || in.Protocol != "http" ||
			in.Files != 1 || in.End.Before(in.Start) {
			t.Errorf("the transfer is %+v, the content %s", in, output)
		}
		if p := j.Fragment; len(p.Inputs) != 0 || p.Facts.Transfers[0] != in {
			t.Errorf("signed is %+v", p)
		}
		seen[in.SHA256] = true
		w.c.WaitForgotten(ref)
	}
	if len(seen) != 2 {
		t.Errorf("contents %v", seen)
	}
}

// TestInputByURLFails: if an input cannot be fetched, the attempt fails, and the class shows whether the user, the
// site or the transfer is the cause.
func TestInputByURLFails(t *testing.T) {
	w := newWorld(t)
	url := archive(t, w, "[fetch]\nurls = [\"URL/pub/\"]\nmax_size = \"10 B\"\n",
		func(rw http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/pub/site":
				fmt.Fprint(rw, "eleven bytes")
			case "/pub/user":
				fmt.Fprint(rw, strings.Repeat("x", 100))
			case "/pub/none":
				rw.WriteHeader(http.StatusNotFound)
			case "/pub/private.fits":
				http.Redirect(rw, r, "/pub/login?next=key", http.StatusFound)
			case "/pub/login":
				fmt.Fprint(rw, "<html>")
			case "/pub/down":
				rw.Header().Set("Retry-After", "7200")
				rw.WriteHeader(http.StatusServiceUnavailable)
			case "/pub/away":
				http.Redirect(rw, r, "/private/x", http.StatusFound)
			default:
				t.Errorf("asked for %s", r.URL)
			}
		})
	w.start()
	for path, c := range map[string]struct{ class, words string }{
		"/pub/site":  {"site-config", "limit is 10"},
		"/pub/none":  {"user", "/pub/none?sig=: there is no public file at this URL: the server returned 404"},
		"/pub/down":  {"transfer", "503 Service Unavailable, and asks the site to wait for 2h"},
		"/pub/away":  {"site-config", "/private/x"},
		"/private/x": {"site-config", "does not match any allowed URL"},

		"/pub/private.fits": {"user", "redirects to " + url + "/pub/login, which is a web page"},
	} {
		ref := w.c.Queue(fetching(w, url+path+"?sig=key"))
		j := w.c.WaitPhase(ref, "ERROR")
		if j.Class != c.class || !strings.Contains(j.Message, c.words) || strings.Contains(j.Message, "key") {
			t.Errorf("%s: %s: %s", path, j.Class, j.Message)
		}
		w.c.WaitForgotten(ref)
	}
	text := agenttest.AllowCode + "[fetch]\nurls = [\"" + url + "/pub/\"]\n"
	if err := os.WriteFile(w.cfg.Policy, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	ref := w.c.Queue(fetching(w, url+"/pub/user"))
	if j := w.c.WaitPhase(ref, "ERROR"); j.Class != "user" || !strings.Contains(j.Message, "limit is 20") {
		t.Errorf("larger than declared: %s: %s", j.Class, j.Message)
	}
	w.c.WaitForgotten(ref)
}

// TestSlowInputsTakeNoSlot: other jobs run while a slow input is fetched. Afterwards, its job waits for a slot.
func TestSlowInputsTakeNoSlot(t *testing.T) {
	w := newWorld(t)
	w.cfg.Batch.Slots = 1
	rest := make(chan struct{})
	url := archive(t, w, "[fetch]\nurls = [\"URL/\"]\n", func(rw http.ResponseWriter, r *http.Request) {
		fmt.Fprint(rw, "1")
		rw.(http.Flusher).Flush()
		select {
		case <-rest:
			fmt.Fprint(rw, "2")
		case <-r.Context().Done():
		}
	})
	dir := t.TempDir()
	w.start()
	slow := fetching(w, url+"/x")
	slow.Definition = w.c.Lease(map[string]string{
		"run.sh":          "cat data.txt " + dir + "/done >answer.txt\n",
		"definition.toml": strings.Replace(agenttest.Code("")["definition.toml"], `from = ["upload"]`, `from = ["url"]`, 1),
	}).Definition
	first := w.c.Queue(slow)
	w.waitPoll("the slot", func(p siteapi.PollRequest) bool { return len(p.Attempts) == 1 && p.Free.Slots == 1 })

	second := w.c.Queue(w.c.Lease(agenttest.Code(agenttest.Hello +
		"until [ -e " + dir + "/go ]; do sleep 0.01; done; sleep 1; echo done >" + dir + "/done")))
	w.c.Wait(second, "running", func(j agenttest.Job) bool { return j.Phase == "EXECUTING" })
	close(rest)
	testenv.WaitFor(t, "the input", func() bool {
		data, _ := os.ReadFile(filepath.Join(w.cfg.State, "attempts", slow.Job+"-1", "work", "data.txt"))
		return string(data) == "12"
	})
	if err := os.WriteFile(filepath.Join(dir, "go"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	w.c.WaitPhase(second, "COMPLETED")
	w.c.WaitPhase(first, "COMPLETED")
	if got := string(w.c.Output(first, "answer.txt")); got != "12done\n" {
		t.Errorf("it ran before there was a slot: %q", got)
	}
}

// TestBusyArchive: a job waits for a server without a slot, as long as the server asks, and says so.
func TestBusyArchive(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.Batch.Slots = 1
	var isReady atomic.Bool
	url := archive(t, w, "[fetch]\nurls = [\"URL/\"]\n", func(rw http.ResponseWriter, r *http.Request) {
		if !isReady.Load() {
			rw.Header().Set("Retry-After", "1")
			rw.WriteHeader(http.StatusTooManyRequests)
			return
		}
		fmt.Fprint(rw, "at last")
	})
	w.start()
	ref := w.c.Queue(fetching(w, url+"/x"))
	w.c.Wait(ref, "the reason", func(j agenttest.Job) bool { return strings.Contains(j.Facts.Reason, "429 Too Many") })
	w.waitPoll("the slot", func(p siteapi.PollRequest) bool { return len(p.Attempts) == 1 && p.Free.Slots == 1 })
	isReady.Store(true)
	w.c.WaitPhase(ref, "COMPLETED")
	if got := string(w.c.Output(ref, "answer.txt")); got != "at last" {
		t.Errorf("the code read %q, want the answer after the wait", got)
	}
}
