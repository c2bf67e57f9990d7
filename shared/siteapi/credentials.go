package siteapi

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strings"
)

// Kinds of credentials.
const (
	CredentialToken    = "token"    // Authorization: Bearer, or see Credential.Header
	CredentialCookie   = "cookie"   // the value of the header Cookie
	CredentialPassword = "password" // HTTP Basic
	CredentialS3       = "s3"       // AWS Signature Version 4
)

// CredentialKinds are all kinds of credentials.
var CredentialKinds = []string{CredentialToken, CredentialCookie, CredentialPassword, CredentialS3}

// Credential lets an agent fetch an input from an archive that needs a login. The agent requests it right before the
// download, and keeps it only in memory.
type Credential struct {
	// Problem is why the site does not get the credential, and what its user can do. Of the rest, it has only Name
	// and URL then.
	Problem string `json:"problem,omitempty"`

	Name string `json:"name,omitempty"` // empty in the answer to a LinkRequest that no credential covers
	URL  string `json:"url,omitempty"`  // for a LinkRequest: what the site fetches; see FetchURL

	Kind         string   `json:"kind,omitempty"`
	Prefixes     []string `json:"prefixes,omitempty"` // of the http and https URLs to which it may be sent
	User         string   `json:"user,omitempty"`     // with a password; for S3, the access key
	Secret       string   `json:"secret,omitempty"`
	SessionToken string   `json:"sessionToken,omitempty"` // of temporary keys for S3
	Region       string   `json:"region,omitempty"`       // for S3

	Header        string `json:"header,omitempty"`        // for a token: "NAME" or "NAME: SCHEME"; empty: "Authorization: Bearer"
	RequesterPays bool   `json:"requesterPays,omitempty"` // for S3
}

// LinkRequest asks for the credential that covers a file which a DataLink answer names.
type LinkRequest struct {
	URL string `json:"url"`
}

// TokenHeader splits a Credential.Header. The scheme may be empty.
func TokenHeader(header string) (name, scheme string) {
	name, scheme, _ = strings.Cut(cmp.Or(header, "Authorization: Bearer"), ":")
	return strings.TrimSpace(name), strings.TrimSpace(scheme)
}

// HasServer reports whether u, which must come from ParseURL, has the scheme, host and port of one of the prefixes.
func (c *Credential) HasServer(u *url.URL) bool {
	return slices.ContainsFunc(c.Prefixes, func(prefix string) bool {
		p, err := ParsePrefix(prefix)
		return err == nil && p.Scheme == u.Scheme && p.Host == u.Host
	})
}

// Covers reports whether the credential is for u, which must come from ParseURL.
func (c *Credential) Covers(u *url.URL) bool {
	return slices.ContainsFunc(c.Prefixes, func(prefix string) bool { return HasPrefix(u, prefix) })
}

// ParsePrefix parses and normalizes the prefix of the addresses that a credential is for.
func ParsePrefix(text string) (*url.URL, error) {
	if strings.ContainsAny(text, "*?#") {
		return nil, errors.New(`a prefix must not contain "*", "?" or "#"; it already covers every URL below its ` +
			"path, with any query")
	}
	if IsS3(text) {
		return parseS3(text)
	}
	return ParseURL(text)
}

// HasPrefix reports whether u, which must come from ParseInputURL, has the scheme, host and port of a prefix, and its
// path or a path below it. So "/data" covers "/data/a.fits", but not "/database".
func HasPrefix(u *url.URL, prefix string) bool {
	p, err := ParsePrefix(prefix)
	return err == nil && p.Scheme == u.Scheme && p.Host == u.Host &&
		(u.Path == p.Path || strings.HasPrefix(u.Path, strings.TrimSuffix(p.Path, "/")+"/"))
}
