package staging

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"time"
)

// statusError is an answer of a server that cannot send a file now.
type statusError struct {
	status     int
	retryAfter time.Duration // 0: the server names no time
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the server returned %d %s", e.status, http.StatusText(e.status))
}

// isTemporary reports whether a server says that it may have the file later. With 202, it is preparing the file.
func isTemporary(resp *http.Response) bool {
	switch resp.StatusCode {
	case http.StatusAccepted, http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests:
		return true
	}
	return resp.StatusCode >= 500 || resp.StatusCode > http.StatusUnauthorized && resp.Header.Get("Retry-After") != ""
}

// newStatusError reads Retry-After, which has seconds or a date by the server's clock (RFC 9110, 10.2.3).
func newStatusError(resp *http.Response) *statusError {
	e, field := &statusError{status: resp.StatusCode}, resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(field, 10, 32); err == nil {
		e.retryAfter = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(field); err == nil {
		now, err := http.ParseTime(resp.Header.Get("Date"))
		if err != nil {
			now = time.Now()
		}
		e.retryAfter = max(0, at.Sub(now))
	}
	return e
}

// RetryAfter returns the pause that a server has requested with the error of a download, or 0.
func RetryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.retryAfter
	}
	return 0
}

// IsTransient reports whether a download that has failed can succeed later without anybody's help.
func IsTransient(err error) bool {
	var (
		status      *statusError
		name        *net.DNSError
		certificate *tls.CertificateVerificationError
		record      tls.RecordHeaderError
	)
	switch {
	case errors.As(err, &status):
		return status.status != http.StatusNotImplemented && status.status != http.StatusHTTPVersionNotSupported
	case errors.As(err, &name):
		return !name.IsNotFound
	case errors.As(err, &certificate), errors.As(err, &record), errors.Is(err, http.ErrSchemeMismatch):
		return false
	}
	return err != nil && !endsDownload(err) && !errors.Is(err, ErrCredential)
}
