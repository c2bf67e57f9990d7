package state

import (
	"testing"

	"github.com/dgraph-io/badger/v4"

	"consort/coordinator/command"
)

func (w *testStore) withChains() *testStore {
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	return w
}

func (w *testStore) countKeys(tags ...byte) (n int) {
	w.view(func(v *View) error {
		return v.forEach(nil, nil, func(item *badger.Item) (bool, error) {
			for _, tag := range tags {
				if item.Key()[0] == tag {
					n++
				}
			}
			return true, nil
		})
	})
	return n
}

func waitingJob(n, source int) *command.CreateJob {
	c := createJob(n)
	c.Inputs = []*command.Input{awaitedInput(source)}
	return c
}

func TestWaitingNeedsItsLevel(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(createJob(1))
	w.expect(command.Result_REFUSED, waitingJob(2, 1))
	w.withChains().ok(waitingJob(2, 1))
	w.reopen()
	if queued := w.s.Queued(-1, 10); len(queued) != 1 || queued[0].ID != jobID(1) {
		t.Errorf("the queue has %v, want only the job that waits for nothing", queued)
	}
}

// TestGatheredResultsArePurged checks that the jobs of rows stay in the provenance of a gathering job, and no longer.
func TestGatheredResultsArePurged(t *testing.T) {
	const rows, gathers = 3, 9
	w := newTestStore(t).setUp().withChains()
	w.ok(waitingJob(gathers, 1))
	for n := 1; n <= rows; n++ {
		w.completed(n)
		part := &command.GatherRows{Id: jobID(gathers), Part: uint32(n - 1), Results: []*command.Input{{
			Name: "late", Source: command.Input_JOB, FromJob: jobID(n), FromResult: "plot", Sha256: sha("plot"),
		}}}
		w.ok(part)
		w.expect(command.Result_CHANGED, part)
		w.ok(&command.DeleteJobs{Ids: []string{jobID(n)}})
	}
	w.purgeAll(64)
	if n := w.countKeys(tagResults); n != rows {
		t.Errorf("the results of %d deleted jobs are known, want %d", n, rows)
	}

	w.ok(&command.DeleteJobs{Ids: []string{jobID(gathers)}})
	w.purgeAll(64)
	if n := w.countKeys(tagResults, tagGathered, tagFollower, tagUsedBy, tagUse, tagOccurrence); n > 0 {
		t.Errorf("%d keys are left after all jobs were deleted", n)
	}
}
