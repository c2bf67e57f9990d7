package coordinator_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// queue is the batch system of a simulated site. It runs as many jobs as it has slots, and the others wait in order.
// It continues while the site's agent or the coordinator is off.
type queue struct {
	slots int
	jobs  []*batchJob // by submission
}

type batchJob struct {
	*coordtest.Attempt
	plan                    plan
	submitted, begun, ended time.Time // zero: not yet
	reported                string
	done                    bool // the end was reported
}

// plan is what the code of a job does, and the phase in which the job must end.
type plan struct {
	run, upload time.Duration
	fails       bool
	want        string
}

const runLimit = time.Hour

// advance simulates the site until now.
func (q *queue) advance(now time.Time) {
	for {
		var running []*batchJob
		var next *batchJob
		for _, j := range q.jobs {
			switch {
			case !j.begun.IsZero() && j.ended.After(now):
				running = append(running, j)
			case j.begun.IsZero() && next == nil:
				next = j
			}
		}
		if next == nil || len(running) == q.slots {
			return
		}
		// The slot became free when the job ended that was the last to do so before now.
		free := next.submitted
		for _, at := range q.ends(now) {
			free = at
		}
		next.begun = free
		next.ended = free.Add(min(next.plan.run, runLimit))
	}
}

// ends returns the time when the slot for the next job became free, if that job had to wait for one.
func (q *queue) ends(now time.Time) []time.Time {
	var ends []time.Time
	started := 0
	for _, j := range q.jobs {
		if !j.begun.IsZero() {
			started++
			if !j.ended.After(now) {
				ends = append(ends, j.ended)
			}
		}
	}
	slices.SortFunc(ends, time.Time.Compare)
	if taken := started - q.slots; taken >= 0 && taken < len(ends) { // the jobs before it took the earlier ones
		return ends[taken : taken+1]
	}
	return nil
}

// agent is the agent of the site. It sends one poll after the other, and reports what the queue did since the last
// one.
type agent struct {
	t     *testing.T
	site  *coordtest.Site
	queue *queue
	known map[siteapi.AttemptRef]*batchJob // its journal
	plans map[string]plan                  // by job
	runs  map[string]int                   // how often the code of a job was submitted
}

// infos returns the attempts for a poll.
func (a *agent) infos() []siteapi.AttemptInfo {
	var infos []siteapi.AttemptInfo
	for ref, j := range a.known {
		info := siteapi.AttemptInfo{Job: ref.Job, Epoch: ref.Epoch, Done: j.done}
		if now := time.Now(); !j.begun.IsZero() && j.ended.After(now) {
			info.RunSeconds = int64(now.Sub(j.begun).Seconds())
		}
		infos = append(infos, info)
	}
	return infos
}

// poll polls once, handles the answer, and reports changes in the queue.
func (a *agent) poll() {
	a.t.Helper()
	r := a.site.Poll(100, 50, a.infos()...)
	for _, ref := range r.Forget {
		delete(a.known, ref)
	}
	for _, ref := range r.Cancel {
		if j := a.known[ref]; j != nil && !j.done {
			a.end(j, "close", siteapi.CloseRequest{})
		}
	}
	for _, l := range r.Leases {
		a.lease(l)
	}
	a.queue.advance(time.Now())
	for _, j := range slices.SortedFunc(maps.Values(a.known), func(x, y *batchJob) int {
		return cmp.Compare(x.Job, y.Job)
	}) {
		a.report(j)
	}
}

// lease submits a new job, or finds a job to adopt in the queue.
func (a *agent) lease(l siteapi.Lease) {
	ref := siteapi.AttemptRef{Job: l.Job, Epoch: l.Epoch}
	if l.Adopt {
		i := slices.IndexFunc(a.queue.jobs, func(j *batchJob) bool { return j.Job == l.Job && j.Epoch == l.Epoch })
		if i < 0 {
			a.t.Fatalf("%v is to be adopted and was never here", ref)
		}
		a.known[ref] = a.queue.jobs[i]
		return
	}
	if len(a.site.Confirm(ref)) == 0 {
		a.t.Fatalf("the lease of %v was taken back at once", ref)
	}
	j := &batchJob{Attempt: &coordtest.Attempt{Site: a.site, Lease: l}, plan: a.plans[l.Job], submitted: time.Now()}
	a.known[ref], a.queue.jobs = j, append(a.queue.jobs, j)
	a.runs[l.Job]++
}

// report reports the state of a job if it has changed.
func (a *agent) report(j *batchJob) {
	now := time.Now()
	state := "submitted"
	switch {
	case j.done:
		return
	case j.begun.IsZero():
	case j.ended.After(now):
		state = "running"
	case j.plan.run > runLimit:
		a.end(j, "fail", siteapi.FailRequest{Class: "run-limit", Message: "the job ran longer than its limit"})
		return
	case j.plan.fails:
		a.end(j, "fail", siteapi.FailRequest{Class: "user", Message: "no convergence"})
		return
	case now.Sub(j.ended) >= j.plan.upload:
		j.Commit(siteapi.Facts{}, coordtest.MainOutput(j.Job))
		j.done = true
		return
	default:
		state = "uploading"
	}
	if state != j.reported {
		j.Report(state)
		j.reported = state
	}
}

// end ends an attempt with a message.
func (a *agent) end(j *batchJob, how string, message any) {
	if status, e := a.site.Call(j.Path()+"/"+how, message, nil); e != nil {
		a.t.Fatalf("%s %s: %d %+v", how, j.Job, status, e)
	}
	j.done = true
}

// until polls until a time of the day.
func (a *agent) until(at time.Time) {
	for time.Now().Before(at) {
		a.poll()
	}
}

// TestDay simulates a day at a site with a long queue and slow uploads. The coordinator is off for an hour, the
// agent's host restarts, the agent loses its journal, and a clock is wrong for a while. Each job must end normally,
// and its code must run once.
func TestDay(t *testing.T) {
	testenv.Slow(t)
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		var ahead atomic.Int64
		clock := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		start := func() *coordtest.Node {
			return startSimulated(t, dir, func(c *coordinator.Config) { c.WallClock = clock })
		}
		n := start()
		a := &agent{t: t, site: n.AddSite("paris"), queue: &queue{slots: 3},
			known: map[siteapi.AttemptRef]*batchJob{}, plans: map[string]plan{}, runs: map[string]int{}}
		a.site.Clock = clock
		for i := range 36 {
			p := plan{run: time.Duration(20+i%35) * time.Minute, upload: time.Minute, want: "COMPLETED"}
			switch i % 9 {
			case 2:
				p.upload = 3 * time.Hour
			case 4:
				p.run, p.want = 2*time.Hour, "ABORTED"
			case 6:
				p.fails, p.want = true, "ERROR"
			}
			definition := []string{"strict", "lost-stop", "lost-hold", "lost-requeue"}[i%4]
			job := n.Create(definition, "PHASE", "RUN", "EXECUTIONDURATION", fmt.Sprint(int(runLimit.Seconds())))
			a.plans[coordtest.JobID(job)] = p
		}
		morning := time.Now()
		hour := func(h int) time.Time { return morning.Add(time.Duration(h) * time.Hour) }

		a.until(hour(2))
		halt(t, n.Server)
		time.Sleep(time.Hour + time.Minute)
		n = start()
		a.site.UseNode(n)

		a.until(hour(5))
		time.Sleep(25 * time.Minute) // the agent's host is started again
		a.site.RestartAgent()

		a.until(hour(8))
		clear(a.known) // the journal is lost
		a.site.RestartAgent()

		a.until(hour(10))
		halt(t, n.Server)
		ahead.Store(int64(90 * time.Minute))
		n = start()
		a.site.UseNode(n)
		a.until(hour(11))
		ahead.Store(0)
		a.until(hour(20))

		for job, p := range a.plans {
			if v := n.View(job); v.Phase != p.want || len(v.Attempts) != 1 || a.runs[job] != 1 {
				t.Errorf(
					"%s %s: %s after %d attempts and %d runs, want %s after one: %s", v.Definition, job, v.Phase,
					len(v.Attempts), a.runs[job], p.want, v.Reason,
				)
			}
		}
	})
}
