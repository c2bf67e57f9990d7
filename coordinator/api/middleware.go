package api

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/api/response"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/shared/failover"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
	"consort/shared/telemetry"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const requestIDHeader = "X-Request-Id"

var validRequestID = lazyregexp.New(`^[A-Za-z0-9._-]{1,64}$`)

// handleRequest is the outermost middleware. It gives the request an id, answers with the errors of handlers, logs the
// request and measures it.
func (s *Server) handleRequest(c *fiber.Ctx) error {
	begun := time.Now()
	id := c.Get(requestIDHeader)
	if id == "" || !validRequestID.MatchString(id) {
		id = ids.NewKey()
	}
	request.SetInfo(c, &request.Info{ID: id, Principal: auth.Principal{Anonymous: true}, Client: s.clientAddress(c)})
	ctx, counted := s.queue.Begin(telemetry.WithRequest(s.base, id), request.HasLeft(c))
	defer counted.Close()
	c.SetUserContext(ctx)
	c.Set(requestIDHeader, id)

	err := s.nextWithRecover(c)
	if errors.Is(err, request.ErrContinue) { // see answerExpect
		c.Status(http.StatusContinue)
		return nil
	}
	if err == nil {
		err = response.MoveToDisk(c)
	}
	if err != nil {
		if err := s.sendError(c, err); err != nil {
			return err
		}
		_ = response.MoveToDisk(c) // else it stays in memory
	}
	s.logRequest(c, time.Since(begun))
	return nil
}

// nextWithRecover calls the next handlers. It turns a panic into an error, so that one request cannot stop the node.
func (s *Server) nextWithRecover(c *fiber.Ctx) (err error) {
	defer func() {
		if r := recover(); r != nil {
			s.cfg.Logger.ErrorContext(
				request.Context(c), "panic in a handler", "panic", fmt.Sprint(r), "stack", string(debug.Stack()),
			)
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	return c.Next()
}

func (s *Server) logRequest(c *fiber.Ctx, took time.Duration) {
	route := c.Route().Path
	status := c.Response().StatusCode()
	if route == "/" {
		route = "none" // no handler was called: unknown path or method, or refused by the middleware
	}
	s.metrics.observe(c.Method(), route, status, took)

	level := slog.LevelInfo
	if status < http.StatusBadRequest && isAgentRoutine(route) {
		level = slog.LevelDebug
	}
	if !s.cfg.Logger.Enabled(request.Context(c), level) {
		return
	}
	s.cfg.Logger.Log(request.Context(c), level, "request",
		"method", c.Method(), "path", request.LoggedPath(c), "status", status, "took", took,
		"client", request.Client(c), "principal", telemetry.Safe(request.Principal(c).Name))
}

// isAgentRoutine reports whether agents call a route in their ordinary work, often several times for each job. An
// enrolment and the fetching of secrets or credentials are worth a line in the log.
func isAgentRoutine(route string) bool {
	if !strings.HasPrefix(route, "/sites/v1/") || route == siteapi.EnrolPath {
		return false
	}
	return !strings.HasSuffix(route, "/secrets") && !strings.Contains(route, "/credentials")
}

var validHost = lazyregexp.New(`^(\[[0-9A-Fa-f:.]{2,45}\]|[A-Za-z0-9._-]{1,253})(:[0-9]{1,5})?$`)

// isValidHost reports whether a host is well formed. Most requests name the same one as the request before.
func (s *Server) isValidHost(host []byte) bool {
	if last := s.validHost.Load(); last != nil && *last == string(host) {
		return true
	}
	if !validHost.Match(host) {
		return false
	}
	s.validHost.Store(new(string(host)))
	return true
}

// checkProtocol refuses ambiguous requests. A proxy could read them in another way than this server, and so forward
// what it should refuse.
func (s *Server) checkProtocol(c *fiber.Ctx) error {
	header := &c.Context().Request.Header
	problem := ""
	switch version := string(header.Protocol()); {
	case version != "HTTP/1.1" && version != "HTTP/1.0":
		problem = "unsupported protocol version; supported: HTTP/1.1 and HTTP/1.0"
	case header.ContentLength() == -1 && hasHeader(header.RawHeaders(), "content-length"):
		problem = "the request has both Content-Length and Transfer-Encoding; send only one of them"
	case len(header.Host()) > 0 && !s.isValidHost(header.Host()):
		problem = "the Host header is malformed"
	case len(header.Host()) > 0 && !bytes.Equal(c.Context().URI().Host(), header.Host()) &&
		!validHost.Match(c.Context().URI().Host()):
		problem = "the host in the request's URL is malformed"
	}
	if problem == "" {
		return c.Next()
	}
	c.Context().SetConnectionClose()
	return httperror.BadRequest(problem)
}

func hasHeader(raw []byte, name string) bool {
	for line := range bytes.SplitSeq(raw, []byte("\n")) {
		key, _, found := bytes.Cut(line, []byte(":"))
		if found && strings.EqualFold(string(bytes.TrimSpace(key)), name) {
			return true
		}
	}
	return false
}

// allowUnknownMethods makes the router answer 405 to methods that HTTP does not define (RFC 9110, section 15.5.6). The
// router itself would answer 400. So they are replaced by TRACE, which no route has.
func allowUnknownMethods(next fasthttp.RequestHandler) fasthttp.RequestHandler {
	return func(ctx *fasthttp.RequestCtx) {
		if !slices.Contains(fiber.DefaultMethods, string(ctx.Method())) {
			ctx.Request.Header.SetMethod(fiber.MethodTrace)
		}
		next(ctx)
	}
}

// closedPolicy stops browsers from running scripts in an answer, whatever jobs and users wrote into it. Package page
// replaces it for our own pages.
const closedPolicy = "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; frame-ancestors 'none'"

// commonHeaders are the headers of every answer, as bytes because they are written so often.
var commonHeaders = []struct{ name, value []byte }{
	{[]byte(fiber.HeaderXContentTypeOptions), []byte("nosniff")},
	{[]byte(fiber.HeaderReferrerPolicy), []byte("same-origin")},
	{[]byte(fiber.HeaderCacheControl), []byte("private, no-cache")},
	{[]byte(fiber.HeaderContentSecurityPolicy), []byte(closedPolicy)},
}

// prepareAnswer sets the headers that every answer has, and finds the base of links.
func (s *Server) prepareAnswer(c *fiber.Ctx) error {
	for _, h := range commonHeaders {
		c.Response().Header.SetCanonical(h.name, h.value)
	}
	base := s.cfg.PublicURL
	if base == "" {
		base = scheme(c) + "://" + host(c)
	}
	if s.cfg.PrivateLogins && isAtPrivateHost(c) {
		base = originWith(c, "127.0.0.1")
	}
	info := request.GetInfo(c)
	info.Base, info.CanLogin = base, s.cfg.Guard.CanLogin()
	page.SetBrand(c, &s.cfg.Brand)
	info.Announcement, info.Disk = s.cfg.Announcement, s.cfg.Disk
	c.SetUserContext(jobs.WithBase(c.UserContext(), base))
	if c.Method() == fiber.MethodHead {
		c.SetUserContext(jobs.OnlyLooking(c.UserContext()))
	}
	return c.Next()
}

// listNodes adds the addresses of all nodes, if the client asks for them. A node that fails may have an old list.
func (s *Server) listNodes(c *fiber.Ctx) error {
	if s.cfg.NodeURLs == nil || c.Get(failover.NodesHeader) == "" {
		return c.Next()
	}
	err := c.Next()
	c.Set(failover.ClusterHeader, s.cfg.ClusterID)
	if err == nil && c.Response().StatusCode() < http.StatusBadRequest {
		c.Set(failover.NodesHeader, cmp.Or(strings.Join(s.cfg.NodeURLs(), " "), request.Base(c)))
	}
	return err
}

// scheme returns the scheme of the connection. It ignores X-Forwarded-Proto, which any client can send. Behind a proxy,
// PublicURL has the scheme.
func scheme(c *fiber.Ctx) string {
	if conn, ok := c.Context().Conn().(*limitedConn); ok {
		if _, secure := conn.Conn.(*tls.Conn); secure {
			return "https"
		}
	}
	return "http"
}

// host returns the host that the client requested. The host of an absolute URI counts before the Host header (RFC 9112,
// section 3.2.2). HTTP/1.0 allows requests without any host.
func host(c *fiber.Ctx) string {
	if h := string(c.Context().URI().Host()); h != "" {
		return h
	}
	return c.Context().LocalAddr().String()
}

// sitesPrefix is the path of the API for agents. Package sites checks their tokens.
const sitesPrefix = "/sites/v1/"

// statusPath is the status of the cluster. Operators need it most when there is no leader.
const statusPath = userapi.APIPrefix + "/cluster"

// nodesPrefix is where operators remove a node. A dead node can keep the others from starting after an upgrade.
const nodesPrefix = statusPath + "/nodes/"

// isCodeAvailability reports whether a path is /vo/<name>/availability, which must also answer without a leader.
func isCodeAvailability(path string) bool {
	return isBelow(path, uws.ServicePrefix) && strings.HasSuffix(path, "/availability")
}

// isPageForOutage reports whether a path is that of a page which people need when there is no quorum: the manual, or
// the diagnosis for operators.
func isPageForOutage(path string) bool {
	return isBelow(path, "/help") || slices.Contains([]string{"/admin", "/admin/live", "/admin/diagnosis"}, path)
}

// catchUp makes the whole request linearizable, with its tokens, rights and definitions.
func (s *Server) catchUp(c *fiber.Ctx) error {
	switch {
	case s.cfg.CatchUp == nil, strings.HasPrefix(c.Path(), "/static/"), c.Path() == "/availability":
	case c.Path() == statusPath, isCodeAvailability(c.Path()):
		ctx, cancel := context.WithTimeout(c.UserContext(), time.Second)
		_, _ = s.cfg.CatchUp(ctx)
		cancel()
	case isPageForOutage(c.Path()):
		ctx, cancel := context.WithTimeout(c.UserContext(), time.Second)
		_, err := s.cfg.CatchUp(ctx)
		if err != nil || s.cfg.AwaitStart(ctx) != nil {
			info := request.GetInfo(c)
			info.IsCutOff, info.CanLogin = true, false
		}
		cancel()
	default:
		if !strings.HasPrefix(c.Path(), nodesPrefix) {
			if err := s.cfg.AwaitStart(c.UserContext()); err != nil {
				return err
			}
		}
		ctx, err := s.cfg.CatchUp(c.UserContext())
		if err != nil {
			return err
		}
		c.SetUserContext(ctx)
	}
	return c.Next()
}

// authenticate sets the principal of the request.
func (s *Server) authenticate(c *fiber.Ctx) error {
	if strings.HasPrefix(c.Path(), sitesPrefix) {
		return c.Next()
	}
	hasOwnerToken := s.cfg.Owner != nil && s.cfg.Owner.takeToken(c)
	p, err := s.findPrincipal(c)
	if err != nil {
		return err
	}
	isUnknown := p.Anonymous && !hasOwnerToken
	if isUnknown && s.cfg.LocalOnly && mayBeRemote(c) {
		const why = "without a token, this server accepts only requests to localhost from its own machine"
		if page.WantsHTML(c) { // the login page would be refused, too
			return fmt.Errorf("%w: %s; open it as localhost, or start it with --token", auth.ErrForbidden, why)
		}
		return fmt.Errorf("%w: %s", auth.ErrUnauthenticated, why)
	}
	if isUnknown && s.cfg.Owner != nil && !s.cfg.Owner.isDirect(c) {
		p = p.AsGuest()
		request.GetInfo(c).Announcement = func() string { return strings.TrimSpace(guestNotice + " " + s.cfg.Announcement()) }
	}
	p.Client, p.Link = request.Client(c), page.Link(c)
	request.Meter(c).SetUser(p.Owner())
	info := request.GetInfo(c)
	info.Principal, info.IsAuthor = p, s.cfg.Guard.Allow(p, auth.UploadDefinition, auth.Cluster) == nil
	info.IsAdmin = s.cfg.Guard.Allow(p, auth.ReadAttention, auth.Cluster) == nil
	info.ReadsCluster = info.IsAdmin && s.cfg.Guard.Allow(p, auth.ReadCluster, auth.Cluster) == nil
	if !p.Anonymous {
		c.Set("X-Vo-Authenticated", p.Name)
	}
	return c.Next()
}

func isRead(c *fiber.Ctx) bool {
	return slices.Contains([]string{fiber.MethodGet, fiber.MethodHead, fiber.MethodOptions}, c.Method())
}

// mayBeRemote reports whether a request may come from another machine: it was sent to another name than localhost (as
// in DNS rebinding), or through a proxy.
func mayBeRemote(c *fiber.Ctx) bool {
	if !isAtSharedHost(c) && !isAtPrivateHost(c) {
		return true
	}
	for key := range c.Context().Request.Header.All() {
		if isProxyHeader(key) {
			return true
		}
	}
	return false
}

func isProxyHeader(key []byte) bool {
	const prefix = "x-forwarded-"
	is := func(key []byte, name string) bool { return bytes.EqualFold(key, []byte(name)) }
	return is(key, "forwarded") || is(key, "via") || is(key, "x-real-ip") || is(key[:min(len(key), len(prefix))], prefix)
}

// refuseCrossOrigin refuses changes that a page of another origin requests. Otherwise any web page could change jobs
// with the rights of the user who opens it. Portals get no such rights: see allowPortals.
func (s *Server) refuseCrossOrigin(c *fiber.Ctx) error {
	if isRead(c) || s.isFromPortal(c) {
		return c.Next()
	}
	site := c.Get("Sec-Fetch-Site")
	origin := c.Get(fiber.HeaderOrigin)
	if site == "cross-site" || site == "same-site" || (origin != "" && !s.isOwnOrigin(c, origin)) {
		return &httperror.Error{
			Status: http.StatusForbidden, Code: "foreign-origin",
			Message: "the request came from a web page of another origin; such a page can change things here only " +
				"through the APIs, and only if the operator lists it in the origins setting",
		}
	}
	return c.Next()
}

func (s *Server) isOwnOrigin(c *fiber.Ctx, origin string) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" {
		return false
	}
	if strings.EqualFold(u.Host, host(c)) {
		return true
	}
	public, err := url.Parse(s.cfg.PublicURL)
	return err == nil && public.Host != "" && strings.EqualFold(u.Host, public.Host) && u.Scheme == public.Scheme
}
