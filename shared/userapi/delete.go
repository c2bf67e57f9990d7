package userapi

import (
	"context"
	"fmt"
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

// MaxCheckedJobs is how many jobs a Deletion can name.
const MaxCheckedJobs = 100_000

// Deletion names what a user is about to delete: either jobs or a sweep.
type Deletion struct {
	Jobs  []string `json:"jobs,omitempty"`  // full ids, at most 100,000; unknown ones are skipped
	Sweep string   `json:"sweep,omitempty"` // name or id, or OWNER:NAME
}

// LostHistory has the later jobs that would lose a part of their history by a deletion. They have used or reused
// results of the deleted jobs, directly or through other jobs.
type LostHistory struct {
	Later      []LaterStep `json:"later"`      // at most 50, the nearest first
	More       int         `json:"more"`       // number of further jobs that the caller may read
	Hidden     int         `json:"hidden"`     // number of jobs that the caller may not read
	Incomplete bool        `json:"incomplete"` // the search has stopped early, so there may be more
}

// LaterStep is a job, or some jobs of one sweep.
type LaterStep struct {
	ID      string `json:"id"` // of the job or the sweep
	IsSweep bool   `json:"isSweep"`
	Name    string `json:"name,omitempty"` // the label of the job, or the name of the sweep
	Code    string `json:"code"`
	Jobs    int    `json:"jobs"` // how many are affected
}

// Text describes the step, such as "sweep scan of fit (12 jobs)".
func (s LaterStep) Text() string {
	switch {
	case s.IsSweep:
		return fmt.Sprintf("sweep %s of %s (%s)", s.Name, s.Code, countJobs(s.Jobs))
	case s.Name != "":
		return fmt.Sprintf("job %s of %s (%s)", s.ID, s.Code, s.Name)
	}
	return fmt.Sprintf("job %s of %s", s.ID, s.Code)
}

// Warning says what is lost. It is empty if no later job is affected.
func (l *LostHistory) Warning() string {
	const advice = " Their results stay, but the provenance loses the values, file names and logs of the deleted " +
		"jobs for good. To keep that history, let the jobs expire instead."
	n := l.More + l.Hidden
	for _, step := range l.Later {
		n += step.Jobs
	}
	switch {
	case n > 0:
		return "Later results lose their history: " + countJobs(n) + "." + advice
	case l.Incomplete:
		return "Later results may lose their history." + advice
	}
	return ""
}

// Rest returns the lines that follow the list Later.
func (l *LostHistory) Rest() (lines []string) {
	if l.More > 0 {
		lines = append(lines, countJobs(l.More)+" more")
	}
	if l.Hidden > 0 {
		lines = append(lines, countJobs(l.Hidden)+" that you may not see")
	}
	if l.Incomplete {
		lines = append(lines, "perhaps others: the search could not be completed")
	}
	return lines
}

func countJobs(n int) string {
	if n == 1 {
		return "1 job"
	}
	return fmt.Sprintf("%d jobs", n)
}

// LostHistory returns the later jobs that would lose a part of their history by a deletion. It changes nothing.
func (c *Client) LostHistory(ctx context.Context, d Deletion) (*LostHistory, error) {
	lost := new(LostHistory)
	r, err := c.jsonRequest(http.MethodPost, "/provenance/lost-history", d, lost)
	if err != nil {
		return nil, err
	}
	r.repeatable = true
	return lost, c.do(ctx, r)
}
