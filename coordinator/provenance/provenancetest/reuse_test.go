package provenancetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
	"consort/coordinator/provenance"
	"consort/shared/siteapi"
)

func TestDiff(t *testing.T) {
	w := newWorld(t)
	a := w.run(coordtest.Alice, "a", nil, "text", "one", "data", "file:raw", "password", "secret1")
	b := w.run(coordtest.Alice, "b", nil, "text", "two", "data", "file:cooked", "password", "secret2")
	d, err := w.Diff(t.Context(), alice, a, "job:"+b)
	if err != nil {
		t.Fatal(err)
	}
	var differ []string
	for _, l := range d.Lines {
		switch {
		case l.Hidden != (l.Name == "password"):
			t.Errorf("hidden: %+v", l)
		case !l.Same && !l.Hidden:
			differ = append(differ, l.Section+" "+l.Name)
		}
	}
	if want := []string{"parameter text", "input data", "output answer"}; d.Same || !slices.Equal(differ, want) {
		t.Errorf("%q differ, want %q", differ, want)
	}
	if strings.Contains(fmt.Sprint(d), "secret1") {
		t.Error("the comparison has a secret")
	}
	same, err := w.Diff(t.Context(), alice, a, a)
	if err != nil || !same.Same || len(same.Lines) < 8 {
		t.Errorf("a job differs from itself: %+v %v", same, err)
	}
	_, err = w.Diff(t.Context(), bob, a, b)
	checkNotFound(t, "bob compares", err)
	_, err = w.Diff(t.Context(), alice, a, answerOf(b))
	checkInvalid(t, "job", err)
}

// TestReuse: a job with the definition, inputs and parameters of an earlier one can have its results, if the user wants
// that and may read the earlier job.
func TestReuse(t *testing.T) {
	w := newWorld(t)
	member := coordtest.Output{Output: "files", Path: "out/one", Data: []byte("one")}
	old := w.run(coordtest.Alice, "a", []coordtest.Output{member}, "text", "words", "number", "1") // 1 is also the default

	// create makes a job that fails, so that no other job can reuse it.
	create := func(token string, pairs ...string) string {
		t.Helper()
		job := w.create(token, pairs...)
		a := w.site.TakeLease()
		if a.Job != job {
			t.Fatalf("the site got job %s instead of %s", a.Job, job)
		}
		a.Fail("user", "enough", siteapi.Facts{})
		return job
	}
	same := create(coordtest.Alice, "text", "words")
	for _, test := range []struct {
		p    auth.Principal
		job  string
		want int
	}{
		{alice, same, 1},
		{operator, same, 1},
		{alice, create(coordtest.Alice, "text", "other words"), 0},
		{alice, create(coordtest.Alice, "text", "words", "password", "secret"), 0},
		{bob, create(coordtest.Bob, "text", "words"), 0},
	} {
		found, err := w.ComputedLike(t.Context(), test.p, test.job)
		if err != nil || len(found) != test.want || test.want == 1 && found[0].ID != old {
			t.Errorf("%s gets %+v, %v for %s; want %d jobs", test.p.Name, found, err, test.job, test.want)
		}
	}

	reused := w.create(coordtest.Alice, "text", "words", "REUSE", "true")
	if view := w.View(reused); view.Phase != "COMPLETED" || reused == old {
		t.Fatalf("reuse: %+v", view)
	}
	l := w.lineage(alice, provenance.LineageQuery{ID: reused, Depth: provenance.All})
	isSource := func(e provenance.Edge) bool { return e.To == "job:"+old && e.Relation == provenance.CachedFrom }
	if !slices.ContainsFunc(l.Edges, isSource) {
		t.Errorf("the lineage lacks the earlier job: %+v", l.Edges)
	}
	text := notation(t, w.query(alice, provenance.DefaultQuery(answerOf(reused))).Graph)
	if !strings.Contains(text, "fed:cachedFrom='job:"+old+"'") {
		t.Errorf("the document of the result lacks the earlier job: %s", text)
	}
	answer := w.Do(coordtest.Request{
		Method: "GET", Path: "/rest/trial/" + reused + "/results/answer", Token: coordtest.Alice,
	})
	if answer.Text() != "a" {
		t.Errorf("the result: %d %s", answer.Status, answer.Text())
	}
	if r, err := w.Verify(t.Context(), alice, reused); err != nil || !r.OK {
		t.Errorf("verify: %+v %v", r, err)
	}

	if bobs := w.create(coordtest.Bob, "text", "words", "REUSE", "true"); w.View(bobs).Phase != "QUEUED" {
		t.Error("bob gets the results of alice")
	}
}
