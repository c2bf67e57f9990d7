package userapi

import (
	"context"
	"net/url"
	"time"
)

// Usage is the response to GET /api/v1/usage: what uses the space of the caller, or with the parameter user of another
// user. An input that several of these jobs use counts once in UsedBytes, and is in the Bytes of each job.
type Usage struct {
	Account
	Largest  []StoredJob `json:"largest"`  // the ten jobs with the largest files
	Expiring []StoredJob `json:"expiring"` // the ten jobs whose files are deleted next
}

// StoredJob is a job with the size of its files.
type StoredJob struct {
	ID         string    `json:"id"`
	Label      string    `json:"label,omitempty"`
	Definition string    `json:"definition"`
	Phase      string    `json:"phase"`
	Bytes      int64     `json:"bytes"` // of inputs and results
	Created    time.Time `json:"created"`
	Expires    time.Time `json:"expires,omitzero"` // when the files are deleted; absent: never

	Script string `json:"script,omitempty"` // the name that people know a script by, such as fit.py
}

// Usage returns what uses the space of a user. Without a name it is the caller.
func (c *Client) Usage(ctx context.Context, user string) (*Usage, error) {
	query := url.Values{}
	if user != "" {
		query.Set("user", user)
	}
	usage := new(Usage)
	return usage, c.getJSON(ctx, "/usage", query, usage)
}
