package state

import (
	"fmt"
	"testing"

	"consort/coordinator/command"
	"consort/shared/siteapi"
)

func TestEarlyStopsAreCountedAcrossMoves(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelFourthRelease})
	w.stopBecause(w.running(1), "a", siteapi.FailureEarlyStop, "x")
	for i := range 4 {
		if i == 2 {
			w.ok(&command.ReturnLease{Job: jobID(1), Epoch: w.lease(1), Site: "obs", Moved: true})
		}
		w.stopBecause(w.lease(1), fmt.Sprint(i), siteapi.FailureEarlyStop, "x")
	}
	w.phase(jobID(1), "HELD")
}
