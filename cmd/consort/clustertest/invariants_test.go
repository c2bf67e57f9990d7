package clustertest

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// finish stops the load, and reads everything from every node. Then it checks the history.
func (l *load) finish(moreChecks ...func()) {
	l.leader()
	l.stopUsers()
	l.repeatOpenCreates()
	l.waitIdle()
	l.stopSites()
	l.waitCopies(true)
	for _, node := range l.nodes {
		user{l, node}.checkNode()
	}
	for _, check := range moreChecks {
		check()
	}
	l.checkSameState()

	l.violations = append(l.violations, checkHistory(slices.DeleteFunc(slices.Clone(l.operations), isOfChain))...)
	for _, v := range l.violations[:min(10, len(l.violations))] {
		l.t.Error(v)
	}
	if l.leaderChanges == 0 {
		l.t.Error("the leader never changed, so this run proves nothing")
	}
}

// answered repeats an operation until it has an answer.
func (l *load) answered(send func() operation) (o operation) {
	l.t.Helper()
	l.eventually("a node answers", func() error {
		if o = send(); !o.outcome.isAnswer() {
			return fmt.Errorf("%s: %v", o.job, o)
		}
		return nil
	})
	return o
}

// repeatOpenCreates repeats the creates whose outcome is still unknown, as a client does.
func (l *load) repeatOpenCreates() {
	for _, j := range l.jobs.all {
		sent := func(o operation) bool { return o.outcome == unknown && o.kind != opList && o.job == j.label() }
		if j.id == "" && l.count(0, sent) > 0 {
			u := user{l, l.nodes[j.number%len(l.nodes)]}
			l.answered(func() operation { return u.create(l.t.Context(), opRepeat, j) })
		}
	}
}

// waitIdle waits until all queued jobs have ended, and no attempt is open.
func (l *load) waitIdle() {
	l.eventually("all jobs have ended", func() error {
		var page userapi.JobList
		if a := l.operate(1, http.MethodGet, activeJobs, nil, &page); len(page.Jobs) == 0 {
			return a.err
		}
		return fmt.Errorf("%d have not, such as %+v", len(page.Jobs), page.Jobs[0])
	})
	l.eventually("all attempts have ended", func() error {
		var list userapi.SiteList
		err := l.operate(1, http.MethodGet, "/sites", nil, &list).err
		for _, s := range list.Sites {
			if *s.Running > 0 {
				err = errors.Join(err, fmt.Errorf("%s has %d", s.Name, *s.Running))
			}
		}
		return err
	})
}

// checkNode adds a read of every job and result to the history, and compares the jobs with the node's list.
func (u user) checkNode() {
	listed := u.listAll(coordtest.Alice)
	for _, j := range u.jobs.all {
		if j.id == "" {
			continue
		}
		o := u.answered(func() operation { return u.read(u.t.Context(), j) })
		if phase := uws.Phase(listed[j.id].Phase); phase != o.phase {
			u.addViolation("node %d: %s is %q, but %q in the list", u.node, j.label(), o.phase, phase)
		}
		delete(listed, j.id)
		if o.outcome == done && j.input() != nil {
			u.checkInput(j)
		}
		if o.phase == uws.Completed {
			u.answered(func() operation { return u.download(u.t.Context(), j) })
			u.checkProvenance(j, o.result)
		}
	}

	for _, j := range listed {
		u.addViolation("node %d: %s is a duplicate of %s: no create returned this id", u.node, j.ID, j.Label)
	}
	if n := len(u.listAll(coordtest.Bob)); n > 0 {
		u.addViolation("node %d shows %d jobs to another user", u.node, n)
	}
}

// fetch repeats a request until it has an answer. It is not a part of the history.
func (u user) fetch(r request) (a answer) {
	u.answered(func() operation {
		o := operation{job: r.path, node: u.node}
		a = u.try(u.t.Context(), &o, r)
		return o
	})
	return a
}

// listAll returns the jobs of a user by their ids.
func (u user) listAll(token string) map[string]userapi.Summary {
	all := map[string]userapi.Summary{}
	for query := (url.Values{"limit": {"500"}}); ; {
		var page userapi.JobList
		r := get("/jobs?"+query.Encode(), &page)
		r.token = token
		must(u.t, u.fetch(r).err)
		for _, j := range page.Jobs {
			all[j.ID] = j
		}
		if page.Next == "" {
			return all
		}
		query.Set("cursor", page.Next)
	}
}

func (u user) checkInput(j job) {
	a := u.fetch(request{method: http.MethodGet, path: j.path() + "/parameters/data", token: coordtest.Alice})
	if !bytes.Equal(a.body, j.input()) {
		u.addViolation("node %d: the input of %s is %.200q", u.node, j.label(), a.body)
	}
}

func (u user) checkProvenance(j job, result string) {
	if a := u.fetch(get("/jobs/"+j.id+"/provenance", nil)); !bytes.Contains(a.body, []byte(result)) {
		u.addViolation("node %d: the provenance of %s does not name its result: %.200s", u.node, j.label(), a.body)
	}
}

// checkSameState compares the hashes of all states after the same entry of the log.
func (l *load) checkSameState() {
	l.t.Helper()
	var c userapi.Comparison
	l.eventually("all nodes have hashed their state", func() error {
		c = userapi.Comparison{}
		err := l.operate(1, http.MethodPost, "/cluster/verify", nil, &c).err
		for _, n := range c.Nodes {
			if n.Hash == "" {
				err = errors.Join(err, fmt.Errorf("%s: %s", n.ID, n.Problem))
			}
		}
		return err
	})
	differs := func(n userapi.NodeHash) bool { return n.Hash != c.Nodes[0].Hash }
	if len(c.Nodes) != len(l.nodes) || slices.ContainsFunc(c.Nodes, differs) {
		l.addViolation("the states differ: %+v", c)
	}
}
