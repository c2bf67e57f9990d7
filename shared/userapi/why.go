package userapi

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// Why is the response to GET /api/v1/jobs/{id}/why: why a job is in its phase, and what it waits for.
type Why struct {
	ID     string `json:"id"`
	Phase  string `json:"phase"`
	Reason string `json:"reason,omitempty"`
	Place  *Place `json:"place,omitempty"` // only of a job that waits for a site
	// Batch is set while the job waits in the batch queue of a site.
	Batch *BatchWait `json:"batch,omitempty"`
	SiteAnswers
}

// BatchWait is the wait of a job in a batch queue.
type BatchWait struct {
	Site    string `json:"site"`
	Seconds int64  `json:"seconds"` // so far
}

// Place is the place of a job in the queue.
type Place struct {
	Text       string    `json:"text"`
	Before     int       `json:"before"`            // jobs of the same owner that start before it
	Group      string    `json:"group,omitempty"`   // for which its owner's jobs count
	GroupFirst bool      `json:"groupFirst"`        // by fair share, no other group is before this one
	OwnerFirst bool      `json:"ownerFirst"`        // by fair share, the owner is the next one in the group
	Groups     *int      `json:"groups,omitempty"`  // that are before this one; for operators
	Owners     *int      `json:"owners,omitempty"`  // of the group that are before this one; for operators
	KeptAt     string    `json:"keptAt,omitempty"`  // the site that keeps room for the job
	KeptFrom   time.Time `json:"keptFrom,omitzero"` // when the job can start there at the latest
}

// SiteAnswers are the answers of the sites that are online to a job.
type SiteAnswers struct {
	Sites  []SiteAnswer `json:"sites"`
	Advice []string     `json:"advice,omitempty"` // sentences: which changes of the job make more sites accept it

	// Warnings are about values that look wrong, and about budgets. Only the answer to a Trial has them.
	Warnings []string `json:"warnings,omitempty"`
	// Budgets are those against which the job would count. Only the answer to a Trial has them.
	Budgets []Budget `json:"budgets,omitempty"`
	// AccountRunLimitSeconds is the longest run limit of the caller's account, if the code allows more. RunLimitSeconds
	// is then what the job would get. Only the answer to a Trial has them.
	AccountRunLimitSeconds int64 `json:"accountRunLimitSeconds,omitempty"`
	RunLimitSeconds        int64 `json:"runLimitSeconds,omitempty"`
}

// SiteAnswer is whether a site accepts a job, and why not.
type SiteAnswer struct {
	Site    string `json:"site"`
	Accepts bool   `json:"accepts"`
	Text    string `json:"text"`

	// For a site that refuses the job.
	Rule   string `json:"rule,omitempty"`   // cores, memory, wall-time, gpus, nodes, scratch, feature, policy …
	Needs  string `json:"needs,omitempty"`  // what the job needs
	Allows string `json:"allows,omitempty"` // what the site allows

	// For a site that accepts the job.
	Free      *Room      `json:"free,omitempty"`
	Total     *Room      `json:"total,omitempty"`
	KeptUntil time.Time  `json:"keptUntil,omitzero"` // it keeps room for another job until then
	Wait      *UsualWait `json:"wait,omitempty"`     // missing if no such job has run there

	Start string       `json:"start,omitempty"` // when the site would start such a job: now, soon, later, unknown
	Queue *QueueStatus `json:"queue,omitempty"` // in which the job would wait; absent if the site does not report it
}

// The values of SiteAnswer.Start.
const (
	StartNow     = "now"
	StartSoon    = "soon"
	StartLater   = "later"
	StartUnknown = "unknown"
)

// Room is room for jobs. 0 cores, GPUs or bytes in a total mean that the site does not count them.
type Room struct {
	Slots       int   `json:"slots"` // jobs
	Cores       int   `json:"cores"`
	GPUs        int   `json:"gpus"`
	MemoryBytes int64 `json:"memoryBytes"`
}

// UsualWait is how long recent jobs of the same definition with the same resources waited until their code started.
type UsualWait struct {
	MedianSeconds float64 `json:"medianSeconds"`
	MostSeconds   float64 `json:"mostSeconds"` // 90 % of the jobs waited no longer
	Jobs          int     `json:"jobs"`
}

// Trial is the body of POST /api/v1/definitions/{name}/check: a job that is not created. The response is SiteAnswers, or
// a Problem that names all wrong and missing values.
type Trial struct {
	Parameters map[string][]string `json:"parameters,omitempty"` // fields of UWS: also references, resources, settings
	Uploads    []TrialUpload       `json:"uploads,omitempty"`
	RunID      string              `json:"runId,omitempty"`
	Seconds    *int64              `json:"seconds,omitempty"` // run limit
	Notify     string              `json:"notify,omitempty"`
	Priority   int32               `json:"priority,omitempty"`
	Sites      []string            `json:"sites,omitempty"`
	AvoidSites []string            `json:"avoidSites,omitempty"`
}

// TrialUpload is a file that would be uploaded. Its content is not needed.
type TrialUpload struct {
	Input    string `json:"input"`
	FileName string `json:"fileName,omitempty"`
	Size     int64  `json:"size"`
}

// Why returns why a job waits.
func (c *Client) Why(ctx context.Context, job string) (*Why, error) {
	why := new(Why)
	return why, c.getJSON(ctx, "/jobs/"+url.PathEscape(job)+"/why", nil, why)
}

// Check checks a submission, and returns what the sites answer to its job. It creates and uploads nothing.
func (c *Client) Check(ctx context.Context, s Submission) (*SiteAnswers, error) {
	t := newTrial(&s)
	answers := new(SiteAnswers)
	return answers, c.sendJSON(ctx, http.MethodPost, "/definitions/"+url.PathEscape(s.Definition)+"/check", t, answers)
}
