package userapi

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// UsageSums is the response to GET /api/v1/usage/sums.
type UsageSums struct {
	By     []string   `json:"by"`
	Of     string     `json:"of"` // whose jobs are counted, for people
	Rows   []UsageRow `json:"rows"`
	Total  Use        `json:"total"`
	Method string     `json:"method"`          // how energy and CO2e are estimated
	Notes  []string   `json:"notes,omitempty"` // what the sums lack
}

// UsageRow is one row of UsageSums. It has the names by which the use is summed.
type UsageRow struct {
	Month string `json:"month,omitempty"` // in UTC, such as 2026-01
	User  string `json:"user,omitempty"`
	Group string `json:"group,omitempty"`
	Code  string `json:"code,omitempty"`
	Site  string `json:"site,omitempty"`
	Use

	Script string `json:"script,omitempty"` // the name that people know a script by, such as fit.py
}

// Use is what some jobs have used, with their failed attempts.
type Use struct {
	Jobs      int64   `json:"jobs"`      // each counts where and when its code ran first
	Attempts  int64   `json:"attempts"`  // in which the code ran
	CoreHours float64 `json:"coreHours"` // reserved cores times run time
	GPUHours  float64 `json:"gpuHours"`  // reserved GPUs times run time
	CPUHours  float64 `json:"cpuHours"`  // measured CPU time
	// UsedShare is the CPU time divided by the core hours, of the attempts that have both. Absent: none has.
	UsedShare *float64 `json:"usedShare,omitempty"`

	EnergyKWh              *float64 `json:"energyKwh,omitempty"`    // estimated; absent: unknown
	CO2eKg                 *float64 `json:"co2eKg,omitempty"`       // estimated; absent: unknown
	CoreHoursWithoutEnergy float64  `json:"coreHoursWithoutEnergy"` // that the estimates lack, because factors are missing

	// Failures are the jobs that failed or reached their time limit while their code ran. Absent: unknown, and in a
	// footprint.
	Failures *int64 `json:"failures,omitempty"`
	// AttemptsWithoutOutcome ended before the server counted failures. Failures lacks their jobs.
	AttemptsWithoutOutcome int64 `json:"attemptsWithoutOutcome,omitempty"`
	// Users is the number of owners of the jobs. All guests are one user. Absent: none, and in a footprint.
	Users int64 `json:"users,omitempty"`
}

// UsageQuery selects sums. Empty fields select all.
type UsageQuery struct {
	By                      []string // month, user, group, code, site
	User, Group, Code, Site string
	After, Before           string // beginnings of months, such as 2026-01-01
}

// Values returns the query as parameters of a URL.
func (q UsageQuery) Values() url.Values {
	return givenValues(map[string]string{
		"by": strings.Join(q.By, ","), "user": q.User, "group": q.Group, "code": q.Code, "site": q.Site,
		"after": q.After, "before": q.Before,
	})
}

func givenValues(all map[string]string) url.Values {
	values := url.Values{}
	for name, value := range all {
		if value != "" {
			values.Set(name, value)
		}
	}
	return values
}

// UsageSums returns the sums of use that the caller may see.
func (c *Client) UsageSums(ctx context.Context, q UsageQuery) (*UsageSums, error) {
	sums := new(UsageSums)
	return sums, c.getJSON(ctx, "/usage/sums", q.Values(), sums)
}

// States of a Budget.
const (
	BudgetFuture = "future"
	BudgetOpen   = "open"
	BudgetLow    = "low"
	BudgetUsedUp = "used-up"
	BudgetEnded  = "ended"
)

// Budget is how many core hours a group may use in a period, or one user in this month.
type Budget struct {
	Group         string    `json:"group"`          // empty for the monthly core hours of a user
	Site          string    `json:"site,omitempty"` // absent: all sites together
	After         time.Time `json:"after"`          // the beginning of the period
	Before        time.Time `json:"before"`         // its end
	CoreHours     float64   `json:"coreHours"`
	UsedCoreHours float64   `json:"usedCoreHours"` // by attempts that have ended
	LeftCoreHours float64   `json:"leftCoreHours"`
	State         string    `json:"state"`            // future, open, low (from 80 %), used-up (new jobs wait), ended
	RunsOut       time.Time `json:"runsOut,omitzero"` // at the pace so far; absent: it lasts, or is used up
	Text          string    `json:"text"`             // for people
}

// NeedsWarning reports whether the budget is in force, and nearly or fully used up.
func (b *Budget) NeedsWarning() bool { return b.State == BudgetLow || b.State == BudgetUsedUp }

// BudgetList is the response to GET /api/v1/budgets.
type BudgetList struct {
	Budgets []Budget `json:"budgets"`
}

// SetBudget is the body of PUT /api/v1/groups/{name}/budget. It replaces the budget with the same site and period.
type SetBudget struct {
	Site      string   `json:"site,omitempty"` // absent: all sites together
	After     string   `json:"after"`          // the beginning of a month, such as 2026-10-01
	Before    string   `json:"before"`         // the beginning of the month after the period
	CoreHours *float64 `json:"coreHours"`
}

// Budgets returns the budgets that the caller may see.
func (c *Client) Budgets(ctx context.Context) (*BudgetList, error) {
	list := new(BudgetList)
	return list, c.getJSON(ctx, "/budgets", nil, list)
}

// SetBudget gives a group a budget.
func (c *Client) SetBudget(ctx context.Context, group string, b SetBudget) error {
	return c.sendJSON(ctx, http.MethodPut, "/groups/"+url.PathEscape(group)+"/budget", b, nil)
}

// RemoveBudget removes the budget of a group that has the site and the period of b.
func (c *Client) RemoveBudget(ctx context.Context, group string, b SetBudget) error {
	return c.do(ctx, &request{
		method: http.MethodDelete, path: APIPrefix + "/groups/" + url.PathEscape(group) + "/budget",
		query:   givenValues(map[string]string{"site": b.Site, "after": b.After, "before": b.Before}),
		consume: func(*http.Response) error { return nil },
	})
}

// Footprint is the response to GET /api/v1/provenance/footprint: what a job or file and all that it came from have used.
type Footprint struct {
	Total  Use             `json:"total"`
	Parts  []FootprintPart `json:"parts"`
	Method string          `json:"method"`          // how energy and CO2e are estimated
	Notes  []string        `json:"notes,omitempty"` // what the sums lack; absent: they have all jobs
}

// FootprintPart is the use at one site, while it had the same factors.
type FootprintPart struct {
	Site    string         `json:"site"`
	Factors *EnergyFactors `json:"factors,omitempty"` // absent: the site stated none, or none for GPUs
	Use
}

// EnergyFactors are what a site states in its policy.
type EnergyFactors struct {
	WattsPerCore float64 `json:"wattsPerCore"`
	WattsPerGPU  float64 `json:"wattsPerGpu,omitempty"`
	PUE          float64 `json:"pue"`         // power usage effectiveness
	GramsPerKWh  float64 `json:"gramsPerKwh"` // CO2e of the electricity
}

// Footprint returns the use of a job or file of the provenance. With alone, what it came from is left out.
func (c *Client) Footprint(ctx context.Context, id string, alone bool) (*Footprint, error) {
	query := url.Values{"id": {id}}
	if alone {
		query.Set("alone", "true")
	}
	f := new(Footprint)
	return f, c.getJSON(ctx, "/provenance/footprint", query, f)
}
