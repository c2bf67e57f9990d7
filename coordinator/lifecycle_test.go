package coordinator_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/coordinator/replica"
	"consort/examples"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

func onDir(dir string) func(*coordinator.Config) { return func(c *coordinator.Config) { c.Dir = dir } }

func config(dir string) coordinator.Config {
	return coordinator.Config{
		Dir: dir, HTTP: "127.0.0.1:0", SFTP: "127.0.0.1:0", Version: "test",
		Definitions: []definitions.Folder{{Name: "examples", FS: examples.FS}}, Logger: slog.New(slog.DiscardHandler),
	}
}

func halt(t *testing.T, s *coordinator.Server) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := s.Stop(ctx); err != nil {
		t.Error(err)
	}
}

// TestStopIsQuick: a stop does not wait until held requests of users and sites run out.
func TestStopIsQuick(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		poll := w.HoldPoll(w.Site, w.Site.PollRequest(1, 50))
		job := w.Create("trial")
		var waiter sync.WaitGroup
		waiter.Go(func() { w.Get(job + "?WAIT=50") })
		synctest.Wait()

		began := time.Now()
		halt(t, w.Server)
		<-poll
		waiter.Wait()
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the stop took %s, want at most 5 s", took)
		}
	})
}

// createUsedDir creates a data folder with a finished job, a draft and a site, and returns the path of the job's
// result.
func createUsedDir(t *testing.T) (dir, result string) {
	t.Helper()
	dir = t.TempDir()
	n := coordtest.New(t, onDir(dir))
	site := n.AddSite("paris")
	n.Create("probe", "text", "draft")
	job := n.Create("probe", "PHASE", "RUN")
	site.Complete(job, coordtest.MainOutput("kept"))
	halt(t, n.Server)
	return dir, strings.TrimPrefix(job, n.URL) + "/results/answer"
}

// TestRestart checks that a restart keeps all acknowledged changes and repeats nothing.
func TestRestart(t *testing.T) {
	dir, result := createUsedDir(t)
	var list, again userapi.JobList
	for i := range 2 {
		n := coordtest.New(t, onDir(dir))
		if got := n.Get(result).Text(); got != "kept" {
			t.Errorf("%q", got)
		}
		n.JSON("", "/jobs", map[int]*userapi.JobList{0: &list, 1: &again}[i])
		halt(t, n.Server)
		halt(t, n.Server) // harmless
	}
	if len(list.Jobs) != 2 || len(again.Jobs) != 2 || list.Jobs[0].ID != again.Jobs[0].ID ||
		!list.Jobs[0].Created.Equal(again.Jobs[0].Created) {
		t.Errorf("%+v\n%+v", list, again)
	}
}

// TestBadStart checks the errors for problems outside of the data folder.
func TestBadStart(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	busy := taken.Addr().String()
	for name, c := range map[string]struct {
		change func(*coordinator.Config)
		words  []string
	}{
		"http in use":    {func(c *coordinator.Config) { c.HTTP = busy }, []string{"http", "in use", "another consort"}},
		"sftp in use":    {func(c *coordinator.Config) { c.SFTP = busy }, []string{"sftp", "in use"}},
		"peer in use":    {func(c *coordinator.Config) { c.Cluster.Peer = busy }, []string{"peer", "in use"}},
		"metrics in use": {func(c *coordinator.Config) { c.Metrics = busy }, []string{"metrics", "in use"}},
		"no address":     {func(c *coordinator.Config) { c.HTTP = "8080" }, []string{"http", "host:port"}},
		"half a TLS":     {func(c *coordinator.Config) { c.TLSCert = "x" }, []string{"tls_cert", "tls_key"}},
		"no such TLS": {
			func(c *coordinator.Config) { c.TLSCert, c.TLSKey = "/none", "/none" },
			[]string{"tls_cert", "no such file"},
		},
		"public URL":   {func(c *coordinator.Config) { c.PublicURL = "ftp://x" }, []string{"public_url"}},
		"authority":    {func(c *coordinator.Config) { c.Authority = "urn:x" }, []string{"authority"}},
		"no directory": {func(c *coordinator.Config) { c.Dir = "" }, []string{"Dir"}},
		"a file": {
			func(c *coordinator.Config) { c.Dir += "/f"; _ = os.WriteFile(c.Dir, nil, 0o600) }, []string{"director"},
		},
		"foreign": {func(c *coordinator.Config) { _ = os.WriteFile(c.Dir+"/thesis.tex", nil, 0o600) },
			[]string{"not empty", "choose an empty directory"}},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := config(t.TempDir())
			c.change(&cfg)
			s, err := coordinator.Start(t.Context(), cfg)
			if err == nil {
				halt(t, s)
				t.Fatal("it started")
			}
			for _, word := range c.words {
				if !strings.Contains(err.Error(), word) {
					t.Errorf("%q lacks %q", err, word)
				}
			}
		})
	}
}

// TestTwoOnOneDirectory checks that a second coordinator on the same directory fails, and that the first one
// continues.
func TestTwoOnOneDirectory(t *testing.T) {
	dir := t.TempDir()
	n := coordtest.New(t, onDir(dir))
	s, err := coordinator.Start(t.Context(), config(dir))
	if !errors.Is(err, replica.ErrLocked) || !strings.Contains(err.Error(), "stop that process") {
		t.Errorf("%v %v", s, err)
	}
	n.Create("probe")
}

// TestAuthorityIsFixed checks that provenance identifiers do not change with the configuration.
func TestAuthorityIsFixed(t *testing.T) {
	dir := t.TempDir()
	authority := func(a string) func(*coordinator.Config) { return func(c *coordinator.Config) { c.Authority = a } }
	version := func(n *coordtest.Node) string {
		var v userapi.Version
		n.JSON("", "/version", &v)
		return v.Authority
	}
	n := coordtest.New(t, onDir(dir), authority("https://first.example/"))
	if got := version(n); got != "https://first.example" {
		t.Error(got)
	}
	halt(t, n.Server)
	n = coordtest.New(t, onDir(dir)) // left out later: what it was
	if got := version(n); got != "https://first.example" {
		t.Error(got)
	}
	halt(t, n.Server)
	cfg := config(dir)
	cfg.Authority = "https://second.example"
	s, err := coordinator.Start(t.Context(), cfg)
	if err == nil {
		halt(t, s)
		t.Fatal("it started with another authority")
	}
	for _, word := range []string{"authority", "https://first.example", "https://second.example"} {
		if !strings.Contains(err.Error(), word) {
			t.Errorf("%q lacks %q", err, word)
		}
	}
}

// TestDefinitionsWithErrors checks that definitions with errors, and changed ones, are reported, and that all others
// are published.
func TestDefinitionsWithErrors(t *testing.T) {
	dir := t.TempDir()
	probe, err := fs.ReadFile(examples.FS, "probe/definition.toml")
	if err != nil {
		t.Fatal(err)
	}
	script, _ := fs.ReadFile(examples.FS, "probe/probe.sh")
	folder := func(files fstest.MapFS) func(*coordinator.Config) {
		return func(c *coordinator.Config) {
			c.Dir, c.Definitions = dir, []definitions.Folder{{Name: "own", FS: files}}
		}
	}
	good := fstest.MapFS{
		"probe/definition.toml": {Data: probe}, "probe/probe.sh": {Data: script},
		"broken/definition.toml": {Data: []byte("format = 1\nname = \"broken\"\ncolour = \"red\"\n")},
		"notes.txt":              {Data: []byte("not a definition")},
	}
	n := coordtest.New(t, folder(good))
	problems := strings.Join(n.DefinitionErrors(), "\n")
	for _, word := range []string{"broken", "definition.toml:3", "colour"} {
		if !strings.Contains(problems, word) {
			t.Errorf("%q lacks %q", problems, word)
		}
	}
	for token, want := range map[string]bool{coordtest.Operator: true, coordtest.Alice: false, "": false} {
		a := n.Do(coordtest.Request{Path: "/api/v1/definitions", Token: token})
		if got := strings.Contains(a.Text(), "broken"); a.Status != http.StatusOK || got != want {
			t.Errorf("%q sees definitions with errors: %t, want %t", token, got, want)
		}
	}
	job := strings.TrimPrefix(n.Create("probe"), n.URL)
	halt(t, n.Server)
	changed := fstest.MapFS{
		"probe/definition.toml": {Data: bytes.Replace(probe, []byte("Probe"), []byte("Other"), 1)},
		"probe/probe.sh":        {Data: script},
	}
	n = coordtest.New(t, folder(changed))
	if p := n.DefinitionErrors(); len(p) != 1 || !strings.Contains(p[0], "probe") || !strings.Contains(p[0], "1.2.0") {
		t.Errorf("%q", p)
	}
	if a := n.Get(job); a.Status != http.StatusOK { // of the version that it was made with
		t.Errorf("%d %s", a.Status, a.Text())
	}
}

// TestStopWhileBusy checks that a node stops quickly despite waiting requests, an open poll and an SFTP connection.
func TestStopWhileBusy(t *testing.T) {
	n := coordtest.New(t)
	site := n.AddSite("paris")
	job := n.Create("probe", "PHASE", "RUN")
	a := site.TakeLease()
	conn, err := site.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var waiting, begun sync.WaitGroup
	client := &http.Client{Transport: &http.Transport{MaxConnsPerHost: 200}}
	defer client.CloseIdleConnections()
	ask := func(path string) {
		begun.Add(1)
		waiting.Go(func() {
			q, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, n.URL+path, nil)
			begun.Done()
			resp, err := client.Do(q)
			if err != nil {
				return // the server is gone
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		})
	}
	for range 100 {
		ask(strings.TrimPrefix(job, n.URL) + "?WAIT=50")
	}
	ask("/api/v1/jobs/" + a.Job + "/logs/stdout?wait=50")
	begun.Wait()
	halt(t, n.Server)
	waiting.Wait()
}

// TestTLS checks HTTPS with the configured certificate.
func TestTLS(t *testing.T) {
	cert, key, pool := certificate(t)
	cfg := config(t.TempDir())
	cfg.TLSCert, cfg.TLSKey = cert, key
	s, err := coordinator.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer halt(t, s)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}}
	defer client.CloseIdleConnections()
	resp, err := client.Get("https://" + s.Addresses().HTTP + "/availability")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK || resp.TLS.Version < tls.VersionTLS12 {
		t.Errorf("%d, TLS %x", resp.StatusCode, resp.TLS.Version)
	}
}

// certificate creates the files of a self-signed certificate for 127.0.0.1, and a pool that trusts it.
func certificate(t *testing.T) (certFile, keyFile string, pool *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	dir := t.TempDir()
	certFile, keyFile = filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	err = errors.Join(os.WriteFile(certFile, certPEM, 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	pool = x509.NewCertPool()
	pool.AppendCertsFromPEM(certPEM)
	return certFile, keyFile, pool
}
