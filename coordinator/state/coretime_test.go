package state

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// checkCoreSeconds compares the core time of all owners.
func (w *testStore) checkCoreSeconds(want map[string]int64) {
	w.t.Helper()
	w.view(func(v *View) error {
		all, err := v.AllComputing()
		got := map[string]int64{}
		for owner, used := range all {
			got[owner] = used.CoreSeconds
		}
		diff(w.t, want, got)
		for owner, seconds := range want {
			if one, err := v.CoreSeconds(owner); one != seconds || err != nil {
				w.t.Errorf("%s: %d, %v; want %d", owner, one, err, seconds)
			}
		}
		return err
	})
}

// runFor runs a job and reports until a time after its start.
func (w *testStore) runFor(c *command.CreateJob, d time.Duration) {
	w.t.Helper()
	w.ok(c)
	w.ok(&command.GrantLeases{Site: "obs", Leases: []*command.Lease{{Job: c.Id, Epoch: 1}}})
	w.ok(&command.ReportAttempt{Job: c.Id, Epoch: 1, Site: "obs", State: AttemptRunning})
	w.time += d.Microseconds() - 1e6 // the next command is a second later
}

// TestCoreTime counts all cores from the start of the code, for the owner of the job. It is halved each week.
func TestCoreTime(t *testing.T) {
	w := newTestStore(t).setUp()
	parallel := createJob(1)
	parallel.Resources = &command.Resources{Nodes: 2, Tasks: 3, Cores: 4}
	w.runFor(parallel, 100*time.Second)
	w.ok(&command.FailAttempt{Job: parallel.Id, Epoch: 1, Site: "obs", Class: "user"})
	w.checkCoreSeconds(map[string]int64{"alice": 1200})

	anonymous := createJob(2)
	anonymous.Owner = ""
	w.runFor(anonymous, 50*time.Second)
	w.ok(w.staged(2, 1))
	neverRan := createJob(3)
	neverRan.Owner = "bob"
	w.ok(neverRan)
	w.lease(3)
	w.ok(&command.ReturnLease{Job: neverRan.Id, Epoch: 1, Site: "obs"})
	w.checkCoreSeconds(map[string]int64{"alice": 1200, "": 51}) // the manifest took a second

	w.time += 2 * (7 * 24 * time.Hour).Microseconds()
	w.ok(&command.LeaderStarted{})
	w.checkCoreSeconds(map[string]int64{"alice": 300, "": 12})
	w.runFor(createJob(4), 10*time.Second)
	w.ok(&command.FailAttempt{Job: jobID(4), Epoch: 1, Site: "obs", Class: "user"})
	w.checkCoreSeconds(map[string]int64{"alice": 310, "": 12})
}

// TestGPUTime counts the GPUs of all tasks, for fair share and in the sums. Nodes before level 12 do neither.
func TestGPUTime(t *testing.T) {
	for level, want := range map[uint32]struct{ seconds, inSums int64 }{
		command.LevelSecondRelease: {0, 2}, command.LevelThirdRelease: {600, 6},
	} {
		w := newTestStore(t).setUp()
		w.ok(&command.FeatureLevel{Level: level})
		c := createJob(1)
		c.Resources = &command.Resources{Tasks: 3, Cores: 4, Gpus: 2}
		w.runFor(c, 100*time.Second)
		w.ok(&command.FailAttempt{Job: c.Id, Epoch: 1, Site: "obs", Class: "user"})
		w.view(func(v *View) error {
			if a, err := v.Attempt(c.Id, 1); a.GetCounted().GetGpus() != want.inSums {
				t.Errorf("level %d: counted %v, %v; want %d GPUs", level, a.GetCounted(), err, want.inSums)
			}
			all, err := v.AllComputing()
			diff(t, map[string]Computing{"alice": {1200, want.seconds}}, all)
			return err
		})
	}
}

// TestCoreTimeOfLostAttempt does not count the same time twice, and no silence of a site after the run limit.
func TestCoreTimeOfLostAttempt(t *testing.T) {
	w := newTestStore(t).setUp()
	c := createJob(1)
	c.RunLimitSeconds = 1000
	w.runFor(c, 100*time.Second)
	w.ok(&command.FailAttempt{Job: c.Id, Epoch: 1, Site: "obs", Class: "lost", MayResume: true})
	w.checkCoreSeconds(map[string]int64{"alice": 100})
	w.ok(&command.ReportAttempt{Job: c.Id, Epoch: 1, Site: "obs", State: AttemptRunning})
	w.time += 98e6
	w.ok(&command.FailAttempt{Job: c.Id, Epoch: 1, Site: "obs", Class: "lost", MayResume: true})
	w.checkCoreSeconds(map[string]int64{"alice": 200})
	w.time += 5000e6
	w.ok(w.staged(1, 1))
	w.checkCoreSeconds(map[string]int64{"alice": 1000})
}

// TestCoreTimeOfDeletedJob counts until the deletion, after which the job has no owner.
func TestCoreTimeOfDeletedJob(t *testing.T) {
	w := newTestStore(t).setUp()
	w.runFor(createJob(1), 100*time.Second)
	w.ok(&command.DeleteJobs{Ids: []string{jobID(1)}})
	w.purgeAll(0)
	w.time += 100e6
	w.ok(&command.CloseAttempt{Job: jobID(1), Epoch: 1, Site: "obs"})
	w.checkCoreSeconds(map[string]int64{"alice": 100})
}

func TestFairGroup(t *testing.T) {
	a := NewAccounts(
		&Group{Name: "large", Share: 5}, &Group{Name: "equal", Share: 5}, &Group{Name: "small"},
		&Group{Name: GroupAnonymous, Share: 2},
		&User{Name: "both", Groups: []string{"equal", "large", "small"}}, &User{Name: "one", Groups: []string{"small"}},
		&User{Name: "none"},
	)
	for owner, want := range map[string]struct {
		group string
		share int
	}{
		"both": {"equal", 5}, "one": {"small", 1}, "none": {GroupUsers, 1}, "unknown": {GroupUsers, 1},
		"": {GroupAnonymous, 2},
	} {
		if group, share := a.FairGroup(owner); group != want.group || share != want.share {
			t.Errorf("%q counts for %s with share %d, want %v", owner, group, share, want)
		}
	}
}

func TestShareOfGroup(t *testing.T) {
	w := newTestStore(t).setUp()
	for _, share := range []int32{-1, 0, MaxShare + 1} {
		w.expect(command.Result_INVALID, &command.SaveGroup{Name: "radio", Create: true, Share: proto.Int32(share)})
	}
	w.ok(&command.SaveGroup{Name: "radio", Create: true, Share: proto.Int32(MaxShare)})
	w.ok(&command.SaveGroup{Name: "radio", Title: proto.String("Radio")})
	if g := w.s.Accounts().Groups()[0]; g.ShareOrDefault() != MaxShare {
		t.Errorf("%v", g)
	}
}
