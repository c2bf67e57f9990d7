package staging

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"

	"consort/shared/ids"
	"consort/shared/siteapi"
)

// sendsCredential reports whether a request gets the credential: it is for one of its prefixes, and all redirects on the
// way came from the servers of its prefixes.
func (r *Rules) sendsCredential(req *http.Request) bool {
	return r.Credential != nil && r.Credential.Covers(req.URL) && r.strangerBefore(req) == nil
}

// strangerBefore returns an address on the way to a request whose server has no prefix of the credential, or nil.
func (r *Rules) strangerBefore(req *http.Request) *url.URL {
	for before := req.Response; before != nil; before = before.Request.Response {
		if !r.Credential.HasServer(before.Request.URL) {
			return before.Request.URL
		}
	}
	return nil
}

// send sends one request, with the credential if it may have it. Only a copy of the request gets the credential, so
// the client cannot carry it along a redirect.
// The cookies that a login earns go only where the credential goes.
func (r *Rules) send(t http.RoundTripper, jar http.CookieJar, req *http.Request) (resp *http.Response, err error) {
	defer func() {
		if err == nil && r.Credential != nil && r.Credential.HasServer(req.URL) {
			jar.SetCookies(req.URL, resp.Cookies())
		}
	}()
	if !r.sendsCredential(req) {
		return t.RoundTrip(req)
	}
	c := r.Credential
	region := cmp.Or(c.Region, "us-east-1")
	login := withCredential(req, c, region)
	setCookies(login, jar.Cookies(req.URL))
	resp, err = t.RoundTrip(login)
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
		name, scheme := siteapi.TokenHeader(c.Header)
		req.Header.Set(name, strings.TrimSpace(scheme+" "+c.Secret))
	case siteapi.CredentialCookie:
		req.Header.Set("Cookie", c.Secret)
	case siteapi.CredentialPassword:
		req.SetBasicAuth(c.User, c.Secret)
	case siteapi.CredentialS3:
		if c.RequesterPays {
			req.Header.Set("X-Amz-Request-Payer", "requester")
		}
		// Only the signer of the library is used. Its client would also look for keys of this machine.
		req.Header.Set("X-Amz-Content-Sha256", ids.EmptySHA256)
		return signer.SignV4(*req, c.User, c.Secret, c.SessionToken, region)
	}
	return req
}

// setCookies adds cookies to a request, in place of those with their names.
func setCookies(req *http.Request, cookies []*http.Cookie) {
	for _, cookie := range cookies {
		others := slices.DeleteFunc(strings.Split(req.Header.Get("Cookie"), ";"), func(pair string) bool {
			return strings.HasPrefix(strings.TrimSpace(pair), cookie.Name+"=")
		})
		req.Header.Set("Cookie", strings.TrimSpace(strings.Join(others, ";")))
		req.AddCookie(cookie)
	}
}
