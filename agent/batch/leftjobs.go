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

// LeftJobs returns the batch jobs that an ended job script has submitted.
func (j *Job) LeftJobs() (left []OtherJob) {
	lister, canList := j.tracker.system.(OtherLister)
	sessions := readEntries(j.spec.Dir, sessionsFile, "\n")
	if !canList || len(sessions) == 0 {
		return nil
	}

	run := j.Verdict().Record
	for _, o := range lister.OtherJobs() {
		if o.ID == run.ID { // see findByID
			continue
		}
		if o.WorksIn(j.spec.WorkDir) || o.wasSubmittedIn(run) && o.isFrom(sessions, j.spec.JobScript.StartDir) {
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
