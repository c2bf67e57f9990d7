package attemptstest

import (
	"encoding/binary"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/command"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// TestContents: a list of files gives a site no more than requests for single files do.
func TestContents(t *testing.T) {
	t.Parallel()
	w := coordtest.NewWorld(t)
	private, input := coordtest.MainOutput("of bob"), coordtest.MainOutput("input")
	w.Site.Complete(w.CreateAs(coordtest.Bob, "trial", "PHASE", "RUN"), private)
	source := w.Site.Complete(w.Run("trial"), input)
	a := w.TakeLeaseOf(w.Run("trial", "data", "consort:"+source.Job+"/answer"))

	r := siteapi.ContentsRequest{SHA256: []string{private.SHA256(), input.SHA256()}}
	want, _ := binary.Append(nil, binary.BigEndian, []int64{-1, 5})
	if got := w.Site.Post(a.Path()+"/contents", r).Text(); got != string(want)+"input" {
		t.Errorf("got %q, want a refusal and then the input", got)
	}
	w.Want(http.StatusConflict, w.AddSite("lyon").Post(a.Path()+"/contents", r))
}

func TestProgressOfTransfers(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory, withStayingCode)
		job := w.Run("keeper")
		a := w.TakeLeaseOf(job)
		w.Site.Post(a.Path()+"/progress", siteapi.ProgressRequest{Text: "fetched 1 GiB"})
		w.WantWords(w.Get(job).Text(), "fetched 1 GiB")
		a.Report("running")
		if strings.Contains(w.Get(job).Text(), "fetched") {
			t.Error("the running job shows the progress of its inputs")
		}

		claim(w, a, coordtest.MainOutput("42"))
		w.Get(job + "/results/answer")
		w.Site.Post(siteapi.AttemptPath(a.Job, command.FirstStayUpload)+"/progress", siteapi.ProgressRequest{Text: "sent 2 GiB"})
		w.WantWords(w.Get(job+"/results/answer").Text(), "on its way", "sent 2 GiB")
	})
}
