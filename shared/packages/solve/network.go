package solve

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"consort/shared/lazyregexp"
)

// unreachableError replaces the many lines in which a solver reports its attempts.
type unreachableError struct{ what, host, cause string }

func (e *unreachableError) Error() string {
	return fmt.Sprintf("the %s at %s cannot be reached (%s); check its URL, your network and your proxy", e.what, e.host, e.cause)
}

var (
	failedRequest  = lazyregexp.New(`(?s)error sending request for url\s+\((\S+)\).*(?:cause:|Caused by:|╰─▶) ([^\n]+)`)
	failedDownload = lazyregexp.New(`Download error \(\d+\) ([^\[\n]+) \[(http\S+)\]`)
)

// shortenUnreachable returns other errors of uv and micromamba without the logins in their URLs.
func shortenUnreachable(err error) error {
	if err == nil {
		return nil
	}
	if m := failedRequest.FindStringSubmatch(err.Error()); m != nil {
		return &unreachableError{what: "package index", host: hostOf(m[1]), cause: m[2]}
	}
	if m := failedDownload.FindStringSubmatch(err.Error()); m != nil {
		return &unreachableError{what: "conda channel", host: hostOf(m[2]), cause: m[1]}
	}
	if text := withoutLogins(err.Error()); text != err.Error() {
		return errors.New(text)
	}
	return err
}

var loginInURL = lazyregexp.New(`(https?://)[^/\s]+@`)

func withoutLogins(text string) string { return loginInURL.ReplaceAllString(text, "$1") }

// hostOf leaves out the parts of a URL that can have a token.
func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return "an invalid URL"
	}
	return u.Host
}

// isOfNetwork reports whether uv could not reach a server. That must not change a version.
func isOfNetwork(err error) bool {
	_, isUnreachable := errors.AsType[*unreachableError](err)
	return isUnreachable || strings.Contains(err.Error(), "Failed to fetch")
}
