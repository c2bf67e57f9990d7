package authortest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestLogsOfAllParts reads the logs and notes of two stopped parts while the third runs.
func TestLogsOfAllParts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	saver := strings.Replace(source("saver", "1", `checkpoint = { files = ["state"], signal = "USR1" }`), "format = 1", "format = 2", 1)
	w.operator.ok("definition publish", folder(t, saver, "true"))
	id := coordtest.JobID(w.CreateAs(coordtest.Alice, "saver", "PHASE", "RUN"))
	for part := 1; part <= 2; part++ {
		a := w.Site.TakeLease()
		a.Fail(definition.ClassStopped, "stopped", siteapi.Facts{
			Logs:  []siteapi.Log{a.StoreLog("stdout", fmt.Sprint("text of part ", part))},
			Notes: []string{fmt.Sprint("note on part ", part)},
		})
	}
	w.Site.TakeLease().Report("running")

	browser := coordtest.NewBrowser(t, w.Node)
	browser.Login(coordtest.Alice)
	for part := 1; part <= 2; part++ {
		text, note, query := fmt.Sprint("text of part ", part), fmt.Sprint("note on part ", part), fmt.Sprint("?attempt=", part)
		if got := w.alice.ok("job logs -f --attempt", fmt.Sprint(part), id); got != text {
			t.Errorf("the log of attempt %d is %q, want %q", part, got, text)
		}
		w.alice.want(0, fmt.Sprintf("attempt %d: %s", part, note), "job get", id)
		download := "/rest/saver/" + id + "/stdout" + query
		w.WantWords(w.GetAs(coordtest.Alice, download).Text(), text)
		w.WantWords(browser.Open(http.StatusOK, "/jobs/"+id), query+"#log-head", note)
		w.WantWords(browser.Open(http.StatusOK, "/jobs/"+id+query+"&find=text"), fmt.Sprint("Log of attempt ", part),
			text, download, query+"&amp;log=stdout&amp;line=1#L1")
	}
	w.alice.want(1, "has no attempt 4", "job logs --attempt 4", id)
	w.Want(http.StatusBadRequest, w.GetAs(coordtest.Alice, "/api/v1/jobs/"+id+"/logs/stdout?attempt=first"))
	w.Want(http.StatusNotFound, w.GetAs(coordtest.Bob, "/api/v1/jobs/"+id+"/logs/stdout?attempt=1"))

	wantUsed := func(want int) {
		if account, err := w.API().Account(t.Context(), "alice"); err != nil || account.UsedBytes != int64(want) {
			t.Errorf("%+v, %v; want %d used bytes", account, err, want)
		}
	}
	wantUsed(2 * len("text of part 1"))
	w.alice.ok("job delete --yes", id)
	wantUsed(0)
}
