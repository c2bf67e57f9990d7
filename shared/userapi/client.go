package userapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/shared/failover"
)

// APIPrefix is the path prefix of the JSON API.
const APIPrefix = "/api/v1"

const (
	defaultRetryFor = 10 * time.Second
	refusedRetryFor = 2 * time.Second  // after "connection refused": the server is probably not running
	stallTimeout    = 75 * time.Second // without any data; longer than maxWait
	maxJSON         = 64 << 20         // bytes of a response that is read into memory
	maxRedirects    = 5
	askFirstFrom    = 8 << 20 // bytes of a body that is sent only when the server has accepted its header
)

// ErrConfig is returned for a Config that cannot work.
var ErrConfig = errors.New("bad client configuration")

// Config is the configuration of a Client.
type Config struct {
	// Server is the base URL, such as https://consort.example. It may have a path.
	Server string
	// Token is the bearer token. The client sends it only to this server and its nodes. Empty: anonymous.
	Token string
	// User and Password are sent instead of a token.
	User, Password string
	// IsOwn means that the server is a program of the caller's account on this machine, such as consort dev. If Linux
	// says otherwise, calls fail with ErrOtherAccount. With credentials, a service of the machine is accepted too.
	// It has no effect with an HTTPClient.
	IsOwn bool
	// HTTPClient sends the requests; its CheckRedirect is replaced. Nil: a client with the proxies of the environment.
	HTTPClient *http.Client
	// RootCAs are the trusted certificate authorities if HTTPClient is nil. Nil: those of the system.
	RootCAs *x509.CertPool
	// UserAgent is the name of the program. Empty: "consort".
	UserAgent string
	// RetryFor is how long a call is repeated while the server is busy or does not answer. Only calls that are safe to
	// repeat are repeated. Zero: 10 s; negative: never.
	RetryFor time.Duration
	// OnWait is called with a sentence for people when a call begins to wait: for a result that its site sends, or for
	// room at the server. Such a call waits until its context ends, unless RetryFor is negative. It may be nil.
	OnWait func(text string)
	// LearnNodes lets the client learn the other nodes of the server's cluster, and use them when the server fails.
	LearnNodes bool
	// NodesFile keeps their addresses for the next process. Empty: they are not kept.
	NodesFile string
	// AcceptsOlderServer turns off the check of NeededLevel. It is for the calls that operators need during an upgrade.
	AcceptsOlderServer bool
}

// Client sends requests to one server, or to the nodes of its cluster. It is safe for concurrent use.
type Client struct {
	servers    *failover.Servers
	learnNodes bool
	base       string // URL of the server without a final slash
	token      string
	user       *url.Userinfo // nil: the token is sent
	userAgent  string
	retryFor   time.Duration
	onWait     func(string)
	http       *http.Client
	proxy      proxyLimits

	acceptsOlderServer bool
	checked            sync.Map // the base URLs that have passed checkLevel
}

// New returns a client. It does not connect yet. Its errors wrap ErrConfig.
func New(cfg Config) (*Client, error) {
	server, err := url.Parse(cfg.Server)
	switch {
	case err != nil || server.Host == "" || server.Scheme != "http" && server.Scheme != "https":
		return nil, fmt.Errorf("%w: server %q is not a URL such as https://consort.example or http://127.0.0.1:8080",
			ErrConfig, cfg.Server)
	case server.User != nil:
		return nil, fmt.Errorf("%w: the URL of server %s contains a user name or password; use a token instead",
			ErrConfig, server.Host)
	case server.RawQuery != "" || server.Fragment != "":
		return nil, fmt.Errorf("%w: server %q has a query or a fragment", ErrConfig, cfg.Server)
	case strings.ContainsAny(cfg.Token, "\r\n\x00 "):
		return nil, fmt.Errorf("%w: the token contains spaces or line breaks", ErrConfig)
	}

	c := &Client{
		learnNodes: cfg.LearnNodes, base: strings.TrimRight(server.String(), "/"), token: cfg.Token,
		userAgent: cfg.UserAgent, retryFor: cfg.RetryFor, onWait: cfg.OnWait, acceptsOlderServer: cfg.AcceptsOlderServer,
	}
	if cfg.User != "" {
		c.user = url.UserPassword(cfg.User, cfg.Password)
	}
	if c.userAgent == "" {
		c.userAgent = "consort"
	}
	if c.retryFor == 0 {
		c.retryFor = defaultRetryFor
	}
	transport := newTransport(cfg.RootCAs)
	if cfg.IsOwn {
		transport.DialContext = dialOwn(transport.DialContext, server, cfg.Token+cfg.User != "")
	}
	httpClient := http.Client{Transport: transport}
	if cfg.HTTPClient != nil {
		httpClient = *cfg.HTTPClient
	}
	httpClient.CheckRedirect = c.checkRedirect
	c.http = &httpClient
	c.servers = failover.New(c.http, []string{c.base}, cfg.NodesFile)
	return c, nil
}

// Server returns the base URL without a final slash.
func (c *Client) Server() string { return c.base }

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// newTransport returns a transport without HTTP/2, which would send a retry over the connection that has just been
// silent. With HTTP/1.1, giving up a request closes its connection.
func newTransport(roots *x509.CertPool) *http.Transport {
	return &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           (&net.Dialer{Timeout: 10 * time.Second, KeepAlive: 15 * time.Second}).DialContext,
		TLSClientConfig:       &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout:   10 * time.Second,
		ExpectContinueTimeout: 2 * time.Second,
		MaxIdleConnsPerHost:   16,
		IdleConnTimeout:       90 * time.Second,
	}
}

// checkRedirect follows redirects of GET and HEAD requests only. After other requests, UWS redirects to the changed job,
// and callers only need its URL. The token is never sent to another server.
func (c *Client) checkRedirect(next *http.Request, via []*http.Request) error {
	if m := via[0].Method; m != http.MethodGet && m != http.MethodHead {
		return http.ErrUseLastResponse
	}
	if len(via) > maxRedirects {
		return fmt.Errorf("redirected more than %d times", maxRedirects)
	}
	if !c.isOwn(next.URL) {
		next.Header.Del("Authorization")
		return nil
	}

	// Nodes may write links with a common name, which can be the address that has failed.
	target, err := url.Parse(c.linkAt(c.servers.Current(), next.URL.String()))
	if err != nil {
		return err
	}
	next.URL, next.Host = target, ""
	next.Header["Authorization"] = via[len(via)-1].Header["Authorization"]
	return nil
}

// ownServers returns the base URLs that may get the token. The current one may be a node that is being removed.
func (c *Client) ownServers() []string { return append(c.servers.All(), c.servers.Current()) }

// isOwn reports whether a URL has the origin of the server or of one of its nodes.
func (c *Client) isOwn(u *url.URL) bool {
	return slices.ContainsFunc(c.ownServers(), func(base string) bool {
		server, err := url.Parse(base)
		return err == nil && u.Scheme == server.Scheme && strings.EqualFold(u.Host, server.Host)
	})
}

// linkAt turns a link to any node into one to the given server. It does not change other links.
func (c *Client) linkAt(server, link string) string {
	for _, base := range c.ownServers() {
		if rest, ok := strings.CutPrefix(link, base+"/"); ok {
			return server + "/" + rest
		}
	}
	return link
}

// request is one call. It can be sent several times.
type request struct {
	method     string
	path       string // escaped, relative to the server; or set url
	url        string // absolute; used if path is empty
	query      url.Values
	header     http.Header
	body       func() io.Reader // returns a new reader for each try
	length     int64            // of the body; 0: no body
	repeatable bool             // it is safe to send the request again when the result of the first try is unknown
	tries      int              // how often it was sent
	stallAfter time.Duration    // without any data; 0: stallTimeout
	consume    func(*http.Response) error
	inDoubt    *bool // is set by a failed try that may have taken effect; it may be nil
}

// do sends a request, with retries if needed, and calls r.consume with the response. It returns a Problem if the server
// answers with an error, and an Unreachable if there is no complete answer.
func (c *Client) do(ctx context.Context, r *request) error {
	if !r.repeatable { // it has one chance, so it must not go to a node that hangs or is cut off
		c.servers.Check(ctx, c.servers.Current())
	}
	retries := c.newRetries(ctx)
	for {
		server := c.servers.Current()
		err := c.sendOnce(ctx, server, r)
		if !neverSent(err) {
			r.tries++
		}
		if r.inDoubt != nil && leavesDoubt(err) {
			*r.inDoubt = true
		}
		if r.tries > 0 && errors.Is(err, ErrOtherAccount) { // an earlier try may have reached the caller's own server
			return &Unreachable{Server: server, Err: io.ErrUnexpectedEOF}
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		if !r.repeatable && !neverSent(err) {
			return err
		}
		if !retries.wait(server, err) {
			return err
		}
	}
}

// sendOnce sends a request without retries. It gives up when no data moves for too long.
func (c *Client) sendOnce(ctx context.Context, server string, r *request) error {
	err := c.checkLevel(ctx, server)
	if err == nil {
		err = c.exchange(ctx, server, r)
		if c.proxy.learn(r, err) {
			err = c.exchange(ctx, server, r)
		}
	}
	if _, isUnreachable := errors.AsType[*Unreachable](err); isUnreachable {
		c.http.CloseIdleConnections() // after a change of the network, each of them would cost another timeout
	}
	return err
}

func (c *Client) exchange(ctx context.Context, server string, r *request) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	req, err := c.newHTTPRequest(ctx, server, r)
	if err != nil {
		return err
	}

	limit := cmp.Or(r.stallAfter, stallTimeout)
	watchdog := time.AfterFunc(limit, func() { cancel(fmt.Errorf("%w for %s", errStalled, limit)) })
	defer watchdog.Stop()
	if req.Body != nil {
		sent := &watchedReader{Reader: &wholeReader{req.Body, r.length}, watchdog: watchdog, limit: limit}
		sent.convertError = func(err error) error {
			cancel(err) // a local file has failed, so networkError must not blame the server
			return err
		}
		req.Body = io.NopCloser(sent)
	}
	var resp *http.Response
	if r.repeatable {
		resp, err = c.servers.DoWatched(server, req)
	} else {
		resp, err = c.http.Do(req)
	}
	if err != nil {
		return networkError(ctx, server, err)
	}
	defer resp.Body.Close()
	if c.learnNodes && c.isOwn(resp.Request.URL) {
		c.servers.Learn(resp.Header)
	}

	body := &watchedReader{Reader: resp.Body, watchdog: watchdog, limit: limit}
	body.convertError = func(err error) error { return networkError(ctx, server, err) }
	resp.Body = struct {
		io.Reader
		io.Closer
	}{body, resp.Body}

	if resp.StatusCode >= 400 || resp.StatusCode < 200 {
		return newProblem(resp)
	}
	if r.consume == nil {
		return nil
	}
	return r.consume(resp)
}

func (c *Client) newHTTPRequest(ctx context.Context, server string, r *request) (*http.Request, error) {
	target := c.linkAt(server, r.url)
	if target == "" {
		target = server + r.path
	}
	if len(r.query) > 0 {
		target += "?" + r.query.Encode()
	}
	var body io.Reader
	if r.length > 0 {
		body = r.body()
	}
	req, err := http.NewRequestWithContext(ctx, r.method, target, body)
	if err != nil {
		return nil, fmt.Errorf("create a request to %s: %w", c.base, err)
	}
	if req.URL.Scheme != "http" && req.URL.Scheme != "https" || req.URL.Host == "" {
		return nil, fmt.Errorf("the server sent %.200q, which is not an http or https URL", target)
	}
	if body != nil {
		req.ContentLength = r.length
	}
	if r.length >= askFirstFrom && r.method != http.MethodPatch { // the pieces of an upload begin small instead
		req.Header.Set("Expect", "100-continue")
	}

	req.Header.Set("Accept", "*/*, "+ProblemType) // errors of UWS have a code then
	for k, v := range r.header {
		req.Header[k] = v
	}
	if r.method == http.MethodPatch && c.proxy.refusesPatch.Load() {
		req.Method = http.MethodPost
		req.Header.Set(MethodHeader, r.method)
	}
	req.Header.Set("User-Agent", c.userAgent)
	if c.learnNodes {
		req.Header.Set(failover.NodesHeader, "?")
	}
	if c.token != "" && c.isOwn(req.URL) {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if c.user != nil && c.isOwn(req.URL) {
		password, _ := c.user.Password()
		req.SetBasicAuth(c.user.Username(), password)
	}
	return req, nil
}

var errShorter = errors.New("a file became shorter while it was uploaded")

// wholeReader fails if a body ends before its announced length.
type wholeReader struct {
	io.Reader
	left int64
}

func (r *wholeReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.left -= int64(n)
	if err == io.EOF && r.left > 0 {
		return n, errShorter
	}
	return n, err
}

// watchedReader resets the watchdog whenever data moves, so that long transfers are allowed.
type watchedReader struct {
	io.Reader
	watchdog     *time.Timer
	limit        time.Duration
	convertError func(error) error // may be nil
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if n > 0 {
		r.watchdog.Reset(r.limit)
	}
	if err != nil && err != io.EOF && r.convertError != nil {
		err = r.convertError(err)
	}
	return n, err
}
