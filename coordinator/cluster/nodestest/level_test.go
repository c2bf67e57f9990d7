package nodestest

import (
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/command"
	"consort/coordinator/coordtest"
)

// TestLevelRisesAfterADay: a restart does not begin the day anew.
func TestLevelRisesAfterADay(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		cfg := folderOfLevel(t, &command.FeatureLevel{Level: command.LevelFloor})
		stop(t, startWith(t, cfg))
		time.Sleep(23*time.Hour + 35*time.Minute)
		n := startWith(t, cfg)
		time.Sleep(24 * time.Minute)
		if got := n.Cluster(); got.Level != command.LevelFloor || !hasProblem(n, "it takes effect within a day") {
			t.Errorf("before the day is over: %+v", got)
		}
		time.Sleep(12 * time.Minute)
		if got := n.Cluster(); got.Level != command.KnownLevel || len(got.Problems) > 0 {
			t.Errorf("after a day: %+v", got)
		}
	})
}

// TestLevelBelowFloorRisesAtOnce: the node is ready only at the new level, and runs jobs then.
func TestLevelBelowFloorRisesAtOnce(t *testing.T) {
	for _, level := range []*command.FeatureLevel{nil, {Level: command.LevelFirstRelease}, {Level: command.LevelFloor - 1}} {
		coordtest.FakeTime(t, func(t *testing.T) {
			cfg := folderOfLevel(t, level)
			coordtest.WithTestDefinitions(&cfg)
			w := &coordtest.World{T: t, Node: startWith(t, cfg)}
			if got := w.Cluster(); got.Level != command.KnownLevel || len(got.Problems) > 0 {
				t.Errorf("from %v: got %+v, want level %d without problems", level, got, command.KnownLevel)
			}

			w.Site = w.AddSite("paris")
			job := w.Run("trial")
			w.Site.Complete(job)
			w.WantPhase(job, "COMPLETED")
		})
	}
}

// folderOfLevel restores the backup of an empty cluster at a level.
func folderOfLevel(t *testing.T, level *command.FeatureLevel) coordinator.Config {
	cfg := coordtest.NewConfig(t, simulated)
	if err := restoreInto(t.Context(), cfg, coordtest.BackupAtLevel(t, level)); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func noError[V any](value V, err error) V {
	if err != nil {
		panic(err)
	}
	return value
}
