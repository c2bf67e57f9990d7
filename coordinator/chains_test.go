package coordinator_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const mergeDefinition = `format = 2
name = "merge"
version = "1"
title = "Merge"
input = [
  { name = "parts", multiplicity = "2..*", file = "parts/", required = false },
  { name = "folder", file = "folder", required = false },
]
run = { command = ["/bin/true"] }
output = [{ name = "answer", main = true, file = "answer.txt", content_type = "text/plain" }]
`

// chainWorld is a coordinator in which alice runs chains. It names jobs by their ids.
type chainWorld struct {
	*coordtest.World
	leased map[string]*coordtest.Attempt
}

// withChains runs a test in simulated time.
func withChains(t *testing.T, test func(*chainWorld)) {
	coordtest.FakeTime(t, func(t *testing.T) { test(newChainWorld(t)) })
}

func newChainWorld(t *testing.T, changes ...func(*coordinator.Config)) *chainWorld {
	withMerge := func(c *coordinator.Config) {
		files := fstest.MapFS{"merge/definition.toml": {Data: []byte(mergeDefinition)}}
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "chains", FS: files})
		for _, change := range changes {
			change(c)
		}
	}
	return &chainWorld{coordtest.NewWorld(t, coordtest.InMemory, withMerge), map[string]*coordtest.Attempt{}}
}

func answerOf(job string) string { return "consort:" + job + "/answer" }

func (w *chainWorld) path(job string) string { return "/rest/" + w.View(job).Definition + "/" + job }

func (w *chainWorld) draft(name string, pairs ...string) string {
	w.T.Helper()
	return coordtest.JobID(w.CreateAs(coordtest.Alice, name, pairs...))
}

func (w *chainWorld) submit(name string, pairs ...string) string {
	w.T.Helper()
	return w.draft(name, append(pairs, "PHASE", "RUN")...)
}

func (w *chainWorld) refused(status int, name string, pairs ...string) string {
	w.T.Helper()
	return w.PostAs(coordtest.Alice, "/rest/"+name, status, append(pairs, "PHASE", "RUN")...).Text()
}

func (w *chainWorld) change(job, below string, pairs ...string) {
	w.T.Helper()
	w.PostAs(coordtest.Operator, w.path(job)+below, http.StatusSeeOther, pairs...)
}

func (w *chainWorld) lease(job string) *coordtest.Attempt {
	w.T.Helper()
	for w.leased[job] == nil {
		a := w.Site.TakeLease()
		w.leased[a.Job] = a
	}
	return w.leased[job]
}

// complete ends a job with the answer "of JOB", and with more outputs.
func (w *chainWorld) complete(job string, more ...coordtest.Output) {
	w.T.Helper()
	w.lease(job).Commit(siteapi.Facts{}, append(more, coordtest.MainOutput("of "+job))...)
}

func (w *chainWorld) fail(job string) {
	w.T.Helper()
	w.lease(job).Fail(definition.ClassUser, "no stars", siteapi.Facts{})
}

func (w *chainWorld) waitReason(job, reason string) {
	w.T.Helper()
	var got string
	defer func() {
		if got != reason {
			w.T.Logf("the reason of %s is %q", job, got)
		}
	}()
	testenv.WaitFor(w.T, "the reason "+reason, func() bool { got = w.View(job).Reason; return got == reason })
}

func (w *chainWorld) waitError(job string, words ...string) {
	w.T.Helper()
	w.WaitPhase(job, "ERROR")
	w.WantWords(w.View(job).Error.Message, words...)
}

// waitInputs waits until a job has the files of its inputs.
func (w *chainWorld) waitInputs(job string) []userapi.Input {
	w.T.Helper()
	testenv.WaitFor(w.T, "the inputs of "+job, func() bool {
		j := w.View(job)
		if j.Error != nil {
			w.T.Fatalf("job %s has failed: %s", job, j.Error.Message)
		}
		return j.Phase != "QUEUED" || !strings.HasPrefix(j.Reason, "waits for") &&
			!strings.HasPrefix(j.Reason, "its inputs")
	})
	return w.View(job).Inputs
}

func (w *chainWorld) sendJSON(method, path, body string) {
	w.T.Helper()
	a := w.Do(coordtest.Request{
		Method: method, Path: "/api/v1" + path, Token: coordtest.Operator, Type: "application/json",
		Body: strings.NewReader(body),
	})
	if a.Status >= 300 {
		w.T.Fatalf("%s %s: %d %s", method, path, a.Status, a.Text())
	}
}

func TestJobWaitsForItsInputs(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		a, b := w.submit("strict", "text", "a"), w.submit("strict", "text", "b")
		pairs := []string{"data", answerOf(a), "data", "consort:" + b + "/files/out/2", "extra", "consort:" + b +
			"/result"}
		c := w.submit("strict", pairs...)
		again := w.submit("strict", "data", "consort:"+c+"/data", "extra", "consort:"+c+"/extra", "REUSE", "true")
		w.WantPhase(c, "QUEUED")
		w.waitReason(c, "waits for "+a+", "+b)
		w.WantWords(w.GetAs(coordtest.Alice, w.path(c)).Text(), "waits for "+a, answerOf(a))
		w.WantWords(w.GetAs(coordtest.Alice, "/api/v1/jobs/"+c+"/provenance").Text(), a+".r.answer")
		w.Want(http.StatusOK, w.GetAs(coordtest.Alice, "/jobs/"+c))
		w.WantWords(w.refused(http.StatusBadRequest, "strict", "data", "consort:"+a+"/image"), `does not produce a result "image"`,
			"answer")

		w.complete(a)
		w.waitReason(c, "waits for "+b)
		w.lease(b)
		if len(w.leased) != 2 {
			w.T.Fatalf("the site got %d jobs, want only the two that wait for nothing", len(w.leased))
		}
		w.complete(b, coordtest.Output{Output: "files", Path: "out/1"},
			coordtest.Output{Output: "files", Path: "out/2"})
		for _, job := range []string{c, again} {
			var got []string
			for _, in := range w.lease(job).Inputs {
				got = append(got, in.Name+" "+in.FileName)
			}
			if want := []string{"data answer.txt", "data 2", "extra answer.txt"}; !slices.Equal(got, want) {
				w.T.Errorf("the inputs of the lease are %q, want %q", got, want)
			}
		}
	})
}

func TestWaitingJobReusesResults(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		var seconds []string
		for range 2 {
			first := w.submit("strict")
			seconds = append(seconds, w.submit("strict", "data", answerOf(first), "REUSE", "true"))
			w.lease(first).Commit(siteapi.Facts{}, coordtest.MainOutput("the same"))
			if len(seconds) == 1 {
				w.complete(seconds[0])
			}
		}
		w.WaitPhase(seconds[1], "COMPLETED")
		if got := w.View(seconds[1]).ReusedFrom; got != seconds[0] {
			w.T.Errorf("the results are those of %q, want %s", got, seconds[0])
		}
	})
}

func TestWaitingJobFailsWithItsSource(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		for _, c := range []struct {
			result, want string
			end          func(job string)
		}{
			{"answer", "did not complete (it is ERROR)", w.fail},
			{"answer", "did not complete (it is ABORTED)",
				func(job string) { w.change(job, "/phase", "PHASE", "ABORT") }},
			{"answer", "was deleted", func(job string) { w.change(job, "", "ACTION", "DELETE") }},
			{"files/out/1", `"files`, func(job string) { w.complete(job) }},
		} {
			first := w.submit("strict")
			second := w.submit("strict", "data", "consort:"+first+"/"+c.result)
			third, draft := w.submit("strict", "data", answerOf(second)), w.draft("strict", "data", answerOf(second))
			c.end(first)
			w.waitError(second, "input data", first, c.want)
			w.waitError(third, second)
			w.change(draft, "/phase", "PHASE", "RUN")
			w.waitError(draft, second)
		}
	})
}

func TestRightsAreCheckedAtSubmitAndStart(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		source := coordtest.JobID(w.CreateAs(coordtest.Bob, "strict", "PHASE", "RUN"))
		w.WantWords(w.refused(http.StatusBadRequest, "strict", "data", answerOf(source)), "that you may read")
		w.sendJSON(http.MethodPatch, "/jobs/"+source+"/sharing", `{"addUsers": ["alice"]}`)
		job := w.submit("strict", "data", answerOf(source))
		w.sendJSON(http.MethodPatch, "/jobs/"+source+"/sharing", `{"removeUsers": ["alice"]}`)
		w.complete(source)
		w.waitError(job, "you may not read job "+source)

		own := w.submit("strict")
		shared := w.submit("strict", "data", answerOf(own))
		w.sendJSON(http.MethodPatch, "/jobs/"+shared+"/sharing", `{"addUsers": ["bob"]}`)
		for _, path := range []string{w.path(shared), "/api/v1/jobs/" + shared, "/api/v1/jobs/" + shared +
			"/provenance"} {
			if text := w.Want(http.StatusOK, w.GetAs(coordtest.Bob, path)).Text(); strings.Contains(text, own) {
				w.T.Errorf("%s names job %s, which is not shared: %s", path, own, text)
			}
		}
	})
}

func TestCyclesAreRefused(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		a := w.draft("strict")
		b := w.draft("strict", "data", answerOf(a))
		c := w.submit("strict", "data", answerOf(b))
		for _, source := range []string{a, b, c} {
			refusal := w.PostAs(coordtest.Alice, w.path(a)+"/parameters", http.StatusBadRequest, "data",
				answerOf(source))
			w.WantWords(refusal.Text(), "cycle", source)
		}
		w.change(b, "/phase", "PHASE", "RUN")
		w.waitReason(b, "waits for "+a)
		w.change(a, "/phase", "PHASE", "RUN")
		for _, job := range []string{a, b, c} {
			w.complete(job)
		}
	})
}

func TestWaitingJobsHaveTheirOwnLimit(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.sendJSON(http.MethodPatch, "/users/alice", `{"maxJobs": 1}`)
		source := w.draft("strict")
		var waiting []string
		for range 10 {
			waiting = append(waiting, w.submit("strict", "data", answerOf(source)))
		}
		w.WantWords(w.refused(http.StatusForbidden, "strict", "data", answerOf(source)), "10 jobs wait for other jobs")

		w.PostAs(coordtest.Alice, w.path(source)+"/phase", http.StatusSeeOther, "PHASE", "RUN")
		w.complete(source)
		for range waiting {
			a := w.Site.TakeLease()
			synctest.Wait()
			for _, job := range waiting {
				if j := w.View(job); job != a.Job && j.Phase == "QUEUED" {
					w.WantWords(j.Reason, "below your job limit")
				}
			}
			a.Commit(siteapi.Facts{}, coordtest.MainOutput(""))
		}
	})
}

func TestAwaitedResultDoesNotExpire(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		early := w.submit("strict", "DESTRUCTION", uws.FormatTime(time.Now().Add(time.Minute)))
		late := w.draft("strict")
		job := w.submit("strict", "data", answerOf(early), "extra", answerOf(late))
		w.complete(early)
		time.Sleep(5 * time.Minute)
		w.WantPhase(early, "COMPLETED")

		w.change(late, "/phase", "PHASE", "RUN")
		w.complete(late)
		w.waitInputs(job)
		time.Sleep(time.Hour)
		w.WantPhase(early, "ARCHIVED")
		w.WantWords(w.GetAs(coordtest.Alice, w.path(job)+"/parameters/data").Text(), "of "+early)
	})
}
