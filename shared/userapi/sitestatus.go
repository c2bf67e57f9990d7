package userapi

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Downtime is a planned time in which a site runs no jobs. Before it, the site takes only jobs that end in time.
type Downtime struct {
	Start  time.Time `json:"start,omitzero"` // default in a request: now
	End    time.Time `json:"end"`
	Reason string    `json:"reason"` // for users; at most 500 bytes
}

// Announcement is a text of the operators that every page shows.
type Announcement struct {
	Text  string    `json:"text"`           // at most 500 bytes; empty: there is none
	Until time.Time `json:"until,omitzero"` // default: until it is removed
}

// SiteStatusList is the response to GET /api/v1/site-status. It has only the sites and codes that the caller may use.
type SiteStatusList struct {
	Total      int          `json:"total"`      // number of these sites, whatever the search
	TakingJobs int          `json:"takingJobs"` // how many of them take jobs now
	Sites      []SiteStatus `json:"sites"`
	Next       string       `json:"next,omitempty"` // cursor of the next page
}

// The values of SiteStatus.State.
const (
	SiteOnline   = "online"
	SitePaused   = "paused"
	SiteDowntime = "downtime"
	SiteOffline  = "offline"
)

// Site.Status has these values too.
const (
	SiteInvited = "invited"
	SiteRevoked = "revoked"
)

// SiteStatus says whether a site takes jobs, and which codes work there.
type SiteStatus struct {
	Name      string     `json:"name"`
	Title     string     `json:"title,omitempty"`
	State     string     `json:"state"`             // online, paused (online, but it takes no jobs), downtime, offline
	Reason    string     `json:"reason,omitempty"`  // why it is paused or drained
	Drained   bool       `json:"drained,omitempty"` // by "consort site drain"
	LastSeen  time.Time  `json:"lastSeen,omitzero"`
	Batch     string     `json:"batch,omitempty"`
	Total     Room       `json:"total"`               // what it offers
	Free      Room       `json:"free"`                // the part of the offer in which jobs would start now, as far as the site knows
	Downtimes []Downtime `json:"downtimes,omitempty"` // the next one first
	RunsTests bool       `json:"runsTests"`           // its policy agrees to test jobs
	Codes     []SiteCode `json:"codes"`               // that it offers, by name
	// Queues say whether jobs start. They are absent if the site is offline.
	Queues []QueueStatus `json:"queues,omitempty"`
	// Activity is only for operators, auditors and the site's administrators, because it shows the jobs of others.
	Activity *SiteActivity `json:"activity,omitempty"`
}

// QueueStatus says whether jobs start in a batch queue of a site, and how long they wait.
type QueueStatus struct {
	Partition          string `json:"partition,omitempty"`
	State              string `json:"state"`                        // free (a small job would start now), busy, unknown
	Cores              int    `json:"cores"`                        // busy or not
	IdleCores          *int   `json:"idleCores,omitempty"`          // absent if the batch system does not report them
	UsualWaitSeconds   *int64 `json:"usualWaitSeconds,omitempty"`   // median of the last starts; absent without a start
	LongestWaitSeconds int64  `json:"longestWaitSeconds,omitempty"` // so far, among Consort's jobs that still wait
	Text               string `json:"text"`                         // these numbers in words
}

// SiteCode is a code at a site, with the last outcome of its tests there.
type SiteCode struct {
	Name     string    `json:"name"`
	Version  string    `json:"version"` // that has the outcome; without one, the current version
	HasTests bool      `json:"hasTests"`
	Outcome  string    `json:"outcome,omitempty"` // passed, failed or differs; empty: not tested
	Message  string    `json:"message,omitempty"` // why it has not passed
	Tested   time.Time `json:"tested,omitzero"`
	Job      string    `json:"job,omitempty"`    // id of the test job, if the caller may read it
	Running  time.Time `json:"running,omitzero"` // since when new test jobs wait or run
}

// SiteActivity is what the jobs of all users do at a site.
type SiteActivity struct {
	Running int `json:"running"`
	Waiting int `json:"waiting"` // at the site, mostly in its batch queue
	// WaitSeconds is how long the last jobs usually waited at the site; absent if none has run there for a day.
	WaitSeconds *float64 `json:"waitSeconds,omitempty"`
	Ended       []uint32 `json:"ended"`               // attempts that ended in each of the last 24 hours, the present hour last
	Failed      []uint32 `json:"failed"`              // those of them that failed because of the site
	Version     string   `json:"version,omitempty"`   // of its agent
	DiskBytes   int64    `json:"diskBytes,omitempty"` // free for the files of jobs, rounded down
	// SuspectedNodes describes each node that may be broken.
	SuspectedNodes []string `json:"suspectedNodes,omitempty"`
}

// Sums returns how many attempts have ended in the last 24 hours, and how many of them failed because of the site.
func (a *SiteActivity) Sums() (ended, failed int64) {
	for _, n := range a.Ended {
		ended += int64(n)
	}
	for _, n := range a.Failed {
		failed += int64(n)
	}
	return ended, failed
}

// SiteStatus returns one page of the sites whose name, title or tag contains search, which may be empty.
func (c *Client) SiteStatus(ctx context.Context, search, cursor string) (*SiteStatusList, error) {
	list := new(SiteStatusList)
	return list, c.getJSON(ctx, "/site-status", url.Values{"search": {search}, "cursor": {cursor}}, list)
}

// PlanDowntime adds a downtime to a site, or changes its downtime with the same start.
func (c *Client) PlanDowntime(ctx context.Context, site string, d Downtime) error {
	return c.sendJSON(ctx, http.MethodPut, "/sites/"+url.PathEscape(site)+"/downtime", d, nil)
}

// CancelDowntime removes the downtime of a site that has a start. The start may be zero if the site has only one.
func (c *Client) CancelDowntime(ctx context.Context, site string, start time.Time) error {
	r := &request{
		method: http.MethodDelete, path: APIPrefix + "/sites/" + url.PathEscape(site) + "/downtime",
		consume: func(*http.Response) error { return nil },
	}
	if !start.IsZero() {
		r.query = url.Values{"start": {start.UTC().Format(time.RFC3339)}}
	}
	return c.do(ctx, r)
}

// RunTests makes a site run the tests of all its codes again.
func (c *Client) RunTests(ctx context.Context, site string) error {
	return c.sendJSON(ctx, http.MethodPost, "/sites/"+url.PathEscape(site)+"/tests", struct{}{}, nil)
}

// Announcement returns the text that every page shows.
func (c *Client) Announcement(ctx context.Context) (*Announcement, error) {
	a := new(Announcement)
	return a, c.getJSON(ctx, "/announcement", nil, a)
}

// Announce sets the text that every page shows. An empty text removes it.
func (c *Client) Announce(ctx context.Context, a Announcement) error {
	return c.sendJSON(ctx, http.MethodPut, "/announcement", a, nil)
}
