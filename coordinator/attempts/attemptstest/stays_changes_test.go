package attemptstest

import (
	"net/http"
	"slices"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// TestStayChanges: after one whole list, site and node speak only of the jobs that have changed.
func TestStayChanges(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory, withStayingCode)
		var all []siteapi.StayInfo
		for _, text := range []string{"a", "b", "c"} {
			a := w.TakeLeaseOf(w.Run("keeper"))
			claim(w, a, coordtest.MainOutput(text))
			all = append(all, siteapi.StayInfo{StayRef: siteapi.StayRef{Job: a.Job, Epoch: 1, Output: "answer"}})
		}
		ask := func(site *coordtest.Site, path string, r siteapi.StaysRequest) (answer siteapi.StaysResponse) {
			t.Helper()
			if _, err := site.Call(path, r, &answer); err != nil {
				t.Fatal(err)
			}
			return answer
		}
		got := ask(w.Site, siteapi.StaysPath, siteapi.StaysRequest{Stays: all})

		w.Want(http.StatusServiceUnavailable, w.Get("/api/v1/jobs/"+all[0].Job+"/results/answer"))
		got = ask(w.Site, siteapi.StayChangesPath, siteapi.StaysRequest{Since: got.Next, Wait: 50})
		jobs := []string{all[0].Job}
		if !slices.Equal(got.Changed, jobs) || len(got.Check) > 0 {
			t.Fatalf("after a download: got %+v, want only the change of its job", got)
		}

		other := w.AddSite("lyon")
		r := siteapi.StaysRequest{Since: got.Next, Jobs: jobs, Missing: []siteapi.StayRef{all[0].StayRef}}
		if got := ask(other, siteapi.StayChangesPath, r); got.Next != nil {
			t.Errorf("an unknown cursor: got %+v, want a request for the whole list", got)
		}
		r.Since = ask(other, siteapi.StaysPath, siteapi.StaysRequest{}).Next
		ask(other, siteapi.StayChangesPath, r) // another site cannot lose the result

		got = ask(w.Site, siteapi.StayChangesPath, siteapi.StaysRequest{Since: got.Next, Jobs: jobs, Stays: all[:1]})
		if len(got.Send) != 1 || len(got.Check)+len(got.Remove)+len(got.Changed) > 0 {
			t.Errorf("after the list of that job: got %+v, want only the order to send its result", got)
		}
	})
}
