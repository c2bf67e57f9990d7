package nodestest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/fstest"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

const wordedCode = `format = 2
name = "worded"
version = "1"
title = "Worded"
run.command = ["/bin/true"]
resources.memory = { default = "1 GiB", max = "2 GiB" }
retry = { max = 0, more_memory = true }
input = [{ name = "data", multiplicity = "0..1" }]
output = [{ name = "answer", main = true, file = "answer.txt" }]
`

// wordingWorld has a site that reports either released texts without codes, or other texts with codes.
type wordingWorld struct {
	*coordtest.World
	isReworded bool
}

func TestReportsInAnyWording(t *testing.T) {
	for _, isReworded := range []bool{false, true} {
		t.Run(fmt.Sprint("reworded ", isReworded), func(t *testing.T) {
			coordtest.FakeTime(t, func(t *testing.T) {
				w := newWordingWorld(t, isReworded)
				w.checkMemory()
				w.checkPrivacy(w.checkReuse())
			})
		})
	}
}

func newWordingWorld(t *testing.T, isReworded bool) *wordingWorld {
	node := startWith(t, coordtest.NewConfig(t, simulated))
	w := &coordtest.World{T: t, Node: node}
	w.Site = w.AddSite("paris")

	code := noError(definition.Load(fstest.MapFS{"definition.toml": {Data: []byte(wordedCode)}}, "."))
	noError(w.API().Publish(t.Context(), code, false))
	return &wordingWorld{World: w, isReworded: isReworded}
}

func (w *wordingWorld) submit(pairs ...string) string {
	return w.CreateAs(coordtest.Alice, "worded", append(pairs, "PHASE", "RUN")...)
}

func (w *wordingWorld) read(token, job string) (view userapi.Job) {
	response := w.Want(http.StatusOK, w.GetAs(token, "/api/v1/jobs/"+coordtest.JobID(job)))
	if err := json.Unmarshal(response.Body, &view); err != nil {
		w.T.Fatal(err)
	}
	return view
}

// complete ends a job with a harmless note and a note that names private.fits.
func (w *wordingWorld) complete(job, code, releasedStart string) {
	facts := siteapi.Facts{Notes: []string{"harmless", releasedStart + "private.fits"}}
	if w.isReworded {
		facts.Notes[1] = "see private.fits"
		facts.NoteCodes = []string{"", code}
	}
	w.TakeLeaseOf(job).Commit(facts, coordtest.MainOutput("x"))
}

func (w *wordingWorld) checkMemory() {
	kill := siteapi.FailRequest{Class: definition.ClassDefinition, Message: "the job needed more memory than it had"}
	if w.isReworded {
		kill.Message = "killed"
		kill.Code = siteapi.FailureMemory
	}

	job := w.submit()
	for _, want := range []string{"QUEUED", "ERROR"} { // the memory can be doubled once
		if _, refusal := w.Site.Call(w.TakeLeaseOf(job).Path()+"/fail", kill, nil); refusal != nil {
			w.T.Fatalf("the report was refused: %+v", refusal)
		}
		if got := w.read(coordtest.Alice, job).Phase; got != want {
			w.T.Fatalf("after a kill for memory the job is %s, want %s", got, want)
		}
	}

	got := w.read(coordtest.Alice, job).Error
	if siteapi.FailureCode(got.Code, got.Message, "") != siteapi.FailureMemory {
		w.T.Errorf("a client gets the error %+v, want one that it recognises as a kill for memory", got)
	}
	if got.Code != kill.Code || !strings.HasPrefix(got.Message, kill.Message) {
		w.T.Errorf("a client gets the error %+v, want the code %q and the message %q", got, kill.Code, kill.Message)
	}
}

// checkReuse returns a job that has reused results with a note about an input.
func (w *wordingWorld) checkReuse() string {
	w.complete(w.submit(), siteapi.NoteDoubt, "check the results: ")
	second := w.submit("REUSE", "true")
	if from := w.read(coordtest.Alice, second).ReusedFrom; from != "" {
		w.T.Fatalf("the doubtful results of %s were reused, want a new run", from)
	}

	w.complete(second, siteapi.NoteInput, "input data: ")
	third := w.submit("REUSE", "true")
	if from := w.read(coordtest.Alice, third).ReusedFrom; from != coordtest.JobID(second) {
		w.T.Fatalf("the job has reused %q, want %s", from, second)
	}
	return third
}

// checkPrivacy shares two jobs whose sources the reader may not know.
func (w *wordingWorld) checkPrivacy(reused string) {
	chained := w.submit("data", "consort:"+coordtest.JobID(reused)+"/answer")
	w.complete(chained, siteapi.NoteInput, "input data: ")

	for _, job := range []string{chained, reused} {
		own := w.read(coordtest.Alice, job)
		if !siteapi.JoinNotes(own.Notes, own.NoteCodes).Has(siteapi.NoteInput) {
			w.T.Errorf("the owner gets the notes %q with the codes %q, want one about an input", own.Notes, own.NoteCodes)
		}

		page := "/jobs/" + own.ID
		w.Want(http.StatusNoContent, w.Do(coordtest.Request{
			Method: http.MethodPatch, Path: "/api/v1" + page + "/sharing", Token: coordtest.Alice,
			Type: "application/json", Body: strings.NewReader(`{"addUsers": ["bob"]}`),
		}))
		for _, address := range []string{job, job + "/provjson", page, "/api/v1" + page} {
			text := strings.ToLower(w.GetAs(coordtest.Bob, address).Text())
			if strings.Contains(text, "private.fits") || !strings.Contains(text, "harmless") {
				w.T.Errorf("%s: want only the harmless note for another reader, got:\n%s", address, text)
			}
		}
	}
}
