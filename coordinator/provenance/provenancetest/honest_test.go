package provenancetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

func (w *world) wantFailedChecks(what, job string, want ...string) {
	w.t.Helper()
	if r := w.verify(job); !slices.Equal(failedChecks(r), want) {
		w.t.Errorf("%s: got %+v, want the failed checks %q", what, r.Checks, want)
	}
}

// TestVerifyOtherWords: the state has another word for the end of an attempt than the site has signed.
func TestVerifyOtherWords(t *testing.T) {
	w := newWorld(t)
	lost := w.create(coordtest.Alice)
	w.site.TakeLease().Fail(definition.ClassLost, "no files", siteapi.Facts{Node: strings.Repeat("node,", 100)})
	w.wantFailedChecks("lost", lost)

	abort := func() *coordtest.Attempt {
		w.create(coordtest.Alice, "data", "file:raw")
		a := w.site.TakeLease()
		if err := w.API().Abort(t.Context(), userapi.Ref{Definition: a.Definition.Name, ID: a.Job}); err != nil {
			t.Fatal(err)
		}
		return a
	}
	a := abort()
	a.Fail(definition.ClassUser, "bad input", siteapi.Facts{})
	w.wantFailedChecks("failed during the abort", a.Job)

	a = abort()
	a.Definition.Digest, a.Inputs = "", nil
	end := siteapi.CloseRequest{Fragment: a.SignFragment("cancelled", "", siteapi.Facts{})}
	if _, e := w.site.Call(a.Path()+"/close", end, nil); e != nil {
		t.Fatal(e)
	}
	w.wantFailedChecks("closed without its lease", a.Job)
}

// TestVerifySeries: a site that has lost its state folder counts from 1 again. That excuses no broken chain.
func TestVerifySeries(t *testing.T) {
	w := newWorld(t)
	run := func() string { return w.run(coordtest.Alice, "a", nil) }
	jobs := []string{run(), run(), run()}
	w.site.SetLastFragment(0, "")
	jobs = append(jobs, run(), run())
	w.site.SetLastFragment(3, "one that never arrived")
	for _, job := range append(jobs, run()) {
		w.wantFailedChecks("two series", job)
	}

	number, hash := w.site.SetLastFragment(4, "another hash")
	w.wantFailedChecks("a broken link", run(), "attempt 1: chain")
	w.site.SetLastFragment(number, hash)
	run()
	w.site.SetLastFragment(number, hash)
	w.wantFailedChecks("a fork", run(), "attempt 1: chain")
}

// TestVerifyNamedSeries: a restore has lost the beginning of the second series, so that no number is repeated.
func TestVerifyNamedSeries(t *testing.T) {
	w := newWorld(t)
	run := func() string { return w.run(coordtest.Alice, "a", nil) }
	first := run()
	w.site.Series = "second"
	w.site.SetLastFragment(1, "lost")
	second := run()
	w.wantFailedChecks("the new series", second)
	if r := w.verify(second); !strings.Contains(fmt.Sprint(r.Checks), "several series") {
		t.Errorf("got %+v, want a remark about the series", r.Checks)
	}
	w.wantFailedChecks("the old series", first)

	w.site.SetLastFragment(2, "another hash")
	w.wantFailedChecks("a broken link", run(), "attempt 1: chain")
	w.site.SetLastFragment(1, "a third hash")
	w.wantFailedChecks("a number twice", run(), "attempt 1: chain")
}
