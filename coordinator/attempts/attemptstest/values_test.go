package attemptstest

import (
	"encoding/json"
	"net/http"
	"testing"

	"consort/coordinator/coordtest"
)

func (w *world) wantValues(job, want string) {
	w.T.Helper()
	if got, err := json.Marshal(w.View(job).Values); err != nil || string(got) != want {
		w.T.Errorf("values of the job: got %s, %v, want %s", got, err, want)
	}
}

func TestValuesStayWithTheJob(t *testing.T) {
	t.Parallel()
	w := newWorld(t, coordtest.WithFit)
	job := w.Run("fit")
	w.Site.Complete(job, coordtest.MainOutput(
		`{"period": 11.030000000000000001, "period_err": 0.02, "chi2": NaN, "star": "<b>", "bins": [1, 2]}`))
	const want = `[{"name":"period","value":11.030000000000000001,"type":"number","unit":"d","ucd":"time.period",` +
		`"description":"Best period"},{"name":"period_err","value":0.02,"type":"number","unit":"d",` +
		`"ucd":"stat.error;time.period","description":"Error of period"},{"name":"chi2","value":"NaN","type":"number"},` +
		`{"name":"star","value":"\u003cb\u003e","type":"text"}]`
	w.wantValues(job, want)

	reused := w.Run("fit", "REUSE", "true")
	w.wantValues(reused, want)
	w.WantWords(w.snapshot(reused), `\"bins\" is left out`, `"reusedFrom"`)

	w.Expire(job)
	w.WaitPhase(job, "ARCHIVED")
	w.wantValues(job, want)
	w.WantWords(w.Want(http.StatusOK, w.Get("/jobs/"+coordtest.JobID(job))).Text(),
		"<strong>11.030000000000000001 ± 0.02</strong> d", "<strong>&lt;b&gt;</strong>")
}

func TestUnreadableValuesLeaveANote(t *testing.T) {
	t.Parallel()
	w := newWorld(t, coordtest.WithFit)
	job := w.Run("fit")
	w.Site.Complete(job, coordtest.MainOutput("{\n\"period\": 11,\n}"))

	w.WantPhase(job, "COMPLETED")
	w.wantValues(job, "null")
	w.WantWords(w.snapshot(job), "the values of output answer cannot be read: the file is not valid JSON: line 3")
}
