package coordinator_test

import (
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// brief is a definition whose results are kept for two days only.
const brief = `format = 1
name = "brief"
version = "1"
title = "Results for two days"
retention = { default = "2d" }
[run]
command = ["/bin/true"]
[[output]]
name = "answer"
main = true
file = "answer.txt"
`

// longQueue is a site whose jobs are in the same state for days.
type longQueue struct {
	t     *testing.T
	start func() *coordtest.Node
	node  *coordtest.Node
	site  *coordtest.Site
	jobs  []*coordtest.Attempt
}

// stay reports a state of all jobs and keeps it for some days. On each day, the coordinator is off for most of the
// time, because simulated time is slow while it runs. Users must see the phase and the reason.
func (q *longQueue) stay(days int, state, reason, phase string, ran int64) {
	q.t.Helper()
	poll := q.site.PollRequest(0, 0)
	for _, a := range q.jobs {
		report := siteapi.Report{State: state, Facts: siteapi.Facts{Reason: reason}}
		if _, e := q.site.Call(a.Path()+"/report", report, nil); e != nil {
			q.t.Fatalf("%+v", e)
		}
		poll.Attempts = append(poll.Attempts, siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch, RunSeconds: ran})
	}
	if state == "staging" {
		poll.Drain, poll.Problem = true, reason
	}

	for range days {
		halt(q.t, q.node.Server)
		time.Sleep(23 * time.Hour)
		q.node = q.start()
		q.site.UseNode(q.node)
		for range 2 {
			if r := q.poll(poll); len(r.Cancel)+len(r.Forget)+len(r.Leases) > 0 {
				q.t.Fatalf("%s: %+v", state, r)
			}
			time.Sleep(4 * time.Minute) // longer than a new leader waits before it decides anything
		}
	}
	for _, a := range q.jobs {
		v := q.node.View(a.Job)
		document := q.node.Get("/rest/" + v.Definition + "/" + a.Job).Text()
		if v.Phase != phase || v.Reason != reason || !strings.Contains(document, reason) {
			q.t.Errorf("%s %s: %s %q, want %s %q", v.Definition, state, v.Phase, v.Reason, phase, reason)
		}
	}
}

func (q *longQueue) poll(r siteapi.PollRequest) (answer siteapi.PollResponse) {
	q.t.Helper()
	if _, e := q.site.Call(siteapi.PollPath, r, &answer); e != nil {
		q.t.Fatalf("%+v", e)
	}
	return answer
}

// TestWeekInQueue runs jobs at a site whose batch system takes no jobs for a day. Then they wait for a week in its
// queue, and are suspended for a day. They must complete, although that is longer than every limit: run limit,
// silence, retention.
func TestWeekInQueue(t *testing.T) {
	testenv.Slow(t)
	coordtest.FakeTime(t, func(t *testing.T) {
		dir := t.TempDir()
		q := &longQueue{t: t, start: func() *coordtest.Node {
			return startSimulated(t, dir, func(c *coordinator.Config) {
				files := fstest.MapFS{"brief/definition.toml": &fstest.MapFile{Data: []byte(brief)}}
				c.Definitions = append(c.Definitions, definitions.Folder{Name: "brief", FS: files})
			})
		}}
		q.node = q.start()
		q.site = q.node.AddSite("paris")
		for _, name := range []string{"brief", "lost-requeue", "lost-stop"} {
			q.node.Create(name, "PHASE", "RUN")
			q.jobs = append(q.jobs, q.site.TakeLease())
		}

		q.stay(1, "staging", "slurm takes no jobs at the moment: partition main is in maintenance", "QUEUED", 0)
		q.stay(7, "submitted", "Priority", "QUEUED", 0)
		q.stay(0, "running", "", "EXECUTING", 1800)
		q.stay(1, "suspended", "suspended by an administrator", "SUSPENDED", 1800)
		q.stay(0, "running", "", "EXECUTING", 1800)
		for _, a := range q.jobs {
			a.Commit(siteapi.Facts{}, coordtest.MainOutput("late and right"))
			v := q.node.View(a.Job)
			if v.Phase != "COMPLETED" || len(v.Attempts) != 1 || v.Destruction.Before(v.Ended.Add(2*day)) {
				t.Errorf("%s: %s after %d attempts; ended %s, kept until %s",
					v.Definition, v.Phase, len(v.Attempts), v.Ended, v.Destruction)
			}
		}
	})
}
