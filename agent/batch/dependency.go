package batch

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"consort/shared/setting"
	"consort/shared/siteapi"
)

// This file turns dependencies on Consort's jobs into dependencies on Slurm's. Slurm ignores some conditions on jobs that
// it has forgotten, so it gets only the ids of jobs that it certainly knows.

// errEarly means that a target is about to be submitted or to be listed.
var errEarly = errors.New("a dependency is not in Slurm yet")

// DependencyError is in an ErrRejected for a job script whose own dependency has failed before the submit.
type DependencyError struct {
	Condition, Why string
	Tasks          []string // if there are any, the dependency has failed only for these tasks of the array
}

func (e *DependencyError) Error() string {
	return "the dependency " + e.Condition + " cannot be satisfied: " + e.Why
}

// completedTime is how long the success of a script is remembered for the jobs that are on their way to wait for it.
const completedTime = 10 * time.Minute

// noteCompleted is called when a script has succeeded. The caller holds mu.
func (t *Tracker) noteCompleted(j *Job) {
	const cleanAt = 1000
	if len(t.handed.completed)%cleanAt == 0 {
		maps.DeleteFunc(t.handed.completed, func(_ string, at time.Time) bool { return time.Since(at) > completedTime })
	}
	t.handed.completed[j.spec.Job] = time.Now()
}

// targets finds the batch ids of dependencies for one submit.
type targets struct {
	*Tracker
	bySource map[string][]*Job
	ofSweep  map[string]string // the id of its array
}

// conditionsOf returns the parts of --dependency for the jobs of one submit. An array gets the conditions of all its
// tasks: a needless one can only delay a task, or make the agent return it. The caller holds mu.
func (t *Tracker) conditionsOf(members []*submission) (conditions []string, _ error) {
	if !slices.ContainsFunc(members, func(s *submission) bool { return s.job.spec.JobScript.After != nil }) {
		return nil, nil
	}
	all := targets{t, map[string][]*Job{}, map[string]string{}}
	for _, j := range t.jobs {
		if s := j.spec.JobScript; s != nil && !j.closed && !j.evidence.withdrawn {
			all.bySource[j.spec.Job] = append(all.bySource[j.spec.Job], j)
			all.bySource[s.Sweep] = append(all.bySource[s.Sweep], j)
		}
	}

	for _, s := range members {
		for _, alternatives := range s.job.spec.JobScript.After {
			condition, err := all.anyOf(alternatives, s.job.spec.JobScript.Task)
			if err != nil {
				return nil, err
			}
			if condition != "" && !slices.Contains(conditions, condition) {
				conditions = append(conditions, condition)
			}
		}
	}
	return conditions, nil
}

// anyOf returns the condition for some alternatives of a job or a task, or "" if one of them holds already.
func (t targets) anyOf(alternatives []siteapi.Dependency, task string) (string, error) {
	var parts []string
	for _, d := range alternatives {
		if _, hasCompleted := t.handed.completed[d.Source]; hasCompleted && d.Kind != setting.AfterNotOK {
			return "", nil
		}
		id, err := t.idOf(d.Source)
		if err != nil {
			return "", err
		}

		switch d.Kind {
		case setting.AfterOK, setting.AfterAny, setting.AfterNotOK, setting.AfterStart:
		case setting.AfterSameRow:
			array, sameTask, _ := strings.Cut(id, "_")
			if sameTask != task || task == "" {
				return "", fmt.Errorf("%w: %s is not the same task of another array", ErrCannotWait, id)
			}
			id = array
		default:
			return "", fmt.Errorf("%w: their kind is unknown", ErrCannotWait)
		}
		parts = append(parts, d.Kind+":"+id)
	}
	return strings.Join(parts, "?"), nil
}

// idOf returns the batch id of a job, or that of the array of a sweep.
func (t targets) idOf(source string) (string, error) {
	if id := t.ofSweep[source]; id != "" {
		return id, nil
	}
	if t.handed.intended[source] > 0 {
		return "", errEarly
	}

	ids := map[string]bool{}
	found := ""
	for _, j := range t.bySource[source] {
		isJustAccepted := !j.acceptedAt.IsZero() && j.isNew()
		if !isJustAccepted && j.submitted && !j.verdict.Record.Ended && t.lastQuery.Before(j.since) {
			return "", errEarly
		}
		isCancelled := j.evidence.cancelled && j.spec.Job == source // Slurm keeps no record of a cancelled task
		if isCancelled || j.evidence.waitsInVain {
			return "", fmt.Errorf("%w: job %s is being cancelled", ErrCannotWait, j.spec.Job)
		}
		if j.ref.ID == "" || !isJustAccepted && j.evidence.status.State == "" {
			return "", fmt.Errorf("%w: Slurm does not list job %s any more", ErrCannotWait, j.spec.Job)
		}
		found = j.ref.ID
		if j.spec.Job != source {
			found, _, _ = strings.Cut(found, "_")
			t.ofSweep[source] = found
		}
		ids[found] = true
	}
	if len(ids) != 1 {
		return "", fmt.Errorf("%w: %s is not one job or array in Slurm's queue", ErrCannotWait, source)
	}
	return found, nil
}
