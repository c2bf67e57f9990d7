package batch

import (
	"context"
	"path/filepath"
	"strings"
	"time"
)

// sessionsFile has a line for each start of a job script: the id of its session, and the name of its machine.
const sessionsFile = "sessions"

// OtherJob is a batch job of the agent's account that the agent has not submitted.
type OtherJob struct {
	ID        string
	Dir       string // its working directory
	HasEnded  bool
	Submitted time.Time

	Host, Session string // of the process that has submitted it
}

// OtherLister is implemented by a System that runs a JobScript.
type OtherLister interface {
	// OtherJobs returns those in the last answer of Queue. The caller must not change the list.
	OtherJobs() []OtherJob
	// ScriptOf returns the script that the batch system has stored for a job.
	ScriptOf(ctx context.Context, id string) (string, error)
}

// WorksIn reports whether the job's working directory is dir, or below.
func (o OtherJob) WorksIn(dir string) bool {
	physical, err := filepath.EvalSymlinks(dir)
	return strings.HasPrefix(o.Dir+"/", dir+"/") || err == nil && strings.HasPrefix(o.Dir+"/", physical+"/")
}

// AwaitOtherJobs waits until the queue shows the jobs that have been submitted so far. All callers share their queries.
// It reports false if the batch system has not answered in time.
func (j *Job) AwaitOtherJobs(ctx context.Context) bool {
	t := j.tracker
	if _, canList := t.system.(OtherLister); !canList {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, max(3*t.cfg.QueryGap, 30*time.Second))
	defer cancel()
	return t.awaitSharedQuery(ctx) == nil
}

// awaitSharedQuery waits for an early query of the queue that has not begun yet.
func (t *Tracker) awaitSharedQuery(ctx context.Context) error {
	t.mu.Lock()
	t.othersWanted = time.Now()
	asked := t.othersWanted
	t.mu.Unlock()
	return t.awaitAnswer(ctx, t.queryWanted, func() bool { return !t.lastQuery.Before(asked) })
}

// LeftJobs returns the batch jobs that an ended script has submitted. Only a job script has sessions.
func (j *Job) LeftJobs() (left []OtherJob) {
	lister, canList := j.tracker.system.(OtherLister)
	sessions := readEntries(j.spec.Dir, sessionsFile, "\n")
	isJobScript := j.spec.JobScript != nil
	if !canList || isJobScript && len(sessions) == 0 {
		return nil
	}

	run := j.Verdict().Record
	for _, o := range lister.OtherJobs() {
		if o.ID == run.ID { // see findByID
			continue
		}
		if o.WorksIn(j.spec.WorkDir) || isJobScript && o.wasSubmittedIn(run) && o.isFrom(sessions, j.spec.JobScript.StartDir) {
			left = append(left, o)
		}
	}
	return left
}

func (o OtherJob) wasSubmittedIn(run Record) bool {
	const margin = 2 * time.Second // for whole seconds, and for the clocks of two machines
	return o.Submitted.After(run.Start.Add(-margin)) && (run.End.IsZero() || o.Submitted.Before(run.End.Add(margin)))
}

// isFrom reports whether the script has submitted the job. A task of srun has another session, so machine and directory
// must do for it.
func (o OtherJob) isFrom(sessions []string, dir string) bool {
	for _, line := range sessions {
		session, host, _ := strings.Cut(line, " ")
		if session == o.Session || shortHost(host) == shortHost(o.Host) && o.WorksIn(dir) {
			return true
		}
	}
	return false
}

func shortHost(name string) string {
	short, _, _ := strings.Cut(name, ".")
	return short
}
