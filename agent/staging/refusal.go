package staging

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"consort/shared/failover"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

var (
	// ErrCredential means that a download with a credential was refused. Its user must act. What has arrived is kept.
	ErrCredential = errors.New("the login has failed")
	// ErrNotExpired comes with ErrCredential if a new secret would not help.
	ErrNotExpired = errors.New("a new secret for the credential would not help")
)

// setupError is ErrCredential and ErrNotExpired.
type setupError string

func (e setupError) Error() string      { return string(e) }
func (setupError) Is(target error) bool { return target == ErrCredential || target == ErrNotExpired }

var (
	s3Code   = lazyregexp.New(`<Code>([A-Za-z]{1,64})</Code>`)
	s3Region = lazyregexp.New(`(?:^|<Region>)([A-Za-z0-9_-]{1,64})(?:$|</Region>)`)
	// s3KeyProblems are the codes with the status 400 that are about the keys.
	s3KeyProblems = []string{"ExpiredToken", "InvalidToken", "TokenRefreshRequired", "AuthorizationHeaderMalformed"}
)

// s3Error returns the code in the error of an object store, and the region of the bucket. Both may be empty. It can be
// called again for the same response.
func s3Error(resp *http.Response) (code, region string) {
	start, _ := io.ReadAll(io.LimitReader(resp.Body, 8<<10)) // without it, the status is still known
	resp.Body = struct {
		io.Reader
		io.Closer
	}{bytes.NewReader(start), resp.Body}

	if m := s3Code.FindSubmatch(start); m != nil {
		code = string(m[1])
	}
	if m := s3Region.FindStringSubmatch(cmp.Or(resp.Header.Get("X-Amz-Bucket-Region"), string(start))); m != nil {
		region = m[1]
	}
	return code, region
}

// missingError is ErrNoFile after a login, where it does not matter whether the file is public.
type missingError string

func (e missingError) Error() string      { return string(e) }
func (missingError) Is(target error) bool { return target == ErrNoFile }

var s3Missing = map[string]string{"NoSuchKey": "the bucket has no such key", "NoSuchBucket": "there is no such bucket"}

// checkLogin returns ErrCredential if a server refuses a download that has a credential, and ErrNoFile if it has no
// such file.
func (r *Rules) checkLogin(resp *http.Response, isConditional bool) error {
	status := resp.StatusCode
	isRefused := status == http.StatusUnauthorized || status == http.StatusForbidden
	// As in checkResponse, a plain request shows whether the condition is the cause.
	if r.Credential == nil || status < http.StatusMovedPermanently || isConditional && status != http.StatusUnauthorized ||
		isTemporary(resp) {
		return nil
	}

	answer := fmt.Sprintf("%d %s", status, http.StatusText(status))
	isSent, missing := r.sendsCredential(resp.Request), "there is no file at this URL"
	if isSent && r.Credential.Kind == siteapi.CredentialS3 {
		code, region := s3Error(resp)
		if status == http.StatusMovedPermanently && region != "" {
			return setupError("the bucket is in the region " + region + "; set that region in the credential")
		}
		if code == s3Denied {
			return deniedError(r.Credential)
		}
		if code != "" {
			answer += " (" + code + ")"
		}
		isRefused, missing = isRefused || slices.Contains(s3KeyProblems, code), cmp.Or(s3Missing[code], missing)
	}

	switch {
	case isSent && (status == http.StatusNotFound || status == http.StatusGone):
		return missingError(missing + ": the server returned " + answer)
	case !isRefused:
		return nil
	case status == http.StatusForbidden && isSigned(resp.Request.URL.String()):
		return setupError(withoutQuery(resp.Request.URL) + " returned " + answer + "; " + oldSignature)
	case isSent:
		return fmt.Errorf("%w: the server returned %s", ErrCredential, answer)
	case resp.Request.Response != nil:
		return setupError(fmt.Sprintf("the server redirects to %s, which returned %s; %s",
			withoutQuery(resp.Request.URL), answer, r.whyNotSent(resp.Request)))
	}
	return setupError("the server returned " + answer + "; " + r.whyNotSent(resp.Request))
}

func (r *Rules) whyNotSent(req *http.Request) string {
	switch {
	case r.Credential.Covers(req.URL):
		return "the credential was not sent there, because the redirects pass through " +
			withoutQuery(r.strangerBefore(req)) + ", which matches none of the credential's prefixes"
	case failover.IsUnencrypted(req.URL):
		return neverByHTTP
	}
	return "that URL matches none of the credential's prefixes. If you are sure that it is the archive's own " +
		"login or mirror, store the credential again with both prefixes"
}

const (
	neverByHTTP  = "credentials are never sent to http:// URLs, so give the file's https:// URL"
	oldSignature = "the signature in the URL may have expired"
)

// s3Denied is also the code for a missing object, unless the caller may list the bucket.
const s3Denied = "AccessDenied"

func deniedError(c *siteapi.Credential) error {
	text := "the object does not exist, or your access key may not read it: S3 returns 403 (AccessDenied) in both " +
		"cases. Check the object's name"
	if !c.RequesterPays {
		text += ", and whether the bucket needs --requester-pays"
	}
	return setupError(text)
}

// missingLogin returns the ErrNoFile for the refusal of a request without a credential.
func missingLogin(resp *http.Response) error {
	advice := "if the file needs a login, store one with consort credential add, or upload the file"
	switch code, _ := s3Error(resp); {
	case isSigned(resp.Request.URL.String()):
		advice = oldSignature
	case code == s3Denied:
		advice = "the object does not exist, or the bucket is private; for a private bucket, store its keys with " +
			"consort credential add, and give the input as s3://BUCKET/KEY"
	case failover.IsUnencrypted(resp.Request.URL):
		advice += "; " + neverByHTTP
	case resp.Request.Response != nil:
		advice += "; a credential is not sent after a redirect from a URL outside its prefixes, so give the " +
			"redirect's target as the input"
	}
	return fmt.Errorf("%w: the server returned %d %s; %s", ErrNoFile, resp.StatusCode, http.StatusText(resp.StatusCode), advice)
}

// follow is checkRedirect for the client. Archives answer an expired login with a redirect to a login page, where a
// site is seldom allowed to go.
func (r *Rules) follow(req *http.Request, via []*http.Request) error {
	err := r.checkRedirect(req, via)
	if err != nil && r.Credential != nil {
		return fmt.Errorf("%w, or the site cannot follow the redirect to the file: %v", ErrCredential, err)
	}
	return err
}
