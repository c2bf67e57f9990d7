package state

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/siteapi"
)

// TestStatesOfReleasedLevels: during a rolling upgrade, old and new nodes apply the same log. The hashes are from the
// releases, so a failure needs a new feature level, and not a new hash.
func TestStatesOfReleasedLevels(t *testing.T) {
	for level, want := range map[uint32]string{
		command.LevelFirstRelease:  "41458cc3e99dba077c820e31416185a13c7a06a449f11d20449fbfddf582f463",
		command.LevelSecondRelease: "4b3fbc7126d4e5a44e41c35c4e8478e97e465e6f50badb020137c27dc000f7db",
		command.LevelThirdRelease:  "98f6947bad57727f3cc5f63a9fe2184c65128d852b455c4b9693579a06638863",
		command.LevelFourthRelease: "346d309a42334ab89b32862d79fcc59930840c5f70108eca3629d9764e81b130",
		command.LevelFifthRelease:  "278de1afc25dd6fec48762327624870f8248b3f61ce34b627b6496ff747f2611",
	} {
		if got := hashAfterJobs(t, level); got != want {
			t.Errorf("level %d: the state has the hash %s, and on an older node %s", level, got, want)
		}
	}
}

// hashAfterJobs returns the hash of a state in which jobs have ended in many ways at a level.
func hashAfterJobs(t *testing.T, level uint32) string {
	w := newTestStore(t).setUp()
	w.completed(1)
	w.ok(&command.FeatureLevel{Level: level})
	isSecond := level >= command.LevelSecondRelease
	if isSecond {
		w.finishUpgrade()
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
	if level >= command.LevelFourthRelease {
		w.moveAndFailWithCodes(9)
	}
	if level >= command.LevelFifthRelease {
		w.completeWithMarks(10)
	}
	w.archive(1)
	w.purgeAll(0)

	w.ok(&command.RecordBackup{})
	w.ok(&command.SetClosed{Name: "probe", Closed: true, ByOperator: isSecond})
	w.enrol("lyon")
	w.ok(&command.RevokeSite{Name: "lyon"})
	return w.s.mustHash(t)
}

// moveAndFailWithCodes ends a new job with the fields that agents send from the fourth release on.
func (w *testStore) moveAndFailWithCodes(n int) {
	w.ok(createJob(n))
	w.ok(&command.ReturnLease{Job: jobID(n), Epoch: w.lease(n), Site: "obs", Moved: true})

	facts := &command.Facts{
		Usage: &command.Usage{WallSeconds: 100, CpuSeconds: 50},
		Files: &command.AttemptFiles{KeptIn: "/scratch/a", Unobserved: "no access times"},
	}
	w.ok(&command.FailAttempt{
		Job: jobID(n), Epoch: w.lease(n), Site: "obs", Class: "node", Code: siteapi.FailureSoftware, Facts: facts,
	})
}

// completeWithMarks ends a new job with the fields that agents send from the fifth release on.
func (w *testStore) completeWithMarks(n int) {
	w.ok(createJob(n))
	w.ok(&command.ReturnLease{Job: jobID(n), Epoch: w.lease(n), Site: "obs", WasHeld: true})

	commit := w.staged(n, w.lease(n))
	commit.Facts = &command.Facts{
		Files:   &command.AttemptFiles{OnlyNode: true},
		Secrets: &command.SecretSearch{Searched: []string{"TOKEN"}},
	}
	w.ok(commit)
}

// finishUpgrade converts and counts what was stored before the second release.
func (w *testStore) finishUpgrade() {
	for !w.ok(&command.Migrate{Finish: true}).Done {
	}
	for !w.ok(&command.CountStoredUse{}).Done {
	}
}

// TestLevelsBetweenReleases: a state of a level that no release has used opens, and rises as one of the first release.
func TestLevelsBetweenReleases(t *testing.T) {
	upgrade := func(from uint32) map[Month]Sum {
		w := newSumStore(t, from)
		w.startWide(1)
		w.endAfter(1, 1, "")
		w.reopen()
		w.expect(command.Result_REFUSED, &command.Migrate{})

		w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
		if w.ok(&command.Migrate{}).Done {
			t.Errorf("no migration has begun after level %d", from)
		}
		w.finishUpgrade()
		return w.sums()
	}
	for _, level := range []uint32{3, 10} {
		diff(t, map[Month]Sum{january: measured(1, 1, 1)}, upgrade(level))
	}
}
