package state

import (
	"testing"

	"consort/coordinator/command"
)

// TestJobVersionNeedsItsLevel: below the level, a node with the program before it could not store the version.
func TestJobVersionNeedsItsLevel(t *testing.T) {
	w := newTestStore(t).setUp()
	create := createJob(1)
	create.CoordinatorVersion = "v1"
	w.ok(&command.FeatureLevel{Level: command.LevelFirstRelease})
	w.expect(command.Result_REFUSED, create)

	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	w.ok(create)
}

// TestNotesEnterProvenanceFromTheirLevel: a job that has ended before stays as it is when the level rises.
func TestNotesEnterProvenanceFromTheirLevel(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	w.ok(createJob(1))
	w.ok(createJob(2))
	w.ok(&command.AbortJob{Id: jobID(1)})

	w.ok(&command.FeatureLevel{Level: command.LevelThirdRelease})
	w.ok(&command.AbortJob{Id: jobID(1)})
	w.ok(&command.AbortJob{Id: jobID(2)})
	diff(t, []bool{false, true}, []bool{w.head(jobID(1)).EndedFromLevel12, w.head(jobID(2)).EndedFromLevel12})
}
