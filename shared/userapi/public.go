package userapi

import (
	"context"
	"net/http"
	"time"
)

// PublicResult is a job that its owner has made public, together with its history.
type PublicResult struct {
	Job string `json:"job"`
	// Identifier is the IRI of the job, which is what a paper cites.
	Identifier string `json:"identifier"`
	// URL is the address of the result's page on this server.
	URL string `json:"url"`
	// Published is when the job was first made public; zero in the plan of a new result.
	Published time.Time `json:"published,omitzero"`
	// Withdrawn is zero while the result is public. A withdrawn result lacks the following fields.
	Withdrawn time.Time `json:"withdrawn,omitzero"`

	Author   string `json:"author,omitempty"`
	Title    string `json:"title,omitempty"`
	Citation string `json:"citation,omitempty"`
	BibTeX   string `json:"bibtex,omitempty"`
	// Files has the references of the files that are public besides the job's results.
	Files []string `json:"files,omitempty"`
}

// MakePublic is the body of POST /api/v1/jobs/<id>/public/plan and of PUT /api/v1/jobs/<id>/public.
type MakePublic struct {
	// Author is the name to cite; semicolons separate several names. Default: the present one, or the user's full name.
	Author string `json:"author,omitempty"`
	// Title defaults to the present one, the job's label, or the title of its code.
	Title string `json:"title,omitempty"`
	// Files has further files that become public, as references from the plan. A reference can also name a whole
	// input, collection or directory. Files that are public already stay public.
	Files []string `json:"files,omitempty"`
	// Confirmation is that of the plan which the owner has seen. PUT requires it.
	Confirmation string `json:"confirmation,omitempty"`
}

// PublicPlan is all that becomes visible if a job is made public.
type PublicPlan struct {
	Result PublicResult `json:"result"`
	// Jobs has the job itself, and then the earlier jobs of its owner. The jobs of a sweep share one entry.
	Jobs     []PublicJob `json:"jobs"`
	JobCount int         `json:"jobCount"`
	// Notes says in sentences what else is visible, what stays hidden, and what is kept.
	Notes []string `json:"notes"`
	// Confirmation changes whenever the jobs or the files do.
	Confirmation string `json:"confirmation"`
}

// PublicJob is what the public sees of one job, or of the jobs of a sweep.
type PublicJob struct {
	ID    string `json:"id"` // of the job or the sweep
	Title string `json:"title"`
	Code  string `json:"code"`
	// Facts has a line for each value, input and note, and for the files that a script has read. For a sweep, it has
	// what all jobs share, also their private files, and then a line for each job.
	Facts []string `json:"facts,omitempty"`
	// Files has the job's outputs, uploaded inputs and logs, except those that can contain a secret.
	Files []PublicFile `json:"files,omitempty"`
}

// PublicFile is a file of a PublicJob.
type PublicFile struct {
	Reference string `json:"reference"` // such as consort:JOB/image, consort:JOB/input:mask/m.fits or consort:JOB/stdout
	Size      int64  `json:"size"`
	// Public means that everybody can download the file.
	Public bool `json:"public"`
}

// PublicResults is the response to GET /api/v1/public-results.
type PublicResults struct {
	Results []PublicResult `json:"results"` // the newest first
}

// PublicResults returns the public results of the user; for operators and auditors, those of all users.
func (c *Client) PublicResults(ctx context.Context) ([]PublicResult, error) {
	list := new(PublicResults)
	err := c.getJSON(ctx, "/public-results", nil, list)
	return list.Results, err
}

// PlanPublic returns what would become visible. It changes nothing.
func (c *Client) PlanPublic(ctx context.Context, job string, r MakePublic) (*PublicPlan, error) {
	plan := new(PublicPlan)
	return plan, c.sendJSON(ctx, http.MethodPost, sharingPath(job)+"/public/plan", r, plan)
}

// MakePublic makes a job public, if the confirmation is that of its plan.
func (c *Client) MakePublic(ctx context.Context, job string, r MakePublic) (*PublicResult, error) {
	result := new(PublicResult)
	return result, c.sendJSON(ctx, http.MethodPut, sharingPath(job)+"/public", r, result)
}

// WithdrawPublic withdraws a public result.
func (c *Client) WithdrawPublic(ctx context.Context, job string) error {
	return c.do(ctx, &request{
		method: http.MethodDelete, path: APIPrefix + sharingPath(job) + "/public", repeatable: true,
		consume: func(*http.Response) error { return nil },
	})
}
