// Package coordtest starts real coordinators for tests, with two clients: Node sends HTTP requests as a user, and Site
// sends those of an agent, one by one. World is both, with some checks.
package coordtest

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"path"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/auth"
	"consort/coordinator/definitions"
	"consort/examples"
	"consort/shared/userapi"
)

// Tokens of the users of a Node. Requests without a token are anonymous.
const (
	Alice    = "alice-token"
	Bob      = "bob-token"
	Operator = "operator-token"
)

// Node is a coordinator in the process of the test. Its definitions are the examples.
type Node struct {
	*coordinator.Server
	Config coordinator.Config
	URL    string // without a trailing slash
	Client *http.Client
	t      testing.TB
}

// NewConfig returns the configuration of a coordinator with an empty data folder. Anonymous callers can create jobs,
// and count as one person; see WithGuests.
func NewConfig(t testing.TB, change ...func(*coordinator.Config)) coordinator.Config {
	dir := t.TempDir()
	cfg := coordinator.Config{
		Dir:  dir,
		HTTP: "127.0.0.1:0", SFTP: "127.0.0.1:0",
		Definitions: []definitions.Folder{{Name: "examples", FS: examples.FS}},
		Auth: auth.Config{Anonymous: true, OneAnonymous: true, Tokens: []auth.Token{
			{Name: "alice", SHA256: auth.HashToken(Alice)},
			{Name: "bob", SHA256: auth.HashToken(Bob)},
			{Name: "operator", SHA256: auth.HashToken(Operator), Operator: true},
		}},
		UnlimitedAnonymous: true,
		Version:            "test",
		ReportTime:         time.Nanosecond, // jobs can be archived at once
		Logger:             slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
	for _, c := range change {
		c(&cfg)
	}

	// Small files of the log are quicker to allocate. Another folder may have files of the usual size already.
	if cfg.Dir == dir {
		cfg.SegmentBytes = 2 << 20
	}
	return cfg
}

// WithGuests makes anonymous callers strangers to each other, as they are on a real server.
func WithGuests(c *coordinator.Config) { c.Auth.OneAnonymous = false }

// New starts a coordinator with NewConfig, and stops it at the end of the test.
func New(t testing.TB, change ...func(*coordinator.Config)) *Node {
	t.Helper()
	cfg := NewConfig(t, change...)
	server, err := coordinator.Start(t.Context(), cfg)
	if err != nil {
		t.Fatalf("start a coordinator: %v", err)
	}

	transport := &http.Transport{MaxIdleConnsPerHost: 64, DialContext: memory.Dial}
	n := &Node{
		Server: server, Config: cfg, URL: "http://" + server.Addresses().HTTP, t: t,
		Client: &http.Client{
			Transport: transport, Timeout: 2 * time.Minute,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}

	t.Cleanup(func() {
		transport.CloseIdleConnections()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := server.Stop(ctx); err != nil {
			t.Errorf("stop the coordinator: %v", err)
		}
	})
	return n
}

// Answer is an HTTP answer. Redirects are not followed.
type Answer struct {
	Status int
	Header http.Header
	Body   []byte
}

// Text returns the body.
func (a *Answer) Text() string { return string(a.Body) }

// Request is an HTTP request. Path can be a complete URL.
type Request struct {
	Method, Path string
	Token        string // of the user; empty: anonymous
	Type         string // Content-Type
	Body         io.Reader
	Header       http.Header
}

// Do sends a request and reads the answer.
func (n *Node) Do(r Request) *Answer {
	n.t.Helper()
	if !strings.Contains(r.Path, "://") {
		r.Path = n.URL + r.Path
	}
	q, err := http.NewRequestWithContext(n.t.Context(), r.Method, r.Path, r.Body)
	if err != nil {
		n.t.Fatal(err)
	}
	for k, v := range r.Header {
		q.Header[k] = v
	}
	if r.Token != "" {
		q.Header.Set("Authorization", "Bearer "+r.Token)
	}
	if r.Type != "" {
		q.Header.Set("Content-Type", r.Type)
	}

	resp, err := n.Client.Do(q)
	if err != nil {
		n.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		n.t.Fatalf("%s %s: %v", r.Method, r.Path, err)
	}
	return &Answer{resp.StatusCode, resp.Header, body}
}

// Get reads a path or URL as an anonymous user.
func (n *Node) Get(path string) *Answer {
	n.t.Helper()
	return n.Do(Request{Method: http.MethodGet, Path: path})
}

// Post sends a form as an anonymous user. pairs are names and values.
func (n *Node) Post(path string, pairs ...string) *Answer {
	n.t.Helper()
	return n.Do(Form(path, pairs...))
}

// Form returns a request that sends a form. pairs are names and values.
func Form(path string, pairs ...string) Request {
	values := url.Values{}
	for i := 0; i+1 < len(pairs); i += 2 {
		values.Add(pairs[i], pairs[i+1])
	}
	return Request{
		Method: http.MethodPost, Path: path, Type: "application/x-www-form-urlencoded",
		Body: strings.NewReader(values.Encode()),
	}
}

// Create creates a job as an anonymous user, and returns its URL.
func (n *Node) Create(definition string, pairs ...string) string {
	n.t.Helper()
	a := n.Post("/rest/"+definition, pairs...)
	if a.Status != http.StatusSeeOther {
		n.t.Fatalf("create %s: %d %s", definition, a.Status, a.Text())
	}
	return a.Header.Get("Location")
}

// JobID returns the id in the URL of a job.
func JobID(url string) string { return path.Base(url) }

// JSON reads a path below /api/v1 and decodes the answer. The status must be 200.
func (n *Node) JSON(token, path string, into any) {
	n.t.Helper()
	a := n.Do(Request{Method: http.MethodGet, Path: "/api/v1" + path, Token: token})
	if a.Status != http.StatusOK {
		n.t.Fatalf("GET %s: %d %s", path, a.Status, a.Text())
	}
	if err := json.Unmarshal(a.Body, into); err != nil {
		n.t.Fatalf("GET %s: %v", path, err)
	}
}

// View returns a job as the JSON API shows it to an operator.
func (n *Node) View(url string) *userapi.Job {
	n.t.Helper()
	j := new(userapi.Job)
	n.JSON(Operator, "/jobs/"+JobID(url), j)
	return j
}
