package userapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
)

// LineageQuery selects the ancestors or descendants of a job or a file. ID is a qualified name, the id of a job,
// consort:JOB/RESULT, or sha256:<digits>.
type LineageQuery struct {
	ID        string
	Direction string // back, forth, both; empty: back
	Depth     int    // number of relations to follow; 0: only the node itself; AllDepth: all
	Limit     int    // of jobs; 0: the server's default
	Cursor    string
	Same      bool // also follow files with the same content
}

// AllDepth as LineageQuery.Depth follows all relations.
const AllDepth = -1

// Lineage returns one page of ancestors or descendants.
func (c *Client) Lineage(ctx context.Context, q LineageQuery) (*Lineage, error) {
	query := paged(url.Values{"id": {q.ID}}, q.Cursor, q.Limit)
	if q.Direction != "" {
		query.Set("direction", q.Direction)
	}
	if q.Depth >= 0 {
		query.Set("depth", strconv.Itoa(q.Depth))
	}
	if q.Same {
		query.Set("same", "true")
	}
	l := new(Lineage)
	return l, c.getJSON(ctx, "/provenance/lineage", query, l)
}

// paged adds cursor and limit to a query.
func paged(query url.Values, cursor string, limit int) url.Values {
	if cursor != "" {
		query.Set("cursor", cursor)
	}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	return query
}

// Users returns one page of the jobs that used a file, newest first.
func (c *Client) Users(ctx context.Context, id, cursor string, limit int) (*ProvUses, error) {
	page := new(ProvUses)
	return page, c.getJSON(ctx, "/provenance/users", paged(url.Values{"id": {id}}, cursor, limit), page)
}

// Content returns one page of the files with the given SHA-256.
func (c *Client) Content(ctx context.Context, sha256, cursor string, limit int) (*ProvContent, error) {
	page := new(ProvContent)
	return page, c.getJSON(ctx, "/provenance/content/"+url.PathEscape(sha256), paged(url.Values{}, cursor, limit), page)
}

// Computed returns the completed jobs that computed the same as the given job.
func (c *Client) Computed(ctx context.Context, job string) (*ProvJobs, error) {
	list := new(ProvJobs)
	return list, c.getJSON(ctx, "/provenance/computed", url.Values{"job": {job}}, list)
}

// Diff compares two jobs.
func (c *Client) Diff(ctx context.Context, a, b string) (*ProvDiff, error) {
	d := new(ProvDiff)
	return d, c.getJSON(ctx, "/provenance/diff", url.Values{"a": {a}, "b": {b}}, d)
}

// Verify lets the server check the hashes of a job's files and the signatures of its sites.
func (c *Client) Verify(ctx context.Context, job string) (*ProvReport, error) {
	r := new(ProvReport)
	return r, c.getJSON(ctx, "/provenance/verify/"+url.PathEscape(job), nil, r)
}

// Impact returns one page of the jobs and results that depend on a file.
func (c *Client) Impact(ctx context.Context, id, cursor string, limit int) (*ProvImpact, error) {
	page := new(ProvImpact)
	return page, c.getJSON(ctx, "/provenance/impact", paged(url.Values{"id": {id}}, cursor, limit), page)
}

// Retractions returns one page of all retractions.
func (c *Client) Retractions(ctx context.Context, cursor string, limit int) (*ProvRetractions, error) {
	page := new(ProvRetractions)
	return page, c.getJSON(ctx, "/provenance/retractions", paged(url.Values{}, cursor, limit), page)
}

// Retract marks a file that should not be used, or removes that mark. If the file is already retracted, nothing changes
// and already describes the existing retraction. Withdrawing a retraction that does not exist is a Problem with status
// 404.
func (c *Client) Retract(ctx context.Context, r Retract) (already string, err error) {
	body, err := json.Marshal(r)
	if err != nil {
		return "", fmt.Errorf("encode the request: %w", err)
	}
	call := &request{
		method: http.MethodPost, path: APIPrefix + "/provenance/retractions", repeatable: true,
		header: http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, application/problem+json"}},
		body:   func() io.Reader { return bytes.NewReader(body) }, length: int64(len(body)),
		consume: func(resp *http.Response) error {
			if resp.StatusCode == http.StatusNoContent {
				return nil
			}
			var answer Retracted
			if err := c.decodeInto(&answer)(resp); err != nil {
				return err
			}
			already = answer.Message
			return nil
		},
	}
	if err = c.do(ctx, call); r.Withdraw && IsNotFound(err) && call.tries > 1 {
		return "", nil // an earlier try withdrew the retraction, but its response was lost
	}
	return already, err
}

// ProvSAP sends a request to the IVOA provenance service and copies the document to w. Parameters are ID, DEPTH,
// RESPONSEFORMAT and others. complete is false if the server returned only a part of the result. After an error, w may
// have a part of the document.
func (c *Client) ProvSAP(
	ctx context.Context, parameters url.Values, w io.Writer,
) (complete bool, warnings []string, err error) {
	err = c.do(ctx, &request{
		method: http.MethodGet, path: "/provsap", query: parameters,
		consume: func(resp *http.Response) error {
			complete = resp.Header.Get(OverflowHeader) == ""
			warnings = headerTexts(resp.Header, WarningHeader)
			_, err := io.Copy(w, resp.Body)
			return err
		},
	})
	return complete, warnings, err
}

// ReadURL calls read with the content of a URL from the server, such as that of a result.
func (c *Client) ReadURL(ctx context.Context, address string, read func(io.Reader) error) error {
	return c.do(ctx, &request{
		method: http.MethodGet, url: address,
		consume: func(resp *http.Response) error { return read(resp.Body) },
	})
}
