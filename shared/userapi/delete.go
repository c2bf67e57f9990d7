package userapi

import (
	"context"
	"net/http"
)

// MaxDeletedJobs is how many jobs one request can delete.
const MaxDeletedJobs = 1000

// JobIDs is the body of POST /api/v1/jobs/delete, with full ids. The answer has those that the request has deleted.
type JobIDs struct {
	Jobs []string `json:"jobs"`
}

// DeleteJobs deletes up to MaxDeletedJobs jobs. Jobs that do not exist are no error.
func (c *Client) DeleteJobs(ctx context.Context, ids []string) error {
	r, err := c.jsonRequest(http.MethodPost, "/jobs/delete", JobIDs{ids}, nil)
	if err != nil {
		return err
	}
	r.repeatable = true
	return c.do(ctx, r)
}
