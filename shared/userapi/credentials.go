package userapi

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// MaxSecret is the greatest length in bytes of the secret of a credential, together with its user and session token.
const MaxSecret = 16 << 10

// Credential is a login at an archive, without its secret. Sites use it to fetch inputs for the jobs of its user.
type Credential struct {
	Name     string    `json:"name"`
	Kind     string    `json:"kind"`     // token, cookie, password, s3
	Prefixes []string  `json:"prefixes"` // of the addresses that it is for
	Sites    []string  `json:"sites"`    // that may get it
	Endpoint string    `json:"endpoint,omitempty"`
	Region   string    `json:"region,omitempty"`
	Stored   time.Time `json:"stored"`           // when it got its secret
	Expires  time.Time `json:"expires,omitzero"` // absent: not known
	Expired  bool      `json:"expired"`

	Header        string `json:"header,omitempty"`
	RequesterPays bool   `json:"requesterPays,omitempty"`
}

// CredentialList is the response of GET /api/v1/credentials.
type CredentialList struct {
	Credentials []Credential `json:"credentials"`
}

// CredentialSecret is the part of a credential that changes when it is renewed.
type CredentialSecret struct {
	Secret       string    `json:"secret,omitempty"`       // the token, NAME=VALUE of cookies, the password or the secret key
	User         string    `json:"user,omitempty"`         // for a password; for S3, the access key
	SessionToken string    `json:"sessionToken,omitempty"` // of temporary keys for S3
	Expires      time.Time `json:"expires,omitzero"`       // default: what a JSON Web Token says
}

// SaveCredential is the body of PUT /api/v1/credentials/<name>. It needs a secret.
type SaveCredential struct {
	Kind     string   `json:"kind,omitempty"`     // token, cookie, password, s3; default: s3 for s3://, otherwise token
	Prefixes []string `json:"prefixes"`           // such as https://archive.example.org/data/ or s3://bucket/
	Sites    []string `json:"sites"`              // that may get it; their administrators could read it
	Endpoint string   `json:"endpoint,omitempty"` // address of the S3 server; default: Amazon S3
	Region   string   `json:"region,omitempty"`   // of the bucket
	CredentialSecret

	Header        string `json:"header,omitempty"`        // for a token: NAME or NAME: SCHEME; default: Authorization: Bearer
	RequesterPays bool   `json:"requesterPays,omitempty"` // for S3: the owner of the keys pays for downloads
}

// ChangeCredential is the body of PATCH /api/v1/credentials/<name>: a new secret, other sites, or both. With a new
// secret, the user stays unless it is given.
type ChangeCredential struct {
	Sites []string `json:"sites,omitzero"` // all that may get it from now on
	CredentialSecret
}

// SavedCredential is a credential that was just stored.
type SavedCredential struct {
	Credential
	Restarted int `json:"restarted"`           // jobs that were HELD because of it, and are queued again
	StillHeld int `json:"stillHeld,omitempty"` // such jobs that could not be queued, for example because of a limit
}

// JobsText says what has happened to the jobs that waited for the credential. It is empty if there were none.
func (c *SavedCredential) JobsText() string {
	text := ""
	if c.Restarted > 0 {
		text = fmt.Sprintf(" Jobs that waited for it and are queued again: %d.", c.Restarted)
	}
	if c.StillHeld > 0 {
		text += fmt.Sprintf(" Jobs that could not be queued and are still HELD: %d.", c.StillHeld)
	}
	return text
}

func credentialPath(name string) string { return "/credentials/" + url.PathEscape(name) }

// Credentials returns the credentials of the caller.
func (c *Client) Credentials(ctx context.Context) (*CredentialList, error) {
	list := new(CredentialList)
	return list, c.getJSON(ctx, "/credentials", nil, list)
}

// SaveCredential stores a credential, and replaces the one with the same name.
func (c *Client) SaveCredential(ctx context.Context, name string, r SaveCredential) (*SavedCredential, error) {
	saved := new(SavedCredential)
	return saved, c.sendJSON(ctx, http.MethodPut, credentialPath(name), r, saved)
}

// ChangeCredential gives a credential a new secret, other sites, or both.
func (c *Client) ChangeCredential(ctx context.Context, name string, r ChangeCredential) (*SavedCredential, error) {
	saved := new(SavedCredential)
	return saved, c.sendJSON(ctx, http.MethodPatch, credentialPath(name), r, saved)
}

// DeleteCredential removes a credential.
func (c *Client) DeleteCredential(ctx context.Context, name string) error {
	return c.do(ctx, &request{
		method: http.MethodDelete, path: APIPrefix + credentialPath(name), repeatable: true,
		consume: func(*http.Response) error { return nil },
	})
}

// ConsentPath is the web page on which users choose which of their credentials the jobs of portals may use.
const ConsentPath = "/account/portals"
