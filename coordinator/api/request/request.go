// Package request reads what HTTP clients send, with limits for everything:
//
//	form.go, multipart.go  forms with parameters and files; FormLimits has the limits
//	body.go, readall.go    bodies, and the limits for slow clients
//	spool.go               large bodies and answers on the disk
//	json.go, jsonshape.go  JSON, and how much memory it needs
//	pairs.go               the query
//	request.go             who sent the request, and the parameters of its path
//	clientcontext.go       whether the client is still connected
//
// Its errors are those of package httperror.
package request

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/shared/meter"
	"consort/shared/uws"
)

// MaxSegment is the maximum length in bytes of one decoded segment of a path.
const MaxSegment = 1024

// Info is what the middleware finds out about a request before it calls the handler.
type Info struct {
	ID        string         // request id, for the log and for errors
	Principal auth.Principal // the verified caller
	Base      string         // scheme and host of absolute links, without a trailing slash
	Client    string         // IP address of the client, not of a proxy
	Entrance  uws.Entrance   // the form of the address that the client has used
	CanLogin  bool           // there are users
	IsAuthor  bool           // the principal may publish definitions

	IsAdmin      bool // the principal may see what needs attention, at least at one site
	IsCutOff     bool // the node has no quorum, so its state may be old; only for the few pages that open then
	ReadsCluster bool // the principal is an operator or an auditor

	Announcement func() string // returns the text that all pages show, or ""; may be nil

	Disk Disk // may be nil
}

type infoKey struct{}

// SetInfo sets the Info of a request. Only the middleware calls it.
func SetInfo(c *fiber.Ctx, f *Info) { c.Locals(infoKey{}, f) }

// GetInfo returns the Info of a request, which the middleware can change. It is empty for a request that the middleware
// has not seen.
func GetInfo(c *fiber.Ctx) *Info {
	if f, ok := c.Locals(infoKey{}).(*Info); ok {
		return f
	}
	return new(Info)
}

// ID returns the request id.
func ID(c *fiber.Ctx) string { return GetInfo(c).ID }

// Principal returns the verified caller.
func Principal(c *fiber.Ctx) auth.Principal { return GetInfo(c).Principal }

// Client returns the address of the client.
func Client(c *fiber.Ctx) string { return GetInfo(c).Client }

// Base returns the base of absolute links: the configured public URL, or scheme and host of the request. It has no
// trailing slash.
func Base(c *fiber.Ctx) string { return GetInfo(c).Base }

// LinkURL returns the address of a link with which a job is shared.
func LinkURL(c *fiber.Ctx, job, secret string) string {
	return Base(c) + EscapePath("jobs", job, "open") + "?key=" + url.QueryEscape(secret)
}

// InvitationURL returns the address at which an invited user sets a password.
func InvitationURL(c *fiber.Ctx, secret string) string { return Base(c) + "/password?key=" + secret }

// Context returns the context of a request. It has the request id for the log, and ends when the server stops. It does
// not end when the client disconnects; ClientContext does.
func Context(c *fiber.Ctx) context.Context { return c.UserContext() }

// Meter returns what counts the memory and the time of a request.
func Meter(c *fiber.Ctx) *meter.Meter { return meter.From(Context(c)) }

// IdempotencyKey returns the Idempotency-Key of the request, empty if there is none.
func IdempotencyKey(c *fiber.Ctx) (string, error) {
	key := strings.Clone(c.Get("Idempotency-Key"))
	if len(key) > jobs.MaxKey {
		return "", httperror.BadRequest(fmt.Sprintf("the Idempotency-Key is longer than %d bytes; use a UUID", jobs.MaxKey))
	}
	for _, b := range []byte(key) {
		if b < 0x20 || b > 0x7e {
			return "", httperror.BadRequest("the Idempotency-Key must consist of printable ASCII characters")
		}
	}
	return key, nil
}

// Param returns a decoded parameter of the path. It fails with 400 if a percent-escape is malformed, and with 404 if no
// resource can have the name, for example ".." or a name with a slash.
func Param(c *fiber.Ctx, name string) (string, error) { return decodeSegment(c.Params(name)) }

// WildcardParam returns the decoded part of the path that matches "*" in the route. It checks each segment like Param.
func WildcardParam(c *fiber.Ctx) (string, error) {
	parts := strings.Split(c.Params("*"), "/")
	for i, raw := range parts {
		part, err := decodeSegment(raw)
		if err != nil {
			return "", err
		}
		parts[i] = part
	}
	return strings.Join(parts, "/"), nil
}

func decodeSegment(raw string) (string, error) {
	s, err := url.PathUnescape(raw)
	if err != nil {
		return "", httperror.BadRequest("the path has a malformed percent-escape")
	}
	bad := s == "" || s == "." || s == ".." || len(s) > MaxSegment || !utf8.ValidString(s) ||
		strings.ContainsFunc(s, func(r rune) bool { return r == '/' || unicode.IsControl(r) })
	if bad {
		return "", httperror.NotFound("the URL contains an invalid name")
	}
	return strings.Clone(s), nil
}

// EscapePath joins segments to an escaped path that begins with a slash. It keeps slashes within a segment.
func EscapePath(segments ...string) string {
	var b strings.Builder
	b.Grow(64)
	for _, s := range segments {
		for part := range strings.SplitSeq(s, "/") {
			b.WriteByte('/')
			b.WriteString(escape(part))
		}
	}
	return b.String()
}

// unescapeReadable restores "@" and ":". They are legal in a path, and name@version is easier to read with them.
var unescapeReadable = strings.NewReplacer("%40", "@", "%3A", ":")

func escape(s string) string {
	escaped := url.PathEscape(s)
	if !strings.Contains(escaped, "%") { // the common case needs no replacer
		return escaped
	}
	return unescapeReadable.Replace(escaped)
}
