package clustertest

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"path"
	"slices"
	"sync"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const (
	jobsPath   = "/rest/trial"
	activeJobs = "/jobs?phase=QUEUED&phase=EXECUTING&limit=500"
	// recentJobs is the number of jobs on which all users work. It is small, so that their requests conflict.
	recentJobs = 8
)

// job is a job that a user has tried to create.
type job struct {
	number int
	id     string // empty until a create is acknowledged
}

func (j job) label() string { return fmt.Sprint("job-", j.number) }
func (j job) path() string  { return jobsPath + "/" + j.id }

// input returns the file that is uploaded with the job. Most have none.
func (j job) input() []byte {
	if j.number%4 != 0 {
		return nil
	}
	return []byte("input of " + j.label())
}

// jobs are the jobs of all users.
type jobs struct {
	mu  sync.Mutex
	all []job
}

func (s *jobs) add() job {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, job{number: len(s.all)})
	return s.all[len(s.all)-1]
}

func (s *jobs) setID(j job, id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[j.number].id = id
}

func (s *jobs) recent() []job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.all[max(0, len(s.all)-recentJobs):])
}

// user sends requests to one node, and records them.
type user struct {
	*load
	node int
}

// act sends a random request.
func (u user) act(ctx context.Context) {
	recent, percent := u.jobs.recent(), rand.IntN(100)
	if percent < 15 || len(recent) == 0 {
		u.create(ctx, opCreate, u.jobs.add())
		return
	}
	switch j := recent[rand.IntN(len(recent))]; {
	case percent < 20 || j.id == "":
		u.create(ctx, opRepeat, j)
	case percent < 30:
		u.change(ctx, opRun, j, "/phase", url.Values{"PHASE": {"RUN"}})
	case percent < 40:
		u.change(ctx, opAbort, j, "/phase", url.Values{"PHASE": {"ABORT"}})
	case percent < 44:
		u.change(ctx, opDelete, j, "", url.Values{"ACTION": {"DELETE"}})
	case percent < 50:
		u.list(ctx, recent)
	case percent < 60:
		u.download(ctx, j)
	default:
		u.read(ctx, j)
	}
}

func (u user) create(ctx context.Context, k kind, j job) operation {
	o := operation{kind: k, job: j.label(), node: u.node, run: j.number%3 == 0}
	form := url.Values{"RUNID": {j.label()}, "text": {j.label()}}
	if o.run {
		form.Set("PHASE", "RUN")
	}
	a := u.try(ctx, &o, request{
		method: http.MethodPost, path: jobsPath, token: coordtest.Alice, key: j.label(), form: form, input: j.input(),
	})
	if o.outcome == done {
		o.id = path.Base(a.location)
		u.jobs.setID(j, o.id)
	}
	u.add(o)
	return o
}

func (u user) change(ctx context.Context, k kind, j job, below string, form url.Values) {
	o := operation{kind: k, job: j.label(), node: u.node}
	u.try(ctx, &o, request{method: http.MethodPost, path: j.path() + below, token: coordtest.Alice, form: form})
	u.add(o)
}

// get is a request of the jobs' owner to the JSON API.
func get(path string, into any) request {
	return request{method: http.MethodGet, path: userapi.APIPrefix + path, token: coordtest.Alice, into: into}
}

func (u user) read(ctx context.Context, j job) operation {
	o, view := operation{kind: opRead, job: j.label(), node: u.node}, userapi.Job{}
	a := u.try(ctx, &o, get("/jobs/"+j.id, &view))
	o.phase, o.version, o.dates = uws.Phase(view.Phase), view.Version, fmt.Sprint(view.Created, view.Ended)
	for _, attempt := range view.Attempts {
		o.epoch = max(o.epoch, attempt.Epoch)
	}
	for _, result := range view.Results {
		o.result += result.SHA256
	}
	u.add(o)

	if o.outcome == done && (view.Owner != "alice" || view.Label != j.label() || len(view.Parameters) != 1 ||
		!slices.Equal(view.Parameters[0].Values, []string{j.label()})) {
		u.addViolation("node %d: %s is not as it was created: %s", u.node, j.label(), a.body)
	}
	return o
}

// list reads the active jobs, and records what the list says about some jobs.
func (u user) list(ctx context.Context, about []job) {
	o, page := operation{kind: opList, node: u.node}, userapi.JobList{}
	u.try(ctx, &o, get(activeJobs, &page))
	phases := map[string]uws.Phase{}
	for _, j := range page.Jobs {
		phases[j.Label] = uws.Phase(j.Phase)
	}
	for _, j := range about {
		if o.job, o.phase = j.label(), phases[j.label()]; o.phase != "" || page.Next == "" {
			u.add(o)
		}
	}
}

func (u user) download(ctx context.Context, j job) operation {
	o := operation{kind: opResult, job: j.label(), node: u.node}
	a := u.try(ctx, &o, request{method: http.MethodGet, path: j.path() + "/results/answer", token: coordtest.Alice})
	if o.outcome == done {
		o.result = hash(a.body)
	}
	u.add(o)
	return o
}

func hash(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }
