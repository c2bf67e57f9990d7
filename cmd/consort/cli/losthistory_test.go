package cli

import (
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

func TestDeletionNamesLaterResults(t *testing.T) {
	w := coordtest.NewWorld(t)
	run := func(token string, pairs ...string) string {
		url := w.CreateAs(token, "trial", append(pairs, "PHASE", "RUN")...)
		w.Site.Complete(url, coordtest.MainOutput("a"))
		return coordtest.JobID(url)
	}
	first := run(coordtest.Alice, "RUNID", "first")
	second := run(coordtest.Alice, "data", "consort:"+first+"/answer")
	third := run(coordtest.Alice, "data", "consort:"+second+"/answer")
	foreign := run(coordtest.Operator, "data", "consort:"+first+"/answer")
	reuser := coordtest.JobID(w.CreateAs(coordtest.Alice, "trial", "REUSE", "true", "PHASE", "RUN"))

	h := home{t.TempDir()}
	consort := func(status int, input, line string, want ...string) string {
		t.Helper()
		var messages strings.Builder
		args := append(strings.Fields(line), "--server", w.URL, "--token", coordtest.Alice)
		if _, got := h.run(t.Context(), input, &messages, args...); got != status {
			t.Fatalf("%s: got status %d, want %d: %s", line, got, status, &messages)
		}
		w.WantWords(messages.String(), want...)
		return messages.String()
	}
	all := []string{"lose their history: 4 jobs", second, third, reuser, "1 job that you may not see"}

	said := consort(0, "", "job rm --dry-run "+first, all...)
	shown := w.GetAs(coordtest.Alice, "/jobs/confirm?do=delete&job="+first).Text()
	w.WantWords(shown, all...)
	if strings.Contains(said+shown, foreign) {
		t.Errorf("the job of another user is named, want it only counted: %s%s", said, shown)
	}
	said = consort(exitFailure, "n\n", "job rm --label first", all...)
	if strings.Index(said, "Continue?") < strings.Index(said, third) {
		t.Errorf("want the question after the later results: %s", said)
	}
	if said := consort(0, "", "job rm --dry-run "+second+" "+third); strings.Contains(said, "history") {
		t.Errorf("want no warning about jobs that are deleted too: %s", said)
	}
	consort(0, "", "job rm "+first, append(all, first+" is deleted")...) // a script gets no question

	consort(0, "", "sweep submit trial --name later --each text=a,b -p data=consort:"+third+"/answer")
	row := w.Site.TakeLease()
	row.Commit(siteapi.Facts{}, coordtest.MainOutput("b"))
	last := coordtest.JobID(w.CreateAs(coordtest.Alice, "trial", "data", "consort:"+row.Job+"/answer", "PHASE", "RUN"))
	consort(0, "", "job rm --dry-run "+third, "sweep later of trial (2 jobs)", last)
	consort(0, "", "sweep rm --dry-run later", last, "would delete the sweep later")
	consort(0, "", "sweep rm later", last, "Deleted the sweep later")
}
