// Package httperror decides which HTTP status, code and message an error becomes. The table rules has the errors of all
// packages below. Any other error is an internal one: the server logs it and does not show its text.
package httperror

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/accounts"
	"consort/coordinator/attempts"
	"consort/coordinator/auth"
	"consort/coordinator/cluster"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/downloads"
	"consort/coordinator/jobs"
	"consort/coordinator/provenance"
	"consort/coordinator/replica"
	"consort/coordinator/running"
	"consort/coordinator/sftpserver"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/coordinator/studies"
	"consort/coordinator/sweeps"
	"consort/coordinator/uploads"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Response is the HTTP answer to an error.
type Response struct {
	Status     int
	Code       string        // for programs; it never changes
	Message    string        // for people: the problem, and what to do
	RetryAfter time.Duration // the header of that name; 0: none
	Challenge  bool          // add the headers that name the ways to authenticate
}

// Error is an error with its own status, code and message.
type Error struct {
	Status  int
	Code    string
	Message string
}

func (e *Error) Error() string { return e.Message }

// BadRequest returns an error for invalid input.
func BadRequest(message string) error { return &Error{http.StatusBadRequest, "invalid", message} }

// TooLarge returns an error for a body, or a part of one, over its limit.
func TooLarge(message string) error {
	return &Error{http.StatusRequestEntityTooLarge, "too-large", message}
}

// NotFound returns an error for something that does not exist.
func NotFound(message string) error { return &Error{http.StatusNotFound, "not-found", message} }

// NoSuchJob returns the error for a job that does not exist, was deleted, or belongs to another user. It is the same
// for all three, so that users cannot find out which jobs others have. UWS 1.1 requires 403 for the job of another
// user, so this is for JSON and lists.
func NoSuchJob() error { return NotFound("there is no such job") }

// HideForbidden returns NoSuchJob for a job that does not exist and for one that the caller must not see, and other
// errors unchanged.
func HideForbidden(err error) error {
	if f := Classify(err); f.Status == http.StatusForbidden || f.Status == http.StatusNotFound {
		return auth.Hide(err, NoSuchJob())
	}
	return err
}

// HideForMethod is HideForbidden for a job that is read before a request acts on it. See auth.WithoutLapse.
func HideForMethod(method string, err error) error {
	if method != http.MethodGet && method != http.MethodHead {
		err = auth.WithoutLapse(err)
	}
	return HideForbidden(err)
}

// statusChecksumMismatch is a status of the tus protocol.
const statusChecksumMismatch = 460

type rule struct {
	err    error
	status int
	code   string
}

// rules are the errors that clients can see. The first one that matches counts.
var rules = []rule{
	{auth.ErrBadCredentials, http.StatusUnauthorized, "bad-credentials"},
	{auth.ErrUnauthenticated, http.StatusUnauthorized, "unauthenticated"},
	{auth.ErrWeakPassword, http.StatusBadRequest, "weak-password"},
	{auth.ErrBusy, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{auth.ErrForbidden, http.StatusForbidden, "forbidden"},
	{sites.ErrRevoked, http.StatusForbidden, siteapi.CodeRevoked},
	{siteapi.ErrBadToken, http.StatusUnauthorized, siteapi.CodeRefused},
	{sites.ErrRefused, http.StatusForbidden, siteapi.CodeRefused},
	{sites.ErrProtocol, http.StatusBadRequest, siteapi.CodeProtocol},
	{sites.ErrDisputed, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{sites.ErrReplaced, http.StatusConflict, siteapi.CodeStale},
	{command.ErrStale, http.StatusConflict, siteapi.CodeStale},
	{sftpserver.ErrNoLease, http.StatusConflict, siteapi.CodeStale},
	{attempts.ErrUploadAway, http.StatusServiceUnavailable, siteapi.CodeAway},
	{jobs.ErrOnItsWay, http.StatusServiceUnavailable, userapi.CodeOnItsWay},
	{jobs.ErrFilesGone, http.StatusConflict, "files-gone"},
	{jobs.ErrAtSite, http.StatusConflict, "conflict"},
	{jobs.ErrLost, http.StatusGone, "lost"},
	{running.ErrUnavailable, http.StatusConflict, "conflict"},
	{running.ErrNoFile, http.StatusNotFound, "not-found"},
	{running.ErrTooLarge, http.StatusRequestEntityTooLarge, "too-large"},
	{running.ErrTooOften, http.StatusTooManyRequests, "too-many-requests"},
	{running.ErrUsedUp, http.StatusForbidden, "over-limit"},
	{running.ErrOnItsWay, http.StatusServiceUnavailable, userapi.CodeOnItsWay},

	{uploads.ErrNotFound, http.StatusNotFound, "not-found"},
	{uploads.ErrOffset, http.StatusConflict, "conflict"},
	{uploads.ErrLocked, http.StatusLocked, "locked"},
	{uploads.ErrChecksum, statusChecksumMismatch, "wrong-checksum"},
	{uploads.ErrAway, http.StatusServiceUnavailable, "upload-away"},
	{jobs.ErrMissing, http.StatusForbidden, "missing-parameters"},
	{command.ErrIllegalPhase, http.StatusForbidden, "illegal-phase"},
	{command.ErrOverLimit, http.StatusForbidden, "over-limit"}, // 429 would make clients repeat the request
	{command.ErrClosed, http.StatusForbidden, "closed"},        // 503 would, too
	{command.ErrStopped, http.StatusForbidden, "forbidden"},
	{accounts.ErrInvitation, http.StatusNotFound, "not-found"},
	{accounts.ErrExists, http.StatusConflict, "conflict"},
	{accounts.ErrLoginEnded, http.StatusForbidden, "ended"},
	{studies.ErrUnconfirmed, http.StatusConflict, "conflict"},
	{sweeps.ErrDiffers, http.StatusConflict, "conflict"},
	{command.ErrChanged, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{command.ErrKeyConflict, http.StatusConflict, "conflict"},
	{command.ErrIncomplete, http.StatusConflict, siteapi.CodeIncomplete},
	{command.ErrTooLarge, http.StatusRequestEntityTooLarge, "too-large"},
	{content.ErrTooLarge, http.StatusRequestEntityTooLarge, "too-large"},
	{content.ErrDiskSmall, http.StatusRequestEntityTooLarge, "too-large"},
	{definition.ErrTooLarge, http.StatusRequestEntityTooLarge, "too-large"},
	{content.ErrCorrupt, http.StatusInternalServerError, "damaged"},
	{sftpserver.ErrSealed, http.StatusConflict, "conflict"},
	{sftpserver.ErrManifest, http.StatusBadRequest, "invalid"},
	{command.ErrInvalid, http.StatusBadRequest, "invalid"},
	{state.ErrCursor, http.StatusBadRequest, "invalid"},
	{uws.ErrInvalid, http.StatusBadRequest, "invalid"},
	{command.ErrNotFound, http.StatusNotFound, "not-found"},
	{definitions.ErrNotFound, http.StatusNotFound, "not-found"},
	{definitions.ErrPackagesMissing, http.StatusConflict, userapi.CodePackagesMissing},
	{definitions.ErrRefused, http.StatusConflict, "conflict"},
	{provenance.ErrNotFound, http.StatusNotFound, "not-found"},
	{sites.ErrNotFound, http.StatusNotFound, "not-found"},
	{downloads.ErrNone, http.StatusNotFound, "not-found"},
	{cluster.ErrBelowFloor, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{cluster.ErrRefused, http.StatusConflict, "conflict"},
	{sites.ErrExists, http.StatusConflict, "conflict"},
	{sites.ErrInvalid, http.StatusBadRequest, "invalid"},
	{meter.ErrDownloads, http.StatusServiceUnavailable, userapi.CodeNoRoom},
	{meter.ErrBusy, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{jobs.ErrBusy, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{content.ErrNotSafe, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{content.ErrAway, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{content.ErrDiskLow, http.StatusServiceUnavailable, userapi.CodeNoRoom},
	{replica.ErrOverloaded, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{replica.ErrNotLeader, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{replica.ErrStopped, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{replica.ErrUnknown, http.StatusServiceUnavailable, siteapi.CodeUnknown},
	{state.ErrClosed, http.StatusServiceUnavailable, siteapi.CodeBusy},
	{context.Canceled, http.StatusServiceUnavailable, siteapi.CodeBusy}, // the server stops
	{context.DeadlineExceeded, http.StatusServiceUnavailable, siteapi.CodeUnknown},
}

// Classify returns the HTTP answer to an error.
func Classify(err error) Response {
	if lapsed, isLapsed := errors.AsType[*auth.LapsedError](err); isLapsed { // before the error that it hides behind
		return Response{Status: http.StatusForbidden, Code: userapi.CodeLapsed, Message: lapsed.Error()}
	}
	var own *Error
	if errors.As(err, &own) {
		return Response{Status: own.Status, Code: own.Code, Message: own.Message}
	}
	var fe *fiber.Error
	if errors.As(err, &fe) {
		return Response{Status: fe.Code, Code: codeForStatus(fe.Code), Message: routerMessage(fe)}
	}

	if limit, isLimit := errors.AsType[*meter.LimitError](err); isLimit {
		return Classify(TooLarge(limit.Message))
	}
	var retry *auth.RetryError
	if errors.As(err, &retry) {
		return Response{
			Status: http.StatusTooManyRequests, Code: "too-many-logins", Message: retry.Error(), RetryAfter: retry.After,
		}
	}

	for _, r := range rules {
		if !errors.Is(err, r.err) {
			continue
		}
		f := Response{Status: r.status, Code: r.code, Message: err.Error(), Challenge: r.status == http.StatusUnauthorized}
		if err == command.ErrNotFound { // without a text of its own, it is about a job
			f.Message = NoSuchJob().Error()
		}
		if r.status == http.StatusServiceUnavailable || r.status == http.StatusTooManyRequests {
			f.RetryAfter = 2 * time.Second
		}
		return f
	}

	return Response{
		Status: http.StatusInternalServerError, Code: "internal",
		Message: "internal error; the operator can find the reason in the server's log, under this request's id",
	}
}

// routerMessage returns the message for an error of the router or the HTTP library. Their own messages repeat the path.
func routerMessage(e *fiber.Error) string {
	switch e.Code {
	case http.StatusNotFound:
		return "unknown address"
	case http.StatusMethodNotAllowed:
		return "this URL does not support this HTTP method; the Allow header lists the supported methods"
	case http.StatusRequestHeaderFieldsTooLarge:
		return "the header of the request is too large"
	case http.StatusRequestTimeout:
		return "the request arrived too slowly"
	case http.StatusRequestEntityTooLarge:
		return "the body of the request is too large"
	case http.StatusBadRequest:
		return "malformed HTTP request"
	}
	return http.StatusText(e.Code)
}

func codeForStatus(status int) string {
	switch status {
	case http.StatusNotFound:
		return "not-found"
	case http.StatusMethodNotAllowed:
		return "method-not-allowed"
	case http.StatusRequestEntityTooLarge:
		return "too-large"
	case http.StatusRequestHeaderFieldsTooLarge:
		return "too-large"
	case http.StatusUnsupportedMediaType:
		return "unsupported-media-type"
	case http.StatusServiceUnavailable:
		return "busy"
	}
	if status >= 500 {
		return "internal"
	}
	return "invalid"
}
