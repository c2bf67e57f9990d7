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
