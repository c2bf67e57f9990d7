package uws_test

import (
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/uws"
	"consort/shared/votable"
)

// TestResultForTAP: pyvo takes the result with the id "result", and reads it as a VOTable.
func TestResultForTAP(t *testing.T) {
	w := newWorld(t)
	isForTAP := func(r uws.Result) bool { return r.ID == "result" }
	if results := w.job(w.complete()).Results; slices.ContainsFunc(results, isForTAP) {
		t.Errorf("a job whose main output is text lists %+v, want no result for TAP", results)
	}

	job := w.Create("fold", "period", "11", "series", "https://archive.example/series.csv", "PHASE", "RUN")
	w.site.Complete(job, coordtest.Output{
		Output: "folded", Path: "folded.vot", ContentType: votable.ContentType, Data: []byte("<VOTABLE/>"),
	}, coordtest.Output{Output: "plot", Path: "folded.svg", ContentType: "image/svg+xml", Data: []byte("<svg/>")})

	results := w.job(job).Results
	first, last := results[0], results[len(results)-1]
	if first.ID != "folded" || first.Href != job+"/results/folded/folded.vot" {
		t.Errorf("the first result is %+v, want the main output with its own id and link", first)
	}
	if !isForTAP(last) || last.Href != job+"/results/result" || last.Size != first.Size || last.MimeType != first.MimeType {
		t.Errorf("the last result is %+v, want %+v again, as result", last, first)
	}
}

func TestErrorOfAbortedJob(t *testing.T) {
	w := newWorld(t)
	late := w.Create("probe", "PHASE", "RUN")
	w.site.TakeLease().Fail(definition.ClassRunLimit, "it has reached its limit of 1 s", siteapi.Facts{})
	if j := w.job(late); j.Phase != uws.Aborted || j.Error == nil || !strings.Contains(j.Error.Message, "limit of 1 s") {
		t.Errorf("a job at its time limit is %s with the error %+v, want ABORTED with the reason", j.Phase, j.Error)
	}
	if text := w.status(200, w.Get(late+"/error")).Text(); !strings.Contains(text, "limit of 1 s") {
		t.Errorf("its /error is %q, want the reason", text)
	}

	unwanted := w.Create("probe", "PHASE", "RUN")
	w.status(303, w.Do(coordtest.Form(unwanted+"/phase", "PHASE", "ABORT")))
	if j := w.job(unwanted); j.Phase != uws.Aborted || j.Error != nil {
		t.Errorf("a job that its user has aborted is %s with the error %+v, want ABORTED without one", j.Phase, j.Error)
	}
	w.status(404, w.Get(unwanted+"/error"))
}
