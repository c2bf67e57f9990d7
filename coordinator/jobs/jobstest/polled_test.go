package jobstest

import (
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// TestPolledJobIsCurrent: a job that was just read shows each change, and only to those who may read it.
func TestPolledJobIsCurrent(t *testing.T) {
	w := coordtest.NewWorld(t)
	job := w.CreateAs(coordtest.Alice, "trial", "text", "first")
	wantText := func(text string) {
		t.Helper()
		for range 2 {
			if got := w.Want(http.StatusOK, w.GetAs(coordtest.Alice, job)).Text(); !strings.Contains(got, text) {
				t.Fatalf("want %q in %s", text, got)
			}
		}
	}
	wantText(">first<")
	if a := w.GetAs(coordtest.Bob, job); a.Status == http.StatusOK {
		t.Errorf("another user reads the job: %s", a.Text())
	}
	w.Want(http.StatusNotFound, w.GetAs(coordtest.Alice, strings.Replace(job, "/trial/", "/probe/", 1)))

	w.PostAs(coordtest.Alice, job+"/parameters", http.StatusSeeOther, "text", "second")
	wantText(">second<")
	w.PostAs(coordtest.Alice, job+"/phase", http.StatusSeeOther, "PHASE", "RUN")
	wantText(">QUEUED<")
	attempt := w.TakeLeaseOf(job)
	attempt.Report("running")
	wantText(">EXECUTING<")
	w.Site.Call(attempt.Path()+"/report", siteapi.Report{State: "running", Facts: siteapi.Facts{Notes: []string{"odd"}}}, nil)
	wantText("odd")
	w.PostAs(coordtest.Alice, job, http.StatusSeeOther, "ACTION", "DELETE")
	w.Want(http.StatusNotFound, w.GetAs(coordtest.Alice, job))
}
