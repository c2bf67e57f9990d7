package nodestest

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/command"
	"consort/coordinator/coordtest"
	"consort/coordinator/pki"
	"consort/coordinator/state"
	"consort/shared/backupfile"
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

// folderOfLevel restores a backup such as the version of a level would have made. The first version stored no level.
func folderOfLevel(t *testing.T, level *command.FeatureLevel) coordinator.Config {
	cfg, keyDir := coordtest.NewConfig(t, simulated), t.TempDir()
	noError(pki.EnsureHostKey(keyDir))
	noError(pki.EnsureSecret(keyDir))
	store := noError(state.Open(state.Config{Dir: filepath.Join(t.TempDir(), "state"), Logger: cfg.Logger}))
	defer store.Close()
	create := command.New("", &command.CreateCluster{ClusterId: "old", Authority: "https://old.example", Level: level})
	create.TimeUs = time.Now().UnixMicro()
	noError(store.ApplyBatch([]state.Entry{{Index: 1, Term: 1, Data: noError(command.Encode(create))}}))
	snapshot := noError(store.Snapshot())
	defer snapshot.Close()

	var file bytes.Buffer
	header := backupfile.Header{Cluster: "old", Keys: noError(pki.ReadLastingKeys(keyDir))}
	w := noError(backupfile.NewWriter(&file, header, snapshot))
	if err := errors.Join(w.Finish(), restoreInto(t.Context(), cfg, file.Bytes())); err != nil {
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
