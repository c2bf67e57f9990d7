package staging

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"

	"github.com/minio/minio-go/v7/pkg/signer"

	"consort/shared/ids"
	"consort/shared/siteapi"
)

var (
	// ErrCredential means that a download with a credential was refused. Its user must act. What has arrived is kept.
	ErrCredential = errors.New("the login has failed")
	// ErrNoLogin comes with ErrNoFile if a download without a credential was refused.
	ErrNoLogin = errors.New("if it needs a login, store one with consort credential add, or upload the file")
)

// cacheKey returns the key of what the cache knows about a URL. Downloads with credentials have other keys for each
// owner, so that nobody gets them by naming the same URL.
func (r *Rules) cacheKey(address string) string {
	if r.Credential == nil {
		return noteKey(address)
	}
	return noteKey(r.Owner + "\n" + address)
}

// sendsCredential reports whether a request gets the credential: it is for one of its prefixes, and no redirect on the
// way has changed scheme, host or port.
func (r *Rules) sendsCredential(req *http.Request) bool {
	for before := req.Response; before != nil; before = before.Request.Response {
		if u := before.Request.URL; u.Scheme != req.URL.Scheme || u.Host != req.URL.Host {
			return false
		}
	}
	return r.Credential != nil && r.Credential.Covers(req.URL)
}

// send sends one request, with the credential if it may have it. Only a copy of the request gets the credential, so
// the client cannot carry it along a redirect.
func (r *Rules) send(t http.RoundTripper, req *http.Request) (*http.Response, error) {
	if !r.sendsCredential(req) {
		return t.RoundTrip(req)
	}
	c := r.Credential
	region := cmp.Or(c.Region, "us-east-1")
	resp, err := t.RoundTrip(withCredential(req, c, region))
	if err == nil && c.Kind == siteapi.CredentialS3 && resp.StatusCode == http.StatusBadRequest {
		if _, wanted := s3Error(resp); wanted != "" && wanted != region {
			resp.Body.Close()
			resp, err = t.RoundTrip(withCredential(req, c, wanted))
		}
	}
	if err == nil {
		resp.Request = req
	}
	return resp, err
}

func withCredential(req *http.Request, c *siteapi.Credential, region string) *http.Request {
	req = req.Clone(req.Context())
	switch c.Kind {
	case siteapi.CredentialToken:
		req.Header.Set("Authorization", "Bearer "+c.Secret)
	case siteapi.CredentialCookie:
		req.Header.Set("Cookie", c.Secret)
	case siteapi.CredentialPassword:
		req.SetBasicAuth(c.User, c.Secret)
	case siteapi.CredentialS3:
		// Only the signer of the library is used. Its client would also look for keys of this machine.
		req.Header.Set("X-Amz-Content-Sha256", ids.EmptySHA256)
		return signer.SignV4(*req, c.User, c.Secret, c.SessionToken, region)
	}
	return req
}

var (
	s3Code   = regexp.MustCompile(`<Code>([A-Za-z]{1,64})</Code>`)
	s3Region = regexp.MustCompile(`(?:^|<Region>)([A-Za-z0-9_-]{1,64})(?:$|</Region>)`)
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
	if r.Credential == nil || status < http.StatusMovedPermanently || isConditional && status != http.StatusUnauthorized {
		return nil
	}

	answer := fmt.Sprintf("%d %s", status, http.StatusText(status))
	isSent, missing := r.sendsCredential(resp.Request), "there is no file at this URL"
	if isSent && r.Credential.Kind == siteapi.CredentialS3 {
		code, region := s3Error(resp)
		if status == http.StatusMovedPermanently && region != "" {
			return fmt.Errorf("%w: the bucket is in the region %s, which the credential must name", ErrCredential, region)
		}
		if code != "" {
			answer += " (" + code + ")"
		}
		isRefused, missing = isRefused || slices.Contains(s3KeyProblems, code), cmp.Or(s3Missing[code], missing)
	}

	switch {
	case isSent && (status == http.StatusNotFound || status == http.StatusGone):
		return missingError(missing + ": the server answers " + answer)
	case !isRefused:
		return nil
	case isSent:
		return fmt.Errorf("%w: the server answers %s", ErrCredential, answer)
	case resp.Request.Response != nil:
		return fmt.Errorf("%w: the server redirects to %s, which answers %s; a credential follows no redirect to another "+
			"host or out of its prefixes", ErrCredential, withoutQuery(resp.Request.URL), answer)
	}
	return fmt.Errorf("%w: the server answers %s, and the credential has no prefix for it", ErrCredential, answer)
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
