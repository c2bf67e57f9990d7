package state

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// TestStateOfLevel8IsThatOfItsRelease: during a rolling upgrade, old and new nodes apply the same log. The hash is from
// the last program that knew only level 8, so a failure needs a new feature level, and not a new hash.
func TestStateOfLevel8IsThatOfItsRelease(t *testing.T) {
	const want = "a7035cc57d8cc2a133cf7ce4377257ad520427d64eee6472e8355a4d3d3fbe78"
	w := newTestStore(t).setUp()
	w.completed(1)
	w.ok(&command.FeatureLevel{Level: command.LevelImports})
	for !w.ok(&command.Migrate{Finish: true}).Done {
	}
	w.ok(&command.SaveGroup{Name: "radio", Create: true, MaxJobs: proto.Int64(20)})
	w.ok(&command.SaveUser{Name: "alice", Create: true, Groups: &command.Names{Names: []string{"radio"}}})
	w.ok(addToken(1, "alice"))

	facts := &command.Facts{Usage: &command.Usage{WallSeconds: 100, CpuSeconds: 50}}
	start := func(n int) {
		c := createJob(n)
		c.Resources, c.RunLimitSeconds = &command.Resources{Tasks: 2, Cores: 2, Gpus: 1}, 3600
		w.ok(c)
		w.ok(&command.ReportAttempt{Job: jobID(n), Epoch: w.lease(n), Site: "obs", State: AttemptRunning})
		w.time += int64(n) * 700_500_000 // the later jobs exceed their run limit
	}
	for i, class := range []string{"user", "site-config", "run-limit", "lost"} {
		start(2 + i)
		w.ok(&command.FailAttempt{Job: jobID(2 + i), Epoch: 1, Site: "obs", Class: class, Facts: facts,
			MayResume: class == "lost"})
	}
	w.ok(w.staged(5, 1))
	start(6)
	w.ok(&command.DeleteJobs{Ids: []string{jobID(2), jobID(6)}})
	w.ok(&command.CloseAttempt{Job: jobID(6), Epoch: 1, Site: "obs", Facts: facts})
	start(7)
	w.ok(&command.AbortJob{Id: jobID(7)})
	w.ok(createJob(8))
	w.ok(&command.ReturnLease{Job: jobID(8), Epoch: w.lease(8), Site: "obs"})
	w.lease(8)
	w.archive(1)
	w.purgeAll(0)

	w.ok(&command.RecordBackup{})
	w.ok(&command.SetClosed{Name: "probe", Closed: true, ByOperator: true})
	w.enrol("lyon")
	w.ok(&command.RevokeSite{Name: "lyon"})
	if got := w.s.mustHash(t); got != want {
		t.Errorf("the state has the hash %s, and on an older node %s", got, want)
	}
}
