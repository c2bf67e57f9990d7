package userapi

import (
	"context"
	"net/url"
)

// ResourceAdvice is the response to GET /api/v1/definitions/{name}/advice. It compares what recent jobs of a definition
// asked for with what they used.
type ResourceAdvice struct {
	AllUsers bool        `json:"allUsers"` // false: only the jobs of the caller
	Jobs     int         `json:"jobs"`     // that completed, at most 200
	Cores    ResourceUse `json:"cores"`    // that were busy on average
	Memory   ResourceUse `json:"memory"`   // in bytes: on one node; of the largest process, if not all were measured
	RunTime  ResourceUse `json:"runTime"`  // in seconds; asked is the run limit, 0 for none
}

// ResourceUse is the use of one resource. Median and Most are missing if the sites measured nothing.
type ResourceUse struct {
	Asked  float64 `json:"asked"` // median
	Median float64 `json:"median,omitempty"`
	Most   float64 `json:"most,omitempty"`   // 90 % of the jobs used no more
	Advice string  `json:"advice,omitempty"` // a sentence with a better value, if one is clear
}

// Advice compares what recent jobs of a definition asked for with what they used.
func (c *Client) Advice(ctx context.Context, name string) (*ResourceAdvice, error) {
	advice := new(ResourceAdvice)
	return advice, c.getJSON(ctx, "/definitions/"+url.PathEscape(name)+"/advice", nil, advice)
}
