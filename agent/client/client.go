// Package client calls the coordinators' site API for an agent. It signs each request. It uses one coordinator as
// long as that works, and then another one. See package failover.
//
// If no coordinator answers, most calls are repeated until their context ends, even for days. See repeat.
package client

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"consort/agent/transfer"
	"consort/shared/failover"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

const (
	smallTimeout      = 30 * time.Second // of a request that is answered at once
	sealTimeout       = 10 * time.Minute // of requests that may read uploaded files; a seal has more, see Seal
	slowestDisk       = 16 << 20         // bytes a second that a seal must reach
	idleTimeout       = time.Minute      // of a download that sends no data
	slowestLink       = 16 << 10         // bytes a second that an upload must reach
	administratorWait = time.Minute      // between tries when an administrator must act first
	awayTries         = 3                // before an upload is given up; another coordinator may reach its node
	maxError          = 64 << 10         // bytes of an error's body
	maxAnswer         = 64 << 20         // bytes of any other JSON body
)

// Config of a Client.
type Config struct {
	Servers   []string           // base URLs of the coordinators, in order of preference; at least one
	NodesFile string             // keeps the URLs of the other coordinators; empty: they are not kept
	Site      string             // name of the site
	ClusterID string             // the coordinators' cluster
	Key       ed25519.PrivateKey // the site's identity
	Version   string             // of the agent, for the User-Agent header
	TLS       *tls.Config        // nil: the system's roots
	Limit     *transfer.Limit    // of the bandwidth for contents; may be nil
	Logger    *slog.Logger       // nil: nothing is logged
}

// Client calls the coordinators. Its methods can be called concurrently. Those that have an attempt as argument
// return only after an answer: success, or an error for which IsFinal is true. Otherwise they return when the context
// ends.
type Client struct {
	cfg         Config
	http        *http.Client
	servers     *failover.Servers
	clockOffset atomic.Int64 // nanoseconds to add to the site's clock for the coordinators' time

	ranges     *semaphore.Weighted // in memory or on their way
	largeFiles atomic.Int64        // that share them
	window     transfer.Window
	lists      atomic.Int64 // calls of Contents

	created    time.Time    // with its monotonic reading
	lastAnswer atomic.Int64 // nanoseconds from created to the last answer of a coordinator
}

// New checks the configuration and returns a Client. It does not connect yet.
func New(cfg Config) (*Client, error) {
	if len(cfg.Servers) == 0 {
		return nil, errors.New("no coordinator is configured; set servers to the coordinators' URLs")
	}
	servers := make([]string, len(cfg.Servers))
	for i, s := range cfg.Servers {
		base, err := baseURL(s)
		if err != nil {
			return nil, err
		}
		servers[i] = base
	}

	if len(cfg.Key) != ed25519.PrivateKeySize {
		return nil, errors.New("the site's key is not an Ed25519 private key")
	}

	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	h := newHTTP(cfg.TLS)
	return &Client{
		cfg: cfg, http: h, servers: failover.New(h, servers, cfg.NodesFile), created: time.Now(),
		ranges: semaphore.NewWeighted(maxRanges),
	}, nil
}

// Close closes idle connections. Running calls end with their contexts.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Now returns the coordinators' time, as estimated from their answers.
func (c *Client) Now() time.Time { return time.Now().Add(time.Duration(c.clockOffset.Load())) }

// Silence returns for how long no coordinator has answered, at most since New. It uses the monotonic clock, which no
// administrator can set and which stops while the machine is suspended.
func (c *Client) Silence() time.Duration {
	return time.Since(c.created) - time.Duration(c.lastAnswer.Load())
}

func baseURL(s string) (string, error) {
	u, err := url.Parse(s)
	if err != nil {
		return "", fmt.Errorf("read the server's address: %w", err)
	}
	if (u.Scheme != "https" && u.Scheme != "http") || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("%q is not the URL of a coordinator; write one like https://consort.example.org", s)
	}
	return strings.TrimRight(u.String(), "/"), nil
}

// newHTTP returns a client without HTTP/2, which would put all ranges of a file into the window of one connection.
func newHTTP(conf *tls.Config) *http.Client {
	proxyFor := transfer.Proxies()
	return &http.Client{
		Transport: &http.Transport{
			Proxy:                 func(r *http.Request) (*url.URL, error) { return proxyFor(r.URL) },
			DialContext:           (&net.Dialer{Timeout: 15 * time.Second, KeepAlive: 30 * time.Second}).DialContext,
			TLSClientConfig:       conf,
			TLSHandshakeTimeout:   15 * time.Second,
			MaxIdleConnsPerHost:   min(256, transfer.OpenFiles()/2), // for attempts that end at the same time
			IdleConnTimeout:       2 * time.Minute,
			ExpectContinueTimeout: 2 * time.Second,
		},
		// The bearer token must not be sent to another server.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// request is one call. It can be sent several times.
type request struct {
	method, path string // path: escaped, relative to the server's base URL
	query        url.Values
	body         func() (io.ReadCloser, int64, error) // nil: none
	contentType  string
	header       http.Header
	timeout      time.Duration // 0: only that of the caller's context
	isBrief      bool          // the answer comes at once, so it is awaited for briefGrace after the caller's context ends
}

// jsonRequest returns a request that posts a message. If the message cannot be encoded, sending the request fails.
func jsonRequest(path string, message any, timeout time.Duration) *request {
	data, err := json.Marshal(message)
	body := bytesBody(data)
	if err != nil {
		body = func() (io.ReadCloser, int64, error) {
			return nil, 0, fmt.Errorf("encode the message for %s: %w", path, err)
		}
	}
	return &request{method: http.MethodPost, path: path, contentType: "application/json", timeout: timeout, body: body}
}

// repeat calls try, which sends one request, until it succeeds, a coordinator refuses it for good, the request itself
// cannot be made, or ctx ends.
func (c *Client) repeat(ctx context.Context, what string, try func(ctx context.Context) error) error {
	pause := retry.Backoff{Max: 30 * time.Second} // like the pause between polls, so that results do not wait longer
	observe := retry.Observe(ctx)
	defer observe(nil)
	var blocked blockade
	for tries := 1; ; tries++ {
		err := try(ctx)
		blocked.check(err, c.Silence())
		var local *localError
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("%s: %w", what, ctx.Err())
		case IsFinal(err), errors.As(err, &local), IsAway(err) && tries >= awayTries:
			return err // without the path: users read it, and equal causes must give equal messages
		}

		c.cfg.Logger.Warn("a call to the coordinators failed; trying again", "call", what, "error", err)
		observe(err)
		if err := pause.Wait(ctx, RetryAfter(err)); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
}

// localError marks an error at this site, such as a file that cannot be read.
type localError struct{ err error }

func (e *localError) Error() string { return e.err.Error() }
func (e *localError) Unwrap() error { return e.err }

// RetryAfter returns the shortest pause before the next call after err, or 0 if the coordinators did not request one.
func RetryAfter(err error) time.Duration {
	var e *Error
	if !errors.As(err, &e) {
		return 0
	}
	if e.needsAdministrator() {
		return max(administratorWait, e.RetryAfter)
	}
	return e.RetryAfter
}

// call sends a request once and decodes the response into answer. If the server cannot be reached or has a problem,
// the next call uses another server.
func (c *Client) call(ctx context.Context, r *request, answer any) error {
	if r.isBrief && ctx.Err() == nil {
		var cancel context.CancelFunc
		ctx, cancel = withGrace(ctx)
		defer cancel()
	}
	if r.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.timeout)
		defer cancel()
	}

	resp, err := c.send(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err != nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	if len(body) > maxAnswer {
		return fmt.Errorf("the answer of %s is longer than %d bytes", r.path, maxAnswer)
	}
	if err := json.Unmarshal(body, answer); err != nil {
		return fmt.Errorf("decode the answer of %s: %w", r.path, err)
	}
	return nil
}

// briefGrace keeps connections open. The end of a job often overtakes its report, and the answer to a poll its commit.
// Cancelling these requests would close their connections.
const briefGrace = 500 * time.Millisecond

// withGrace returns a context that ends briefGrace after ctx.
func withGrace(ctx context.Context) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(briefGrace, cancel) })
	return later, func() { stop(); cancel() }
}

// send returns a response with a status below 300, whose body the caller must close, or an error.
func (c *Client) send(ctx context.Context, r *request) (*http.Response, error) {
	server := c.servers.Current()
	req, err := c.build(ctx, server, r)
	if err != nil {
		return nil, &localError{err}
	}

	sent := time.Now()
	resp, err := c.servers.DoWatched(server, req)
	if err != nil {
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			ctx = context.WithoutCancel(ctx) // Leave has its own time limit
			c.http.CloseIdleConnections()    // after a cut of the line, each of them would cost another timeout
		}
		c.servers.Leave(ctx, server)
		return nil, err
	}

	c.adjustClock(sent, resp)
	if resp.StatusCode < 300 {
		c.servers.Learn(resp.Header)
		c.lastAnswer.Store(int64(time.Since(c.created)))
		return resp, nil
	}

	defer resp.Body.Close()
	e := readError(server, resp)
	if e.Code != "" { // otherwise the answer may come from a proxy
		c.lastAnswer.Store(int64(time.Since(c.created)))
	}

	if e.Status >= 500 || e.Code == "" {
		c.servers.Leave(ctx, server)
	}
	return nil, e
}

func (c *Client) build(ctx context.Context, server string, r *request) (*http.Request, error) {
	var body io.ReadCloser
	var size int64
	if r.body != nil {
		var err error
		if body, size, err = r.body(); err != nil {
			return nil, err
		}
	}

	req, err := http.NewRequestWithContext(ctx, r.method, server+r.path, body)
	if err != nil {
		return nil, fmt.Errorf("make the request: %w", err)
	}
	maps.Copy(req.Header, r.header)
	if r.body != nil {
		req.ContentLength = size
		req.Header.Set("Content-Type", r.contentType)
	}
	if size == 0 && body != nil {
		body.Close()
		req.Body = http.NoBody
	}

	req.URL.RawQuery = r.query.Encode()
	token, err := siteapi.SignToken(c.cfg.Key, c.cfg.Site, c.cfg.ClusterID, c.Now())
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set(failover.NodesHeader, "?")
	req.Header.Set("User-Agent", "consort-agent/"+c.cfg.Version)
	return req, nil
}

// adjustClock estimates the coordinators' time from the Date header of a response, which has whole seconds. It
// ignores slow responses, and differences of up to 3 seconds.
func (c *Client) adjustClock(sent time.Time, resp *http.Response) {
	date, err := http.ParseTime(resp.Header.Get("Date"))
	took := time.Since(sent)
	if err != nil || took > 5*time.Second {
		return
	}
	offset := date.Add(time.Second / 2).Sub(sent.Add(took / 2))
	if known := time.Duration(c.clockOffset.Load()); (offset - known).Abs() > 3*time.Second {
		c.clockOffset.Store(int64(offset))
		c.cfg.Logger.Warn("the site's clock differs from the coordinators' clock", "by", offset.Round(time.Second))
	}
}
