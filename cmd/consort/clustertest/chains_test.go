package clustertest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

const (
	chainPrefix = "chain-" // of the labels of all jobs of chains, and of the names of their sweeps
	doomed      = "doomed" // sites let a job with this text fail
	chainGap    = 2 * time.Second
)

var chainRows = []string{"a", doomed, "c"}

// chain is a job, a sweep that waits for it, a sweep with a step for each row, a job that gathers, and a last job. One
// row fails until it is retried. The operator owns them, so they are in no list of the other users.
type chain struct {
	*load
	name string
	last string // id of the first job of the last step
}

func (c *chain) sweeps() (first, second string) { return c.name + "-first", c.name + "-second" }

func isOfChain(o operation) bool { return strings.HasPrefix(o.job, chainPrefix) }

func isDoomed(l *siteapi.Lease) bool {
	return slices.ContainsFunc(l.Parameters, func(p siteapi.Parameter) bool {
		return slices.Contains(p.Values,
			doomed)
	})
}

// beginChains runs one chain after the other. When the users stop, the current one must still get to its end.
func (l *load) beginChains() {
	finishing, giveUp := context.WithCancel(l.t.Context())
	stopUsers, stop := l.stopUsers, l.spawn(1, func(ctx context.Context, _ int) {
		for more := true; more; more = pause(ctx, chainGap) {
			c := &chain{load: l, name: fmt.Sprint(chainPrefix, len(l.chains))}
			if err := c.run(finishing); err != nil {
				l.addViolation("%s: %v", c.name, err)
				return
			}
			l.chains = append(l.chains, c)
		}
	})
	l.stopUsers = func() {
		defer giveUp()
		defer time.AfterFunc(2*waitLimit, giveUp).Stop()
		stopUsers()
		stop()
	}
}

// ask repeats a request at any node until it has an answer.
func (c *chain) ask(ctx context.Context, r request) answer {
	r.token = coordtest.Operator
	for {
		o := operation{node: c.nodes[rand.IntN(len(c.nodes))]}
		if a := c.try(ctx, &o, r); o.outcome.isAnswer() || a.status == http.StatusBadRequest ||
			!pause(ctx, retryPause) {
			return a
		}
	}
}

func (c *chain) post(ctx context.Context, below, key string, message any) error {
	return c.ask(ctx, request{method: http.MethodPost, path: userapi.APIPrefix + below, key: key, message: message}).err
}

func (c *chain) createJob(ctx context.Context, step string, form url.Values) (id string, err error) {
	form.Set("RUNID", c.name+"-"+step)
	form.Set("text", step)
	a := c.ask(ctx, request{method: http.MethodPost, path: jobsPath, key: form.Get("RUNID"), form: form})
	return path.Base(a.location), a.err
}

func (c *chain) run(ctx context.Context) error {
	gate, err := c.createJob(ctx, "gate", url.Values{}) // a draft, so that no row fails before the chain is whole
	if err != nil {
		return err
	}
	if err := c.submit(ctx, gate); err != nil {
		return err
	}
	run := request{method: http.MethodPost, path: jobsPath + "/" + gate + "/phase", form: url.Values{"PHASE": {"RUN"}}}
	if a := c.ask(ctx, run); a.err != nil && a.code != "illegal-phase" { // an earlier try has run it
		return a.err
	}
	return c.retryUntilDone(ctx)
}

func (c *chain) submit(ctx context.Context, gate string) error {
	first, second := c.sweeps()
	for _, s := range []userapi.SubmitSweep{
		{Name: first, Values: map[string][]string{"data": {"consort:" + gate + "/answer"}},
			Each: []userapi.Each{{Name: "text", Values: chainRows}}},
		{Name: second, Values: map[string][]string{"text": {"step"}},
			Each: []userapi.Each{{Name: "data", Text: "sweep:" + first + "/answer"}}},
	} {
		s.Definition = "trial"
		if err := c.post(ctx, "/sweeps", s.Name, s); err != nil {
			return err
		}
	}
	gathers, err := c.createJob(ctx, "gathers", url.Values{"parts": {"sweep:" + second + "/answer"}, "PHASE": {"RUN"}})
	if err == nil {
		c.last, err = c.createJob(ctx, "last", url.Values{"data": {"consort:" + gathers + "/answer"}, "PHASE": {"RUN"}})
	}
	return err
}

// retryUntilDone retries only the first sweep. The new jobs of all later steps must come by themselves.
func (c *chain) retryUntilDone(ctx context.Context) error {
	first, _ := c.sweeps()
	retry := userapi.RetrySweep{Values: map[string][]string{"text": {"retried"}}}
	for id := c.last; ; {
		var j userapi.Job
		err := c.ask(ctx, get("/jobs/"+id, &j)).err
		switch {
		case err != nil || j.Phase == "COMPLETED":
			return err
		case j.ReplacedBy != "":
			id = j.ReplacedBy
		case j.Phase == "ERROR":
			err = c.post(ctx, "/sweeps/"+first+"/retry", "", retry)
		}
		if err != nil || !pause(ctx, 4*retryPause) {
			return fmt.Errorf("the last job %s is %s: %s (%v)", id, j.Phase, j.Reason, err)
		}
	}
}

// checkChains checks that each step and each row has exactly one job that was not replaced, and that this job has
// completed with the results of such jobs. waitIdle has checked that no job waits any more.
func (l *load) checkChains() {
	u := user{l, 1}
	all, current := map[string]*userapi.Job{}, map[string][]string{}
	for id, listed := range u.listAll(coordtest.Operator) {
		if strings.HasPrefix(listed.Label, chainPrefix) {
			all[id] = new(userapi.Job)
			must(l.t, (&chain{load: l}).ask(l.t.Context(), get("/jobs/"+id, all[id])).err)
		}
	}
	for id, j := range all {
		if j.ReplacedBy != "" {
			if next := all[j.ReplacedBy]; next == nil || next.Replaces != id || next.Label != j.Label {
				l.addViolation("%s: job %s is replaced by %+v", j.Label, id, next)
			}
			continue
		}
		current[j.Label] = append(current[j.Label], id)
		isOld := func(in userapi.Input) bool { return all[in.FromJob] == nil || all[in.FromJob].ReplacedBy != "" }
		if j.Phase != "COMPLETED" || slices.ContainsFunc(j.Inputs, isOld) {
			l.addViolation("%s: its current job is %s, with the inputs %+v", j.Label, j.Phase, j.Inputs)
		}
	}
	for _, c := range l.chains {
		c.checkJobs(current)
	}
	l.t.Logf("%d chains with %d jobs have run", len(l.chains), len(all))
	if len(l.chains) == 0 {
		l.addViolation("no chain has run")
	}
}

// checkJobs gets the jobs that were not replaced, by their labels.
func (c *chain) checkJobs(current map[string][]string) {
	for _, step := range []string{"gate", "gathers", "last"} {
		if jobs := current[c.name+"-"+step]; len(jobs) != 1 || jobs[0] == c.last {
			c.addViolation("%s: the step %s has the current jobs %q, want one that came after the retry", c.name, step,
				jobs)
		}
	}
	first, second := c.sweeps()
	for _, sweep := range []string{first, second} {
		var page userapi.SweepRows
		must(c.t, c.ask(c.t.Context(), get("/sweeps/"+sweep+"/rows", &page)).err)
		if len(page.Rows) != len(chainRows) {
			c.addViolation("%s has the rows %+v, want %d", sweep, page.Rows, len(chainRows))
		}
		for _, row := range page.Rows {
			if jobs := current[sweep+" "+row.Name]; !slices.Equal(jobs, []string{row.Job}) {
				c.addViolation("%s: row %s has the job %q, and these are not replaced: %q", sweep, row.Name, row.Job,
					jobs)
			}
		}
	}
}
