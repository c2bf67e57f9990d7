package state

import (
	"testing"

	"consort/coordinator/command"
)

// TestRunLimitAtSite: a job shows only a run limit that its site applies.
func TestRunLimitAtSite(t *testing.T) {
	w := newTestStore(t).setUp()
	limit := func(seconds int64) *command.UpdateJob {
		return &command.UpdateJob{Id: jobID(1), RunLimitSeconds: &seconds}
	}
	w.ok(createJob(1))
	w.lease(1)
	w.ok(limit(10)) // old logs must give the same state as before
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	w.expect(command.Result_ILLEGAL_PHASE, limit(11))
	w.ok(limit(10))

	w.ok(&command.ReturnLease{Job: jobID(1), Epoch: 1, Site: "obs"})
	w.ok(limit(12))

	w.lease(1)
	w.ok(&command.ReportAttempt{Job: jobID(1), Epoch: 2, Site: "obs", State: AttemptRunning})
	w.expect(command.Result_ILLEGAL_PHASE, limit(13))
	w.ok(&command.FailAttempt{Job: jobID(1), Epoch: 2, Site: "obs", Class: "lost", MayResume: true})
	w.expect(command.Result_ILLEGAL_PHASE, limit(14))
	if got := w.head(jobID(1)).RunLimitSeconds; got != 12 {
		t.Errorf("the run limit is %d s, want 12", got)
	}
}
