package slurm

import (
	"context"
	"strings"
	"sync"
	"time"

	"consort/agent/batch"
)

// Further records of squeue.
var (
	detailFields = []string{"JobArrayID", "Command", "WorkDir", "TimeLimit"}
	originFields = []string{"JobArrayID", "SubmitTime", "AllocNodes", "AllocSID", "JobArrayID"} // the last makes five
)

// otherName replaces the name of a job if no Spec could have it.
const otherName = "other"

// detailsByID returns the records of detailFields.
func detailsByID(out string) map[string][]string {
	details := map[string][]string{}
	for _, f := range records(out, 4) {
		details[f[0]] = f
	}
	return details
}

// addDetails gives a job script the name of its Spec. In Slurm, it has the name that its user has chosen.
func addDetails(st *batch.Status, f []string) {
	st.Dir = f[2]
	st.TimeLimit, _ = parseDuration(f[3])
	if name := batch.NameOfCommand(f[1]); name != "" {
		st.Name = name
	} else if !batch.ValidName(st.Name) {
		st.Name = otherName
	}
}

// leaderID returns the id that sbatch has printed for a job. Of a heterogeneous job, only the first component counts:
// it runs the script, and the others end with it.
func leaderID(id string) (leader string, isLeader bool) {
	leader, component, _ := strings.Cut(id, "+")
	return leader, component == "" || component == "0"
}

// others has the jobs that the agent has not submitted, from the last answer of Queue.
type others struct {
	mu   sync.Mutex
	jobs []batch.OtherJob
}

// note takes the parsed list, and the output of squeue.
func (o *others) note(list []batch.Status, out string) {
	origins := map[string]batch.OtherJob{}
	for _, f := range records(out, len(originFields)) {
		leader, _ := leaderID(f[0])
		for _, id := range idsOfLine(leader) {
			origins[id] = batch.OtherJob{Submitted: parseTime(f[1]), Host: f[2], Session: f[3]}
		}
	}

	var jobs []batch.OtherJob
	for _, st := range list {
		if strings.HasPrefix(st.Name, "consort-") {
			continue
		}
		job := origins[st.ID]
		job.ID = st.ID
		job.Dir = st.Dir
		job.HasEnded = st.State == batch.Ended
		jobs = append(jobs, job)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.jobs = jobs
}

// OtherJobs implements batch.OtherLister.
func (s *System) OtherJobs() []batch.OtherJob {
	s.others.mu.Lock()
	defer s.others.mu.Unlock()
	return s.others.jobs
}

// ScriptOf implements batch.OtherLister.
func (s *System) ScriptOf(ctx context.Context, id string) (string, error) {
	return s.query(ctx, "scontrol", "write", "batch_script", id, "-")
}

// findScriptRecord returns the last run of a job script, with the resources of all runs. An older job can have had the
// same id.
func findScriptRecord(list []entry, ref batch.Ref) (last batch.Record, isFound bool) {
	var ran time.Duration
	for _, e := range list {
		id, isLeader := leaderID(e.record.ID)
		isOlder := !e.end.IsZero() && e.end.Before(ref.Submitted.Add(-clockMargin))
		if last.ID == "" && hasTask(id, ref.ID) {
			id = ref.ID
		}
		if id != ref.ID || !isLeader || isOlder {
			continue
		}
		if !e.record.Start.IsZero() && !e.end.IsZero() {
			ran += e.end.Sub(e.record.Start)
		}

		before := last
		last = e.record
		last.ID = id
		last.CPUSeconds = before.CPUSeconds + e.cpu.Seconds()
		last.MaxRSSBytes = max(before.MaxRSSBytes, last.MaxRSSBytes)
		if before.ID != "" {
			last.Ran = ran
		}
	}
	return last, last.ID != ""
}
