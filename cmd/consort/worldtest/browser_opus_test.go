package worldtest

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"consort/coordinator/auth"
	"consort/shared/testenv"
)

// TestPortalOfOpus runs an imported code from a page of another origin, through a proxy that has the old address.
func TestPortalOfOpus(t *testing.T) {
	testenv.Soak(t)
	t.Parallel()
	node, folder := needBrowser(t)
	dir, consort := t.TempDir(), programs(t).Consort
	convert := exec.CommandContext(t.Context(), consort, "definition", "import",
		"../../../coordinator/api/opus/testdata/Split_Table_vot.xml", filepath.Join(dir, "codes", "split-table"))
	if out, err := convert.CombinedOutput(); err != nil {
		t.Fatalf("import the description: %v\n%s", err, out)
	}

	emptyPage := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<!DOCTYPE html><title>Portal</title>")
	})
	listed, unlisted := httptest.NewServer(emptyPage), httptest.NewServer(emptyPage)
	proxy := httptest.NewUnstartedServer(nil)
	defer listed.Close()
	defer unlisted.Close()
	defer proxy.Close()
	base, config := fmt.Sprintf("http://%s/opus_server", proxy.Listener.Addr()), filepath.Join(dir, "coordinator.toml")
	writeFile(t, config, fmt.Sprintf(`data = "data"
definitions = ["codes"]
opus_url = %q
origins = [%q]
[[token]]
name = "alice"
sha256 = %q
`, base, listed.URL, auth.HashToken(aliceToken)))
	server := launch(t, "", consort, "dev", "--open", "--config", config, "--http", "127.0.0.1:0", "--sftp", "127.0.0.1:0")
	target, err := url.Parse(server.waitReady()["http"] + "/opus")
	if err != nil {
		t.Fatal(err)
	}
	transport := new(http.Transport)
	defer transport.CloseIdleConnections()
	reverse := httputil.NewSingleHostReverseProxy(target) // it keeps the header Host
	reverse.Transport = transport
	proxy.Config.Handler = http.StripPrefix("/opus_server", reverse)
	proxy.Start()

	ctx, cancel := context.WithTimeout(t.Context(), browserLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, node, "--test-reporter=spec", filepath.Join(folder, "opus.mjs"))
	cmd.Env = append(os.Environ(), "CONSORT_OPUS="+base, "CONSORT_PORTAL="+listed.URL, "CONSORT_UNLISTED="+unlisted.URL,
		"CONSORT_BASIC=Basic "+base64.StdEncoding.EncodeToString([]byte("alice:"+aliceToken)),
		"NO_COLOR=1", "NO_PROXY=*", "no_proxy=*")
	cmd.WaitDelay = time.Minute
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
