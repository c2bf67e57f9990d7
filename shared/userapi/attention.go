package userapi

import (
	"context"
	"net/http"
)

// Values of Attention.Urgency.
const (
	Now  = "now"  // jobs or data suffer
	Soon = "soon" // they will suffer without an action
)

// Attention is a problem about which an operator or the administrator of a site should do something. Kind, site, node,
// code and group identify it.
type Attention struct {
	Kind    string `json:"kind"`    // such as site-offline; docs/reference/metrics.md has the list
	Urgency string `json:"urgency"` // now, soon
	Site    string `json:"site,omitempty"`
	Node    string `json:"node,omitempty"`
	Code    string `json:"code,omitempty"` // name of a definition
	Group   string `json:"group,omitempty"`
	Title   string `json:"title"`  // what is wrong
	Effect  string `json:"effect"` // what follows from it, in sentences
	Action  string `json:"action"` // what to do, in sentences
	Link    string `json:"link"`   // path of a web page that helps
}

// AttentionList is the answer to GET /api/v1/attention.
type AttentionList struct {
	Attention []Attention `json:"attention"`       // the worst first
	Checked   []string    `json:"checked"`         // what was checked without finding a problem
	Notes     []string    `json:"notes,omitempty"` // what an operator should know, but which causes no alert
	Alerts    string      `json:"alerts"`          // how the caller hears of changes: mail, webhook, none
}

// Alerts is the body of PUT /api/v1/account/alerts: how the caller hears of what needs attention.
type Alerts struct {
	Alerts string `json:"alerts"` // mail, webhook, none
}

// Attention returns what needs the attention of the caller.
func (c *Client) Attention(ctx context.Context) (*AttentionList, error) {
	list := new(AttentionList)
	return list, c.getJSON(ctx, "/attention", nil, list)
}

// SetAlerts sets how the caller hears of what needs attention.
func (c *Client) SetAlerts(ctx context.Context, alerts string) error {
	return c.sendJSON(ctx, http.MethodPut, "/account/alerts", Alerts{alerts}, nil)
}
