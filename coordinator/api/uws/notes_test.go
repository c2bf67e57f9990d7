package uws_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// wantNotes checks the notes of a job in UWS, in JSON and on its page.
func wantNotes(t *testing.T, w *coordtest.World, token, job string, want ...string) {
	t.Helper()
	id := coordtest.JobID(job)
	doc, err := uws.ParseJob(strings.NewReader(w.GetAs(token, job).Text()))
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(doc.Info.Notes, want) {
		t.Errorf("UWS: got the notes %q, want %q", doc.Info.Notes, want)
	}
	var view userapi.Job
	if err := json.Unmarshal(w.GetAs(token, "/api/v1/jobs/"+id).Body, &view); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(view.Notes, want) {
		t.Errorf("JSON: got the notes %q, want %q", view.Notes, want)
	}
	page := w.GetAs(token, "/jobs/"+id).Text()
	for _, note := range want {
		note = strings.ToUpper(note[:1]) + note[1:]
		coordtest.CheckHas(t, page, "<li>"+strings.NewReplacer("<", "&lt;", ">", "&gt;").Replace(note)+"</li>")
	}
}

func TestNotes(t *testing.T) {
	w := coordtest.NewWorld(t)
	facts := siteapi.Facts{Notes: []string{"left out: <b>input.fits", "input data: a file was renamed to private.fits"}}
	run := func(pairs ...string) string {
		return w.CreateAs(coordtest.Alice, "probe", append(pairs, "PHASE", "RUN")...)
	}

	failed := run("fail", "true")
	w.TakeLeaseOf(failed).Fail("user", "no", facts)
	wantNotes(t, w, coordtest.Alice, failed, facts.Notes...)

	first := run()
	w.TakeLeaseOf(first).Commit(facts, coordtest.MainOutput("x"))
	wantNotes(t, w, coordtest.Alice, first, facts.Notes...)

	chained := run("input", "consort:"+coordtest.JobID(first)+"/answer")
	w.TakeLeaseOf(chained).Commit(facts, coordtest.MainOutput("y"))
	w.Want(http.StatusNoContent, w.Do(coordtest.Request{
		Method: http.MethodPatch, Path: "/api/v1/jobs/" + coordtest.JobID(chained) + "/sharing", Token: coordtest.Alice,
		Type: "application/json", Body: strings.NewReader(`{"addUsers": ["bob"]}`),
	}))
	wantNotes(t, w, coordtest.Bob, chained, facts.Notes[0],
		"notes about inputs are not shown, because they can name files of a job that is not shared with you")

	reused := run("REUSE", "true")
	w.PostAs(coordtest.Alice, first, http.StatusSeeOther, "ACTION", "DELETE")
	wantNotes(t, w, coordtest.Alice, reused, facts.Notes...)
}
