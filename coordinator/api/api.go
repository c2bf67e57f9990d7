// Package api is the HTTP server of a coordinator. It does what all requests need: limits, request ids, authentication,
// protection against pages of other origins, and error answers. The packages below it have the routes; each lists them
// in its function AddRoutes:
//
//	uws    /rest, /capabilities, /availability    UWS 1.1 and VOSI
//	       /sync, /descriptor, /vo                DALI and DataLink; see entrance.go for /vo and /auth
//	rest   /api/v1                                JSON for the command line and portals
//	prov   /provsap, /id, /prov, /ns              provenance
//	opus   /opus                                  the answers of OPUS, Consort's predecessor
//	sites  /sites/v1                              agents
//
// A request passes the middleware in the order of New. Package request reads what clients send, package response sends
// large answers, and package httperror decides which status an error becomes.
package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/prometheus/client_golang/prometheus"

	"consort/coordinator/accounts"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/shared/config"
	"consort/shared/meter"
	"consort/shared/telemetry"
)

// RouteGroup has the routes of one API.
type RouteGroup interface {
	// AddRoutes adds the routes, with absolute paths.
	AddRoutes(r fiber.Router)
}

// Config is the configuration of a Server. Fields without a default are required.
type Config struct {
	Routes []RouteGroup
	Guard  *auth.Guard
	Logger *slog.Logger
	// Ready returns why the node cannot serve, or nil. /readyz shows it. Default: always nil.
	Ready func() error
	// AwaitStart returns an error if the node has not started in time. It is set together with CatchUp.
	AwaitStart func(context.Context) error
	// CatchUp waits until the node has all changes that were acknowledged, and returns the context for the request.
	// Default: it does not wait.
	CatchUp func(context.Context) (context.Context, error)
	// HasRequest reports whether a command of a user had an idempotency key. Default: never.
	HasRequest func(user, key string) bool
	// Notice returns a message for the operator of a node that is ready, or "". /readyz shows it. Default: always "".
	Notice func() string
	// ClusterID and NodeURLs are for clients that change to another node by themselves. Default: they learn nothing.
	ClusterID string
	NodeURLs  func() []string
	// Registerer registers the metrics. Default: they are not published.
	Registerer prometheus.Registerer
	// PublicURL is the base of absolute links, such as "https://consort.example.org". Default: scheme and host of the
	// request.
	PublicURL string
	// Proxies are the proxies whose header X-Forwarded-For has the address of the client. Default: none.
	Proxies config.Networks
	// RecordLogin receives the logins by HTTP Basic, for the audit log. Default: they are not recorded.
	RecordLogin func(ctx context.Context, l accounts.Login, err error)
	// AddApplicationUser receives the same callers, and creates those for whom an application acts. Default: nothing.
	AddApplicationUser func(context.Context, auth.Principal) error
	// Origins are those of the pages that may call the APIs, written as browsers send them. Default: none.
	Origins []string
	// Former has the routes that answer in place of a former service. Default: none.
	Former Former
	// Brand is the name and the logo on all pages. Default: Consort's name.
	Brand page.Brand
	// Announcement returns the text that all pages show, or "". Default: there is none.
	Announcement func() string
	// Disk has the room for uploads, and the folder in which large bodies wait for their turn. Default: they wait in memory.
	Disk request.Disk
	// LocalOnly refuses anonymous requests unless they were sent to localhost, 127.0.0.1 or [::1] without a proxy. It
	// is for a server on one person's machine (consort dev).
	LocalOnly bool
	// Owner makes guests of all anonymous callers but one person (consort dev). Default: there are no guests.
	Owner *Owner
	// PrivateLogins keeps the cookies of logins from the other ports of localhost (consort dev); see privatehost.go.
	PrivateLogins bool
	// MaxConns limits the open connections. Default: 16,384, or fewer if the process lacks files or memory for them. At
	// the limit, a new connection replaces the one that has been idle for the longest time. There is no limit for one
	// address, because all clients of a proxy share its address.
	MaxConns int
	// HeaderTimeout limits the time in which the header of a request must arrive. Default: 10 s.
	HeaderTimeout time.Duration
	// IdleTimeout is how long a connection may wait for its next request. Default: 75 s.
	IdleTimeout time.Duration
	// StopTimeout is how long a stop waits for requests in progress. Default: 2 s.
	StopTimeout time.Duration
}

func (c *Config) setDefaults() error {
	if c.Guard == nil || c.Logger == nil {
		return errors.New("api: Guard and Logger are required")
	}
	if c.PublicURL != "" {
		u, err := url.Parse(c.PublicURL)
		if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
			return fmt.Errorf("public URL %q: must be http(s)://host[:port][/path]", c.PublicURL)
		}
		c.PublicURL = strings.TrimRight(c.PublicURL, "/")
	}

	c.Former.origin = originOf(c.Former.URL)

	if c.MaxConns == 0 {
		c.MaxConns = affordableConns()
		c.Logger.Info("limit of HTTP connections", "connections", c.MaxConns)
	}
	setDefault(&c.HeaderTimeout, 10*time.Second)
	setDefault(&c.IdleTimeout, 75*time.Second)
	setDefault(&c.StopTimeout, 2*time.Second)
	if c.Ready == nil {
		c.Ready = func() error { return nil }
	}
	if c.RecordLogin == nil {
		c.RecordLogin = func(context.Context, accounts.Login, error) {}
	}
	if c.AddApplicationUser == nil {
		c.AddApplicationUser = func(context.Context, auth.Principal) error { return nil }
	}
	if c.Announcement == nil {
		c.Announcement = func() string { return "" }
	}
	if c.HasRequest == nil {
		c.HasRequest = func(string, string) bool { return false }
	}
	if c.Notice == nil {
		c.Notice = func() string { return "" }
	}
	return nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Limits of the protocol.
const (
	headerSize   = 16 << 10         // bytes of a request's header
	writeTimeout = 60 * time.Second // of an answer; long answers extend it while the client reads
	closingConns = 1024             // connections above MaxConns that are still being closed
)

// Server is the HTTP server.
type Server struct {
	cfg     Config
	app     *fiber.App
	metrics *metrics
	queue   *meter.Queue

	validHost atomic.Pointer[string] // the last one that isValidHost has accepted
	// base is the context of all requests. It ends after the StopTimeout.
	base   context.Context
	cancel context.CancelFunc
}

// New returns a server; Serve starts it.
func New(cfg Config) (*Server, error) {
	if err := cfg.setDefaults(); err != nil {
		return nil, err
	}
	s := &Server{cfg: cfg, queue: meter.NewQueue()}
	s.metrics = newMetrics(cfg.Registerer, s.queue)
	s.base, s.cancel = context.WithCancel(context.Background())
	s.app = fiber.New(fiber.Config{
		Immutable:                    true, // handlers may keep strings after the request
		StreamRequestBody:            true, // this turns BodyLimit off: package request has the limits
		DisablePreParseMultipartForm: true,
		CaseSensitive:                true,
		ReadBufferSize:               headerSize,
		ReadTimeout:                  cfg.HeaderTimeout,
		WriteTimeout:                 writeTimeout,
		IdleTimeout:                  cfg.IdleTimeout,
		Concurrency:                  cfg.MaxConns + closingConns,
		DisableStartupMessage:        true,
		ErrorHandler:                 s.sendError,
	})
	s.app.Server().Logger = debugLogger{cfg.Logger}
	s.app.Server().NoDefaultServerHeader = true
	s.app.Server().Handler = withBusyMark(allowUnknownMethods(overrideMethod(s.app.Server().Handler)))
	s.app.Server().ExpectHandler = answerExpect(s.app.Server().Handler, cfg.Former.Uploads)
	s.app.Server().ConnState = markIdle

	s.app.Use(s.handleRequest, enter, s.allowPortals, s.checkProtocol, s.prepareAnswer, s.listNodes)
	s.app.Get("/healthz", health(func() error { return nil }, func() string { return "" }))
	s.app.Get("/readyz", health(cfg.Ready, cfg.Notice))
	s.app.Get(embedScript, page.SendEmbedScript)
	s.app.Get(page.LogoPath, page.SendLogo)
	if cfg.PrivateLogins {
		s.app.Use(keepHostPrivate, endCookiesWithProcess(), newPortalTickets().withholdSession)
	}
	if cfg.Owner != nil {
		s.app.Get(ownerLoginPath, cfg.Owner.logIn)
	}
	s.app.Use(s.checkFormer, s.catchUp, s.authenticate, s.challengeGuests, s.refuseCrossOrigin, newForms(cfg).handle)
	for _, surface := range cfg.Routes {
		surface.AddRoutes(s.app)
	}
	return s, nil
}

// Serve answers requests on ln until ctx ends. Then it waits up to StopTimeout for requests in progress, and closes all
// connections and ln. Requests that wait for an event must be woken before, with watch.Hub.Close.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	limited := newLimitListener(ln, s.cfg.MaxConns)
	done := make(chan error, 1)
	go func() { done <- s.app.Listener(limited) }()
	select {
	case err := <-done:
		s.cancel()
		return fmt.Errorf("serve HTTP: %w", err)
	case <-ctx.Done():
	}

	err := s.app.ShutdownWithTimeout(s.cfg.StopTimeout)
	s.cancel()
	_ = ln.Close() // fasthttp has closed it, unless the stop came before it began to listen
	limited.closeAll()
	<-done
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("stop HTTP: %w", err)
	}
	return nil
}

func health(check func() error, notice func() string) fiber.Handler {
	return func(c *fiber.Ctx) error {
		if err := check(); err != nil {
			return c.Status(fiber.StatusServiceUnavailable).SendString("not ready: " + err.Error() + "\n")
		}
		if text := notice(); text != "" {
			return c.SendString("ok\nnotice: " + text + "\n")
		}
		return c.SendString("ok\n")
	}
}

// debugLogger logs the messages of fasthttp about broken connections. The level is debug because any client can cause
// them.
type debugLogger struct{ log *slog.Logger }

func (q debugLogger) Printf(format string, args ...any) {
	q.log.Debug("http connection", "message", telemetry.Safe(fmt.Sprintf(format, args...)))
}
