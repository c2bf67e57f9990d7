package userapi

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Sharing is the response to GET /api/v1/jobs/<id>/sharing: who can read the job besides its owner.
type Sharing struct {
	Users  []string `json:"users,omitempty"`
	Groups []string `json:"groups,omitempty"`
	Links  []Link   `json:"links,omitempty"`
	// Public has the public results that the job is part of: its own, and those that have it in their history.
	Public []PublicResult `json:"public,omitempty"`
}

// Link lets everybody read a job who has its address.
type Link struct {
	ID      string    `json:"id"`
	State   string    `json:"state"` // valid, expired, revoked
	Created time.Time `json:"created,omitzero"`
	Expires time.Time `json:"expires"`
	// Transfers is as in AddLink.
	Transfers bool `json:"transfers,omitempty"`
	// URL is the address. Only the response to AddLink has it.
	URL string `json:"url,omitempty"`
	// FilesExpire is when the files of the job are deleted, which can be before the link ends. Zero: never.
	FilesExpire time.Time `json:"filesExpire,omitzero"`
	// Results has the results that the job has now, if the link is valid.
	Results []SharedResult `json:"results,omitempty"`
}

// SharedResult has the address of a result for programs. It needs no cookie, and works until its link ends.
type SharedResult struct {
	ID  string `json:"id"`
	URL string `json:"url"` // of the file; for a collection or folder, of a ZIP file
	// FilesURL, followed by the path of a file of a collection or folder, is the address of this file.
	FilesURL string `json:"filesUrl,omitempty"`
}

// ChangeSharing is the body of PATCH /api/v1/jobs/<id>/sharing. New users and groups must exist.
type ChangeSharing struct {
	AddUsers     []string `json:"addUsers,omitempty"`
	AddGroups    []string `json:"addGroups,omitempty"`
	RemoveUsers  []string `json:"removeUsers,omitempty"`
	RemoveGroups []string `json:"removeGroups,omitempty"`
}

// AddLink is the body of POST /api/v1/jobs/<id>/links.
type AddLink struct {
	Days int `json:"days,omitempty"` // at most 366; default: 30
	// Transfers lets the link's visitors have results sent that stay at their site.
	Transfers bool `json:"transfers,omitempty"`
}

func sharingPath(job string) string { return "/jobs/" + url.PathEscape(job) }

// Sharing returns who can read a job besides its owner.
func (c *Client) Sharing(ctx context.Context, job string) (*Sharing, error) {
	s := new(Sharing)
	return s, c.getJSON(ctx, sharingPath(job)+"/sharing", nil, s)
}

// ChangeSharing changes who can read a job.
func (c *Client) ChangeSharing(ctx context.Context, job string, change ChangeSharing) error {
	return c.sendJSON(ctx, http.MethodPatch, sharingPath(job)+"/sharing", change, nil)
}

// AddLink creates a link to a job. The request is not repeated after an error: the server returns the address only
// once.
func (c *Client) AddLink(ctx context.Context, job string, link AddLink) (*Link, error) {
	added := new(Link)
	return added, c.sendJSON(ctx, http.MethodPost, sharingPath(job)+"/links", link, added)
}

// RevokeLink ends a link at once.
func (c *Client) RevokeLink(ctx context.Context, job, id string) error {
	return c.do(ctx, &request{
		method: http.MethodDelete, path: APIPrefix + sharingPath(job) + "/links/" + url.PathEscape(id), repeatable: true,
		consume: func(*http.Response) error { return nil },
	})
}
