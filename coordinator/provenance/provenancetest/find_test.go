package provenancetest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
	"consort/coordinator/provenance"
	"consort/shared/prov"
	"consort/shared/testenv"
)

// runSeveral runs three jobs of alice, the newest of which is the first in the list, and then one of bob.
func (w *world) runSeveral() (alices []string, bobs string) {
	for i := range 3 {
		alices = append(alices, w.run(coordtest.Alice, fmt.Sprint(i), nil, "text", fmt.Sprint("t", i%2)))
	}
	slices.Reverse(alices)
	return alices, w.run(coordtest.Bob, "b", nil, "text", "t0")
}

func TestFindJobs(t *testing.T) {
	w := newWorld(t)
	all, bobs := w.runSeveral()
	find := func(p auth.Principal, f provenance.JobFilter) []string {
		t.Helper()
		var got []string
		for cursor, pages := "", 0; pages == 0 || cursor != ""; pages++ {
			page, err := w.FindJobs(t.Context(), p, f, cursor, 1)
			if err != nil || pages > 10 {
				t.Fatal(err)
			}
			for _, j := range page.Items {
				got = append(got, j.ID)
			}
			cursor = page.Next
		}
		return got
	}

	trial := provenance.JobFilter{Definition: "trial", Version: "1.0.0"}
	for _, test := range []struct {
		p    auth.Principal
		f    provenance.JobFilter
		want []string
	}{
		{alice, trial, all},
		{operator, trial, append([]string{bobs}, all...)},
		{operator, provenance.JobFilter{Site: "paris", Owner: "bob"}, []string{bobs}},
		{operator, provenance.JobFilter{Site: "meudon"}, nil},
		{alice, provenance.JobFilter{Owner: "bob"}, nil},
		{alice, provenance.JobFilter{Definition: "trial", Parameter: "text", Value: "t0"}, []string{all[0], all[2]}},
		{
			operator, provenance.JobFilter{Definition: "trial", Parameter: "number", Value: "1"},
			append([]string{bobs}, all...),
		},
		{alice, provenance.JobFilter{Definition: "trial", Since: time.Now().Add(time.Hour)}, nil},
		{alice, provenance.JobFilter{Definition: "trial", Until: time.Now().Add(-time.Hour)}, nil},
		{alice, provenance.JobFilter{Image: "sha256:none"}, nil},
		{alice, provenance.JobFilter{Software: "gcc@12"}, nil},
	} {
		if got := find(test.p, test.f); !slices.Equal(got, test.want) {
			t.Errorf("%s, %+v: %q, want %q", test.p.Name, test.f, got, test.want)
		}
	}

	page, err := w.FindJobs(t.Context(), operator, provenance.JobFilter{Definition: "trial"}, "", 0)
	if err != nil || len(page.Items) != len(all)+1 {
		t.Errorf("all versions of a definition: %v, %v", page, err)
	}
}

func TestInvalidJobFilters(t *testing.T) {
	w := newWorld(t)
	for parameter, f := range map[string]provenance.JobFilter{
		"version": {Version: "1"}, "parameter": {Parameter: "n"}, "value": {Definition: "trial", Value: "x"}, "software": {Software: "gcc"},
	} {
		_, err := w.FindJobs(t.Context(), alice, f, "", 0)
		checkInvalid(t, parameter, err)
	}
	_, err := w.FindJobs(t.Context(), operator, provenance.JobFilter{}, "", 0)
	checkInvalid(t, "filter", err)
	_, err = w.FindJobs(t.Context(), operator, provenance.JobFilter{Since: time.Unix(1e9, 0)}, "", 0)
	checkInvalid(t, "since", err)
}

// TestJobsOfAgents: a query that starts from an agent or a definition finds its jobs.
func TestJobsOfAgents(t *testing.T) {
	w := newWorld(t)
	all, bobs := w.runSeveral()
	for _, id := range []string{"agt:user.alice", "agt:site.paris", "jdl:trial.v1.0.0"} {
		q := provenance.DefaultQuery(id)
		g := w.query(alice, q).Graph
		for _, job := range all {
			if _, ok := g.Get(prov.Activity, prov.JobID(job)); !ok {
				t.Errorf("%s does not lead to %s", id, job)
			}
		}
		if _, ok := g.Get(prov.Activity, prov.JobID(bobs)); ok {
			t.Errorf("%s leads alice to bob's job", id)
		}
	}

	follow := provenance.DefaultQuery(all[0])
	follow.FollowAgents, follow.Depth = true, 2
	if g := w.query(alice, follow).Graph; len(elementIDs(g)) != 3 {
		t.Errorf("through agents: %v", elementIDs(g))
	}
}

func TestResolve(t *testing.T) {
	w := newWorld(t)
	job := w.run(coordtest.Alice, "a", nil)
	for id, want := range map[string]provenance.Resolved{
		job:                  {Node: prov.JobID(job), Job: job, List: "trial"},
		"job:" + job + ".a1": {Node: prov.AttemptID(job, 1), Job: job, List: "trial"},
		answerOf(job):        {Node: prov.ResultID(job, "answer"), Job: job, List: "trial"},
		"jdl:trial.v1.0.0":   {Node: prov.DefinitionID("trial", "1.0.0")},
		"agt:ctl":            {Node: prov.CoordinatorID()},
	} {
		if got, err := w.Resolve(t.Context(), alice, id); err != nil || *got != want {
			t.Errorf("%s: %+v %v, want %+v", id, got, err, want)
		}
	}
}

func TestTable(t *testing.T) {
	w := newWorld(t)
	all, _ := w.runSeveral()
	table, err := w.Table(t.Context(), alice, "activity", nil, "", 2)
	if err != nil || len(table.Focus) != 2 || table.Next == "" {
		t.Fatalf("table: %+v %v", table, err)
	}
	if table, err = w.Table(t.Context(), alice, "activity", nil, table.Next, 2); err != nil || len(table.Focus) != 1 {
		t.Errorf("its second page: %+v %v", table, err)
	}

	ofDefinition := map[string]string{"definition": "trial"}
	if table, err = w.Table(t.Context(), operator, "activity", ofDefinition, "", 0); err != nil ||
		len(table.Focus) != len(all)+1 {
		t.Errorf("of a definition: %+v, %v", table, err)
	}
	if table, err = w.Table(t.Context(), alice, "used", map[string]string{"job": all[1]}, "", 0); err != nil ||
		len(table.Focus) != 1 {
		t.Errorf("of one job: %+v %v", table, err)
	}

	_, err = w.Table(t.Context(), alice, "nothing", nil, "", 0)
	checkInvalid(t, "table", err)
	_, err = w.Table(t.Context(), alice, "used", map[string]string{"colour": "red"}, "", 0)
	checkInvalid(t, "filter", err)
}

// TestLineageThroughDeletedJob: a deleted job does not interrupt the lineage.
func TestLineageThroughDeletedJob(t *testing.T) {
	w := newWorld(t)
	up, a, b, c := w.runChain()
	w.Do(coordtest.Request{Method: "DELETE", Path: "/rest/trial/" + b, Token: coordtest.Alice})
	testenv.WaitFor(t, "the job is purged", func() bool {
		l := w.lineage(operator, provenance.LineageQuery{ID: "job:" + c, Depth: 2})
		return slices.ContainsFunc(l.Nodes, func(n provenance.Node) bool {
			return n.Job != nil && n.Job.Deleted &&
				n.Job.Owner == ""
		})
	})
	l := w.lineage(alice, provenance.LineageQuery{ID: "job:" + c, Depth: provenance.All})
	checkIDs(t, "through a deleted job", nodeIDs(l), "job:"+c, answerOf(b), "job:"+b, answerOf(a), "job:"+a, up)
	q := provenance.DefaultQuery(c)
	q.Depth = provenance.All
	checkIDs(t, "its graph", elementIDs(w.query(alice, q).Graph), "job:"+c, answerOf(b), "job:"+b, answerOf(a), "job:"+a, up)
	ended := 0
	for r := range w.query(alice, provenance.DefaultQuery(c)).Graph.Statements(prov.Invalidation) {
		reason, _ := r.Attr(prov.QName{Prefix: "fed", Local: "reason"})
		if ended++; r.Ref(0).String() != answerOf(b) || reason.Text() != "deleted" || r.Time.IsZero() {
			t.Errorf("the end of a file is %+v", r)
		}
	}
	if ended != 1 {
		t.Errorf("%d files have ended", ended)
	}
	_, err := w.Query(t.Context(), alice, provenance.DefaultQuery(b))
	checkNotFound(t, "the deleted job", err)
	if l := w.lineage(alice, provenance.LineageQuery{ID: answerOf(b), Direction: provenance.Forth, Depth: 1}); len(l.Nodes) != 2 {
		t.Errorf("its result: %v", nodeIDs(l))
	}
}
