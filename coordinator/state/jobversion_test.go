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
	w.ok(&command.FeatureLevel{Level: command.LevelJobVersions - 1})
	w.expect(command.Result_REFUSED, create)

	w.ok(&command.FeatureLevel{Level: command.LevelJobVersions})
	w.ok(create)
}
