package worldtest

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"consort/agent/policy"
	"consort/shared/failover"
	"consort/shared/siteapi"
	"consort/shared/uws"
)

const shellDefinition = `format = 1
name = "line"
version = "1"
title = "A line of shell"
parameter = [{ name = "do", type = "string" }]
run = { command = ["/bin/sh", "-c", "{param.do}"] }
output = [{ name = "all", main = true, file = "*.txt", multiplicity = "*" }]
`

// limitingProxy is between the site and the coordinator, and refuses large bodies as nginx does.
type limitingProxy struct {
	next http.Handler

	mu      sync.Mutex
	limit   int64
	refused map[string]bool // last parts of the paths
}

func (p *limitingProxy) set(limit int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit, p.refused = limit, map[string]bool{}
}

func (p *limitingProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	name := path.Base(r.URL.Path)
	isTooLarge := r.ContentLength > p.limit
	p.refused[name] = p.refused[name] || isTooLarge
	p.mu.Unlock()

	if isTooLarge {
		_, _ = io.Copy(io.Discard, r.Body)
		http.Error(w, "<html>413 Request Entity Too Large</html>", http.StatusRequestEntityTooLarge)
		return
	}
	p.next.ServeHTTP(w, r)
}

func (p *limitingProxy) checkRefused(t *testing.T, names ...string) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range names {
		if !p.refused[name] {
			t.Errorf("the proxy has refused %v, want also %s", p.refused, name)
		}
	}
}

// newWorldBehindProxy returns a world with the definition "line", whose site knows only the address of a proxy.
func newWorldBehindProxy(t *testing.T) (*world, *limitingProxy) {
	w := newInProcess(t)
	w.stop(t)
	target, err := url.Parse(w.url)
	if err != nil {
		t.Fatal(err)
	}
	reverse := httputil.NewSingleHostReverseProxy(target)
	reverse.Transport, reverse.ErrorLog = w.http.Transport, log.New(io.Discard, "", 0)
	reverse.ModifyResponse = func(r *http.Response) error {
		r.Header.Del(failover.NodesHeader)
		return nil
	}
	p := &limitingProxy{next: reverse}
	p.set(1 << 20)
	front := httptest.NewServer(p)
	t.Cleanup(func() {
		w.stop(t)
		front.Close()
	})

	config := filepath.Join(w.dir, "agent", "agent.toml")
	text, err := os.ReadFile(config)
	if err == nil {
		err = os.Mkdir(filepath.Join(w.definitions, "line"), 0o700)
	}
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, config, strings.ReplaceAll(string(text), w.url, front.URL))
	writeFile(t, filepath.Join(w.definitions, "line", "definition.toml"), shellDefinition)
	allowed := &policy.Policy{
		Format: policy.Format, Allow: []policy.Rule{{Definition: "line", Versions: []string{policy.AnyVersion}}},
	}
	writePolicy(t, filepath.Join(w.dir, "agent", "policy.toml"), allowed)
	w.start(t)
	return w, p
}

// TestProxyLimitsBodies: logs and lists of outputs arrive whole, although a proxy refuses them as too large.
func TestProxyLimitsBodies(t *testing.T) {
	w, proxy := newWorldBehindProxy(t)
	u := w.userIn(t)
	var numbers strings.Builder
	for i := range 450_000 {
		fmt.Fprintln(&numbers, i+1)
	}

	for exit, phase := range []uws.Phase{uws.Completed, uws.Error} {
		job := u.run("line", "do", fmt.Sprint("seq 450000; exit ", exit))
		u.wait(job, phase)
		if got := u.mustGet(jobPath(job, "/stdout")); got != numbers.String() {
			t.Errorf("%s: the log has %d bytes, want the %d that the code printed", phase, len(got), numbers.Len())
		}
	}
	proxy.checkRefused(t, "stdout")

	proxy.set(40 << 10)
	job := u.run("line", "do", "for i in $(seq 150); do echo >$(printf %0200d $i).txt; done")
	u.wait(job, uws.Completed)
	if got := u.job(job).Results; len(got) != 1 || got[0].Files != 150 {
		t.Errorf("the results are %+v, want 150 files", got)
	}
	proxy.checkRefused(t, "seal", "manifest", siteapi.LogPiece)
}
