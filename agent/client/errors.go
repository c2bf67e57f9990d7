package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"consort/shared/siteapi"
)

// Error is a response with a status of 300 or above. Connection errors have other types.
type Error struct {
	Server     string        // base URL of the server
	Status     int           // HTTP status
	Code       string        // of package siteapi; empty: not the answer of a coordinator, but for example of a proxy
	Message    string        // for people
	RetryAfter time.Duration // 0: the server did not request a pause

	blocked bool // see blockade
}

// Error names the server and its answer.
func (e *Error) Error() string {
	if isTooLargeForProxy(e) {
		return fmt.Sprintf("a proxy at %s refuses the request as too large (413); its operator must allow larger "+
			"request bodies",
			e.Server)
	}
	if e.Code == "" {
		return fmt.Sprintf("%s returned %d %s, but the response is not from a coordinator; is there a proxy in "+
			"between?",
			e.Server, e.Status, http.StatusText(e.Status))
	}
	return fmt.Sprintf("%s answered %d %s: %s", e.Server, e.Status, e.Code, e.Message)
}

// IsStale reports whether the attempt is not the current one of its job any more. It must be stopped and removed.
func IsStale(err error) bool { return hasCode(err, siteapi.CodeStale) }

// IsIncomplete reports whether the coordinators do not have all files of the manifest. They must be sent again.
func IsIncomplete(err error) bool { return hasCode(err, siteapi.CodeIncomplete) }

// IsAway reports whether the coordinator that received the outputs cannot be used. They must be sent to another one.
func IsAway(err error) bool { return hasCode(err, siteapi.CodeAway) }

// IsNotTrusted reports whether the coordinators do not accept the site's key: it was revoked, is not the enrolled
// one, or belongs to another cluster; or the site does not exist, or its clock is wrong.
func IsNotTrusted(err error) bool {
	var e *Error
	return errors.As(err, &e) &&
		(e.Code == siteapi.CodeRevoked || e.Code == siteapi.CodeRefused && e.Status == http.StatusUnauthorized)
}

// IsNotCancelled reports whether a close was refused because the job has not ended, as after a restore from a backup.
func IsNotCancelled(err error) bool { return hasCode(err, "illegal-phase") }

// IsTooLarge reports whether a coordinator or a proxy refused the size of a request.
func IsTooLarge(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.Status == http.StatusRequestEntityTooLarge
}

func isTooLargeForProxy(err error) bool { return IsTooLarge(err) && !hasCode(err, "too-large") }

// IsFinal reports whether a coordinator or a proxy refused the message for good, so that repeating it is useless.
func IsFinal(err error) bool {
	var e *Error
	return errors.As(err, &e) && e.isFinal()
}

func hasCode(err error, code string) bool {
	var e *Error
	return errors.As(err, &e) && e.Code == code
}

// isFinal is true only for responses that will not change. A revoked site can be enrolled again and
// an old agent can be upgraded while results wait, so these errors are not final.
func (e *Error) isFinal() bool {
	if e.blocked || e.Status == http.StatusRequestEntityTooLarge {
		return true
	}
	switch e.Code {
	case "", siteapi.CodeRevoked, siteapi.CodeProtocol, siteapi.CodeBusy, siteapi.CodeUnknown:
		return false
	}
	return e.hasFinalStatus()
}

func (e *Error) hasFinalStatus() bool {
	switch e.Status {
	case http.StatusUnauthorized, http.StatusRequestTimeout, http.StatusTooManyRequests:
		return false
	}
	return e.Status < 500
}

// A proxy blocks a request if it has refused it for minBlockade, and blockadeProofs times after it let another pass.
const (
	minBlockade    = time.Minute
	blockadeProofs = 3
)

// blockade distinguishes a proxy that always refuses one request, as a web application firewall does, from one refusing
// all requests until its operator has repaired it. Results must outlast the second kind.
type blockade struct {
	first, last time.Time // of the refusals in a row
	proofs      int
}

// check takes the error of each try, and makes it final if the request is blocked. silence is as Client.Silence.
func (b *blockade) check(err error, silence time.Duration) {
	var e *Error
	if !errors.As(err, &e) || e.Code != "" || !e.hasFinalStatus() {
		*b = blockade{}
		return
	}
	if b.first.IsZero() {
		b.first = time.Now()
	} else if silence < time.Since(b.last) {
		b.proofs++
		e.blocked = b.proofs >= blockadeProofs && time.Since(b.first) >= minBlockade
	}
	b.last = time.Now()
}

// needsAdministrator reports whether an administrator must act before a call can succeed. Such calls are repeated
// less often.
func (e *Error) needsAdministrator() bool {
	return e.Code == siteapi.CodeRevoked || e.Code == siteapi.CodeProtocol
}

// readError returns the Error of a response with a status of 300 or above.
func readError(server string, resp *http.Response) *Error {
	e := &Error{Server: server, Status: resp.StatusCode, RetryAfter: retryAfter(resp.Header.Get("Retry-After"))}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxError))
	var said siteapi.Error
	if err == nil && json.Unmarshal(body, &said) == nil {
		e.Code, e.Message = said.Code, said.Message
	}
	return e
}

// retryAfter reads the seconds in a Retry-After header (RFC 9110, 10.2.3), at most five minutes.
func retryAfter(s string) time.Duration {
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 {
		return 0
	}
	return min(time.Duration(n)*time.Second, 5*time.Minute)
}
