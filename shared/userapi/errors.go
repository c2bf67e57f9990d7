package userapi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"consort/shared/errno"
	"consort/shared/failover"
	"consort/shared/retry"
	"consort/shared/usertext"
)

// CodeNoRoom is the code of a 503 for a request that has changed nothing, and waits for memory or disk space. Clients
// repeat it without a time limit.
const CodeNoRoom = "no-room"

// ErrInDoubt is in an error of Submit or SubmitSweep if the server may have carried out the request all the same.
var ErrInDoubt = errors.New("the request may have taken effect")

// errStalled ends a request during which no data moved for too long.
var errStalled = errors.New("no data")

// Unreachable is returned if there was no complete response: the server could not be reached, or the connection broke.
// It is then unknown whether a change took effect.
type Unreachable struct {
	Server string // base URL
	Err    error
}

// Error implements error.
func (u *Unreachable) Error() string {
	switch {
	case errno.IsRefused(u.Err):
		return fmt.Sprintf("cannot reach %s: connection refused; is the server running?", u.Server)
	case untrusted(u.Err):
		return fmt.Sprintf("cannot trust %s: %v", u.Server, u.Err)
	case errors.Is(u.Err, io.EOF) || errors.Is(u.Err, io.ErrUnexpectedEOF) || errno.IsReset(u.Err):
		return fmt.Sprintf("the connection to %s broke", u.Server)
	}
	return fmt.Sprintf("cannot reach %s: %v", u.Server, u.Err)
}

// IsUntrusted reports whether the TLS check of the server has failed.
func (u *Unreachable) IsUntrusted() bool {
	return untrusted(u.Err) && !errors.Is(u.Err, ErrOtherAccount)
}

// Unwrap returns the cause.
func (u *Unreachable) Unwrap() error { return u.Err }

// networkError returns an Unreachable for err, or the cause if the caller has ended ctx.
func networkError(ctx context.Context, server string, err error) error {
	cause := context.Cause(ctx)
	switch {
	case errors.Is(cause, errStalled):
		err = cause
	case cause != nil:
		return cause
	}
	var ue *url.Error
	if errors.As(err, &ue) {
		err = ue.Err
	}
	return &Unreachable{Server: server, Err: err}
}

// untrusted reports whether err is a failed check of the server: by TLS, or of its account.
func untrusted(err error) bool {
	var (
		verify *tls.CertificateVerificationError
		record tls.RecordHeaderError
		host   x509.HostnameError
	)
	return errors.As(err, &verify) || errors.As(err, &record) || errors.As(err, &host) || errors.Is(err, ErrOtherAccount)
}

// neverSent reports whether a request has not left this machine, so that it is safe to repeat.
func neverSent(err error) bool {
	if _, isUnchecked := errors.AsType[uncheckedServer](err); isUnchecked {
		return true
	}
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial" || errors.Is(err, ErrOtherAccount)
}

// leavesDoubt reports whether the server may have carried out a request that has failed. Consort's refusals with 503 have
// Retry-After. A proxy can also answer 503 after it has passed the request on.
func leavesDoubt(err error) bool {
	if p, isProblem := errors.AsType[*Problem](err); isProblem {
		isBusy := p.Status == http.StatusServiceUnavailable && p.RetryAfter > 0 && p.Code != "unknown"
		return p.Status >= 500 && p.Status != http.StatusInsufficientStorage && !isBusy
	}
	_, isUnreachable := errors.AsType[*Unreachable](err)
	return isUnreachable && !neverSent(err) && !untrusted(err) || errors.Is(err, context.Canceled)
}

// withDoubt adds ErrInDoubt to the last error of a call if one of its tries has left a doubt.
func withDoubt(err error, inDoubt bool) error {
	p, isProblem := errors.AsType[*Problem](err)
	if err == nil || !inDoubt || isProblem && p.Status < 500 && !IsTemporary(err) {
		return err
	}
	return doubtful{err}
}

type doubtful struct{ error }

func (e doubtful) Unwrap() []error { return []error{e.error, ErrInDoubt} }

// IsTemporary reports whether an error is temporary: the server is busy or does not answer.
func IsTemporary(err error) bool {
	var p *Problem
	if errors.As(err, &p) {
		switch p.Status {
		case http.StatusRequestTimeout, // also for a spare connection that was first used when the server gave it up
			http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
			return true
		}
		return false
	}
	var u *Unreachable
	if !errors.As(err, &u) || untrusted(u.Err) {
		return false
	}
	var dns *net.DNSError
	return !errors.As(err, &dns) || !dns.IsNotFound
}

// retries decides whether a call is repeated after an error.
type retries struct {
	ctx      context.Context
	servers  *failover.Servers
	changes  int // of the server
	failures int
	start    time.Time
	retryFor time.Duration
	backoff  retry.Backoff
	onWait   func(string) // nil after its call
}

func (c *Client) newRetries(ctx context.Context) *retries {
	return &retries{
		ctx: ctx, servers: c.servers, start: time.Now(), retryFor: c.retryFor, onWait: c.onWait,
		backoff: retry.Backoff{First: 200 * time.Millisecond, Max: 3 * time.Second},
	}
}

// isOfNode reports whether another node may not have this error.
func isOfNode(err error) bool {
	_, unreachable := errors.AsType[*Unreachable](err)
	return unreachable || IsTemporary(err) && !isStatus(err, http.StatusTooManyRequests)
}

// wait changes the server or waits, after an error of that server. It returns false if there should be no next try.
func (r *retries) wait(server string, err error) bool {
	r.failures++
	isOnItsWay := hasCode(err, CodeOnItsWay) && r.retryFor > 0
	if !isOnItsWay && isOfNode(err) && r.servers.Leave(r.ctx, server) {
		if r.changes++; r.changes < len(r.servers.All()) {
			r.start = time.Now() // the server that failed may have used all the time
			return true
		}
	}
	if isOnItsWay || hasCode(err, CodeNoRoom) && r.retryFor > 0 {
		return r.waitPatiently(err)
	}
	if !IsTemporary(err) {
		return false
	}
	retryFor := r.retryFor
	if errno.IsRefused(err) {
		retryFor = min(retryFor, refusedRetryFor)
	}
	var atLeast time.Duration
	var problem *Problem
	if errors.As(err, &problem) {
		atLeast = problem.RetryAfter
		if r.failures == 1 && time.Since(r.start) >= retryFor {
			r.start = time.Now() // a busy server has used all the time for its first response
		}
	}
	if time.Since(r.start)+atLeast >= retryFor {
		return false
	}
	return r.backoff.Wait(r.ctx, atLeast) == nil
}

// waitPatiently waits after a Problem that has no time limit, and says once for what.
func (r *retries) waitPatiently(err error) bool {
	p, _ := errors.AsType[*Problem](err)
	if r.onWait != nil {
		r.onWait(strings.TrimSuffix(p.Detail, "; try again later"))
	}
	r.onWait, r.start = nil, time.Now()
	return r.backoff.Wait(r.ctx, p.RetryAfter) == nil
}

// newProblem reads an error response: problem+json from the JSON API, or plain text from UWS.
func newProblem(resp *http.Response) *Problem {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10)) // use the part that arrived, even after an error
	p := &Problem{}
	media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	switch media {
	case ProblemType, "application/json":
		if json.Unmarshal(body, p) != nil {
			p = &Problem{}
		}
	case "text/plain":
		p.Detail = strings.TrimSpace(usertext.Clip(string(body), 8<<10))
	}

	p.Status = resp.StatusCode
	if p.Title == "" {
		p.Title = fmt.Sprintf("the server returned %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	}
	if p.Code == "" {
		p.Code = defaultCode(resp.StatusCode)
	}
	if p.RequestID == "" {
		p.RequestID = resp.Header.Get("X-Request-Id")
	}
	p.RetryAfter = retryAfter(resp.Header.Get("Retry-After"))
	return p
}

// defaultCode returns the code of an error response without one. For 403 there is none: in UWS, this status can mean
// missing rights or a wrong phase.
func defaultCode(status int) string {
	switch status {
	case http.StatusBadRequest:
		return "invalid"
	case http.StatusUnauthorized:
		return "unauthenticated"
	case http.StatusNotFound:
		return "not-found"
	case http.StatusConflict:
		return "conflict"
	case http.StatusRequestEntityTooLarge:
		return "too-large"
	case http.StatusServiceUnavailable:
		return "busy"
	}
	return ""
}

// retryAfter parses the header Retry-After: seconds or a date.
func retryAfter(text string) time.Duration {
	if seconds, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(text); err == nil {
		return max(0, time.Until(at))
	}
	return 0
}

// IsAuthError reports whether the server refused a request because the caller is unknown or lacks the right.
func IsAuthError(err error) bool {
	var p *Problem
	return errors.As(err, &p) && (p.Status == http.StatusUnauthorized || p.Code == "forbidden" || p.Code == CodeLapsed)
}

// IsNotFound reports whether the requested object does not exist, or the caller must not see it.
func IsNotFound(err error) bool {
	var p *Problem
	return errors.As(err, &p) && p.Status == http.StatusNotFound
}
