package slurm

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"consort/agent/batch"
)

// detailFormat follows queueFormat as a record of its own: id, command, working directory, time limit.
const detailFormat = recordMark + "%i" + fieldMark + "%o" + fieldMark + "%Z" + fieldMark + "%l"

// otherName replaces the name of a job if no Spec could have it.
const otherName = "other"

// detailsByID returns the records of detailFormat.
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

// others remembers the jobs that the agent has not submitted, so that many ends cause one query.
type others struct {
	mu     sync.Mutex
	listed []batch.Status            // by the last answer of Queue
	origin map[string]batch.OtherJob // by id
}

func (o *others) note(list []batch.Status) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.listed = slices.DeleteFunc(slices.Clone(list), func(s batch.Status) bool {
		return strings.HasPrefix(s.Name, "consort-")
	})
}

// OtherJobs implements batch.OtherLister. It needs a command of its own, because the option --format has no field for
// the submitting process. That command runs only if a job is new.
func (s *System) OtherJobs(ctx context.Context) (all []batch.OtherJob, err error) {
	o := &s.others
	o.mu.Lock()
	defer o.mu.Unlock()

	if slices.ContainsFunc(o.listed, func(st batch.Status) bool { return o.origin[st.ID].ID == "" }) {
		var out string
		out, err = s.squeue(ctx, "--states=all", "--Format=JobArrayID:|,SubmitTime:|,AllocNodes:|,AllocSID:")
		o.origin = parseOrigins(out)
	}
	for _, st := range o.listed {
		job := o.origin[st.ID]
		job.ID = st.ID
		job.Dir = st.Dir
		job.HasEnded = st.State == batch.Ended
		all = append(all, job)
	}
	return all, err
}

func parseOrigins(out string) map[string]batch.OtherJob {
	origins := map[string]batch.OtherJob{}
	for line := range strings.Lines(out) {
		if f := strings.Split(strings.TrimSpace(line), "|"); len(f) == 4 {
			id, _ := leaderID(f[0])
			origins[id] = batch.OtherJob{ID: id, Submitted: parseTime(f[1]), Host: f[2], Session: f[3]}
		}
	}
	return origins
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
