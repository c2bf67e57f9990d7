package coordinator_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

func TestDeletedSweepNamesLaterResults(t *testing.T) {
	withChains(t, func(w *chainWorld) {
		job, rows := w.gatheredNights()
		want := &userapi.LostHistory{Later: []userapi.LaterStep{{ID: job, Code: "merge", Jobs: 1}}}
		for _, d := range []userapi.Deletion{{Sweep: "nights"}, {Jobs: []string{coordtest.JobID(rows[0])}}} {
			got, err := w.alice().LostHistory(w.T.Context(), d)
			w.must(err)
			if diff := cmp.Diff(want, got); diff != "" {
				w.T.Errorf("before deleting %+v (-want +got):\n%s", d, diff)
			}
		}
		w.WantWords(w.GetAs(coordtest.Alice, "/sweeps/nights/delete").Text(), "lose their history: 1 job", "/jobs/"+job)
	})
}
