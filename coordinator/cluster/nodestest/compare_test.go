package nodestest

import (
	"errors"
	"path/filepath"
	"testing"

	"consort/coordinator/coordtest"
	"consort/coordinator/state"
)

// TestDifferingState changes a record of a stopped node without a command.
func TestDifferingState(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		nodes := coordtest.NewCluster(t, 3, simulated)
		cfg, id, good := nodes[2].Config, idOf(nodes[2]), nodes[1]
		stop(t, nodes[2])
		store := noError(state.Open(state.Config{Dir: filepath.Join(cfg.Dir, "state"), Logger: cfg.Logger}))
		if err := errors.Join(store.MarkRestored(), store.Close()); err != nil {
			t.Fatal(err)
		}
		changed := startWith(t, cfg)
		changed.Lead() // the majority is right, not the leader

		comparison := noError(good.API().CompareStates(t.Context()))
		for _, n := range comparison.Nodes {
			if comparison.Equal || n.Differs != (n.ID == id) {
				t.Errorf("node %s was changed: %+v", id, comparison)
			}
		}
		stop(t, changed)
		noError(good.API().CompareStates(t.Context()))
		if !hasProblem(good, "node "+id+" had a different state") {
			t.Errorf("while the node is off: %+v", good.Cluster())
		}

		if err := good.API().RemoveNode(t.Context(), id, false); err != nil || hasProblem(good, "a different state") {
			t.Errorf("after its removal: %+v, %v", good.Cluster(), err)
		}
	})
}
