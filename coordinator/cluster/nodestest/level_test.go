package nodestest

import (
	"bytes"
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"consort/coordinator"
	"consort/coordinator/command"
	"consort/coordinator/coordtest"
	"consort/coordinator/pki"
	"consort/coordinator/state"
	"consort/shared/backupfile"
	"consort/shared/siteapi"
)

// TestLevelRisesAfterADay: a restart does not begin the day anew.
func TestLevelRisesAfterADay(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		cfg := folderOfLevel(t, nil)
		stop(t, startWith(t, cfg))
		time.Sleep(23*time.Hour + 35*time.Minute)
		n := startWith(t, cfg)
		time.Sleep(24 * time.Minute)
		if got := n.Cluster(); got.Level != command.LevelFirst || !hasProblem(n, "it takes effect within a day") {
			t.Errorf("before the day is over: %+v", got)
		}
		time.Sleep(12 * time.Minute)
		if got := n.Cluster(); got.Level != command.KnownLevel || len(got.Problems) > 0 {
			t.Errorf("after a day: %+v", got)
		}
	})
}

// TestNewCommandsStayOutOfTheLog: a node with the program before would stop at such an entry, also at one that the state
// refuses. Jobs and backups work, though the site and the client know the new level.
func TestNewCommandsStayOutOfTheLog(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		cfg := folderOfLevel(t, &command.FeatureLevel{Level: command.LevelFirstRelease})
		coordtest.WithTestDefinitions(&cfg)
		w := &coordtest.World{T: t, Node: startWith(t, cfg)}
		w.Site = w.AddSite("paris")
		w.Site.ChangePoll = func(r *siteapi.PollRequest) {
			r.Tests, r.Energy = "a", &siteapi.Energy{WattsPerCore: 10, PUE: 1.5, GramsPerKWh: 200}
		}
		job := w.Run("trial")
		w.Site.Complete(job)
		w.WantPhase(job, "COMPLETED")
		takeBackup(t, w.Node)
		send := func(route, body string) *coordtest.Answer {
			method, path, _ := strings.Cut(route, " ")
			return w.Do(coordtest.Request{Method: method, Path: "/api/v1" + path, Token: coordtest.Operator,
				Type: "application/json", Body: strings.NewReader(body)})
		}
		w.Want(http.StatusOK, send("PUT /account/webhook", `{"url": "https://hooks.example/a"}`))

		applied := func() uint64 {
			synctest.Wait()
			return w.Cluster().Nodes[0].Applied
		}
		for _, c := range [][2]string{
			{"POST /removals", `{"kind": "user", "name": "bob"}`},
			{"POST /removals", `{"kind": "site", "name": "paris"}`},
			{"POST /removals", `{"kind": "definition", "name": "trial"}`},
			{"POST /tokens", `{"name": "nightly", "scope": "backup"}`},
			{"PUT /account/alerts", `{"alerts": "webhook"}`},
			{"PUT /groups/users/budget", `{"after": "2000-01", "before": "2001-01", "coreHours": 1}`},
			{"PUT /sites/paris/downtime", `{"end": "2001-01-01T00:00:00Z", "reason": "new disks"}`},
			{"POST /sites/paris/tests", ""},
			{"PUT /announcement", `{"text": "welcome"}`},
		} {
			before := applied()
			w.WantWords(w.Want(http.StatusBadRequest, send(c[0], c[1])).Text(), "feature level 11")
			if entries := applied() - before; entries != 0 {
				t.Errorf("%s %s has added %d entries to the log, want none", c[0], c[1], entries)
			}
		}
	})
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
