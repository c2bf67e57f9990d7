package attemptstest

import (
	"path/filepath"
	"sync"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

func TestSnapshotsAreDeleted(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		_, a := w.StartTrial()
		wantStored := func(want int) {
			t.Helper()
			if found, _ := filepath.Glob(w.Config.Dir + "/content/incoming/*/*/snapshot"); len(found) != want {
				t.Errorf("the node has the snapshots %v, want %d", found, want)
			}
		}

		for range 2 { // the clean-up rests in between
			w.Site.Poll(0, 0, siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch})
			var site sync.WaitGroup
			site.Go(func() { a.AnswerUntilSnapshot("plot", "abc") })
			w.WantWords(w.Want(200, w.Get("/jobs/"+a.Job+"/snapshot?path=plot")).Text(), "abc")
			site.Wait()
			wantStored(1)
			time.Sleep(2 * time.Minute)
			wantStored(0)
		}
	})
}
