package coordinator_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// The tests of this file check that no part of a request is dropped without a word.

func TestPathThatSelectsNothing(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		w.sweep(nights("a", "b"))
		source := w.submit("strict")
		check := func() {
			for _, ref := range []string{answerOf(source) + "/a", "consort:" + source + "/result/a/b", "sweep:nights/answer/a"} {
				w.WantWords(w.refused(http.StatusBadRequest, "strict", "data", ref), "selects nothing")
			}
			for _, each := range []string{"sweep:nights/answer/a", answerOf(source) + "/a"} {
				_, err := w.alice().SubmitSweep(w.T.Context(), userapi.SubmitSweep{
					Name: "next", Definition: "strict", Each: []userapi.Each{{Name: "data", Text: each}},
				})
				w.WantWords(fmt.Sprint(err), "selects nothing")
			}
		}
		check()
		// The result could become a folder with this file.
		waiting := w.submit("strict", "data", answerOf(source)+"/answer.txt/a")
		byName := w.submit("strict", "data", answerOf(source)+"/answer.txt")

		w.complete(source)
		check()
		w.waitError(waiting, "selects nothing")
		if inputs := w.waitInputs(byName); len(inputs) != 1 || inputs[0].FileName != "answer.txt" {
			w.T.Errorf("the file's own name gave %+v, want the file", inputs)
		}
	})
}

func TestFieldsOfAChange(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		for _, c := range []struct{ route, fields, phase, x, warning string }{
			{"/parameters", "x=2 PHASE=RUN", "QUEUED", "2", ""},
			{"/parameters?PHASE=RUN", "x=2 PHASE=RUN", "QUEUED", "2", ""},
			{"/parameters", "x=2 PHASE=ABORT", "ABORTED", "2", ""},
			{"/parameters", "x=2 PHASE=PENDING", "PENDING", "2", "PHASE"},
			{"/parameters", "x=2 REUSE=true", "PENDING", "2", "REUSE"},
			{"/parameters", "MAXREC=5", "PENDING", "1.5", "MAXREC"},
			{"/phase", "PHASE=RUN x=2", "QUEUED", "2", ""},
			{"/phase", "PHASE=RUN button=go", "QUEUED", "1.5", "button"},
			{"/phase", "PHASE=ABORT x=2", "ABORTED", "1.5", "here: x"},
			{"/executionduration", "EXECUTIONDURATION=60 x=2 PHASE=RUN", "QUEUED", "2", ""},
		} {
			job := w.draft("probe-2")
			pairs := strings.Fields(strings.ReplaceAll(c.fields, "=", " "))
			warning := w.PostAs(coordtest.Alice, w.path(job)+c.route, http.StatusSeeOther, pairs...).Header.Get(userapi.WarningHeader)
			phase, x := w.View(job).Phase, w.GetAs(coordtest.Alice, w.path(job)+"/parameters/x").Text()
			if phase != c.phase || x != c.x || !strings.Contains(warning, c.warning) || c.warning == "" && warning != "" {
				w.T.Errorf("%s with %s: got %s, x=%s and the warning %q; want %s, x=%s and %q",
					c.route, c.fields, phase, x, warning, c.phase, c.x, c.warning)
			}
		}

		job := w.draft("probe-2")
		w.PostAs(coordtest.Alice, w.path(job)+"/parameters", http.StatusBadRequest, "x", "wrong", "PHASE", "RUN")
		w.WantPhase(job, "PENDING")
	})
}

func TestMixedSourcesOfAnInputWarn(t *testing.T) {
	withProbes(t, func(w *chainWorld) {
		change, err := w.submitNamed("mixed", "probe-2", "many=@a:A many=https://archive.example/b")
		w.must(err)
		w.WantWords(strings.Join(change.Notes, ""), "many", "results and URLs, then files")
		if inputs := w.lease(w.rowJobs("mixed")[0]).Inputs; len(inputs) != 2 || inputs[1].FileName != "a" {
			w.T.Errorf("the lease has %+v, want the upload last, as the warning says", inputs)
		}
	})
}
