package worldtest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"consort/shared/testenv"
)

// browserLimit ends a file of plays that hangs. Each step has a limit of its own. On a busy machine, the longest file
// computes for more than five minutes.
const browserLimit = 20 * time.Minute

// needBrowser returns the program that runs plays, and their folder.
func needBrowser(t *testing.T) (node, folder string) {
	t.Helper()
	node = testenv.Need(t, "node", "chromium-headless-shell")[0]
	folder, err := filepath.Abs("../../../scripts/browser")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(folder, "node_modules")); err != nil {
		testenv.Skip(t, "needs Playwright: run npm ci in scripts/browser")
	}
	return node, folder
}

// TestBrowser does in Chromium what users do on the web pages. The plays are in scripts/browser.
func TestBrowser(t *testing.T) {
	t.Parallel()
	node, folder := needBrowser(t)
	plays, err := filepath.Glob(filepath.Join(folder, "*.test.mjs"))
	if err != nil || len(plays) == 0 {
		t.Fatalf("no plays in %s: %v", folder, err)
	}

	listed, unlisted := httptest.NewUnstartedServer(nil), httptest.NewUnstartedServer(nil)
	origins := fmt.Sprintf("origins = ['http://%s']", listed.Listener.Addr())
	const hooks = "webhook_networks = ['127.0.0.0/8']"
	open, guarded := newDev(t, "", "testdata/browser"), newStandalone(t, "", "", origins, hooks, openIDConfig(t, node, folder))
	servePortal(t, listed, guarded.url)
	servePortal(t, unlisted, guarded.url)
	tokens, err := json.Marshal(map[string]string{"alice": aliceToken, "bob": bobToken, "operator": operatorToken})
	if err != nil {
		t.Fatal(err)
	}
	restarts := newRestarts(t)
	restart := func() {
		guarded.coordinator.stop()
		guarded.startCoordinator(t, "") // it runs until the end of the whole test
	}
	env := append(os.Environ(), "CONSORT_OPEN="+open.url, "CONSORT_GUARDED="+guarded.url,
		"CONSORT_PORTAL="+listed.URL, "CONSORT_UNLISTED="+unlisted.URL, "CONSORT_PROGRAM="+programs(t).Consort,
		"CONSORT_TOKENS="+string(tokens), "CONSORT_RESTART="+restarts.url, "NO_COLOR=1", "NO_PROXY=*", "no_proxy=*")
	for _, path := range plays {
		name := strings.TrimSuffix(filepath.Base(path), ".test.mjs")
		t.Run(name, func(t *testing.T) {
			testenv.SoakExcept(t, name, "run", "users", "owner", "links", "forms")
			ctx, cancel := context.WithTimeout(t.Context(), browserLimit)
			defer cancel()
			cmd := exec.CommandContext(ctx, node, "--test-reporter=spec", path)
			cmd.Env, cmd.WaitDelay = env, time.Minute
			restarts.runPlay(t, cmd, restart)
		})
	}
}

// servePortal starts a server with examples/portal, whose page uses the coordinator at a URL.
func servePortal(t *testing.T, server *httptest.Server, coordinator string) {
	t.Helper()
	const folder = "../../../examples/portal"
	index, err := os.ReadFile(folder + "/index.html")
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir(folder)))
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(bytes.ReplaceAll(index, []byte("http://127.0.0.1:8080"), []byte(coordinator)))
	})
	server.Config.Handler = mux
	server.Start()
	t.Cleanup(server.Close)
}

// restarts lets a play restart a server: it sends a POST request to url, which is answered after the restart.
type restarts struct {
	url      string
	requests chan chan struct{}
}

func newRestarts(t *testing.T) *restarts {
	r := &restarts{requests: make(chan chan struct{})}
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		done := make(chan struct{})
		select {
		case r.requests <- done:
			<-done
		case <-req.Context().Done():
		}
	}))
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

// runPlay runs a play until its end. It calls restart in the goroutine of the test, because restart may end the test.
func (r *restarts) runPlay(t *testing.T, cmd *exec.Cmd, restart func()) {
	t.Helper()
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case done := <-r.requests:
			func() {
				defer close(done)
				restart()
			}()
		case err := <-ended:
			if err != nil {
				t.Errorf("%v\n%s", err, out.String())
			}
			return
		}
	}
}

// openIDConfig starts a real OpenID Connect provider, and returns the lines of coordinator.toml for it.
func openIDConfig(t *testing.T, node, folder string) string {
	t.Helper()
	cmd := exec.Command(node, filepath.Join(folder, "provider.mjs"))
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	issuer, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("start the OpenID Connect provider: %v", err)
	}

	secret := filepath.Join(t.TempDir(), "client-secret")
	writeFile(t, secret, "client-secret\n")
	return fmt.Sprintf(`[openid]
issuer = %q
client_id = "consort"
client_secret_file = %q
title = "Log in with the observatory"
create_users = true
`, strings.TrimSpace(issuer), secret)
}
