package state

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

const (
	hourUs = 3600e6
	weekUs = 7 * 24 * hourUs
)

// withGuests returns a store at which guests can have one job.
func withGuests(t *testing.T) *testStore {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelNextRelease})
	w.ok(&command.SaveGroup{Name: GroupAnonymous, MaxJobs: proto.Int64(1), MaxBytes: proto.Int64(20)})
	return w
}

func guestDraft(n int) *command.CreateJob {
	c := createJob(n)
	c.Owner, c.Run, c.RetentionSeconds = "", false, weekUs/1e6
	return c
}

// wantKept checks for how long after its creation a job is kept.
func (w *testStore) wantKept(what string, n int, wantUs int64) {
	w.t.Helper()
	if j := w.head(jobID(n)); j.DestructionUs-j.CreatedUs != wantUs {
		w.t.Errorf("%s is kept for %d µs, want %d", what, j.DestructionUs-j.CreatedUs, wantUs)
	}
}

func TestGuestDraftCountsWhenRun(t *testing.T) {
	w := withGuests(t)
	for n := range 3 {
		w.ok(guestDraft(n))
	}
	w.wantKept("a draft", 0, hourUs)

	w.ok(&command.RunJob{Id: jobID(0)})
	w.wantKept("a draft that was run", 0, weekUs)
	w.expect(command.Result_OVER_LIMIT, &command.RunJob{Id: jobID(1)})
	w.wantKept("a draft that could not be run", 1, hourUs)
	w.ok(guestDraft(3))

	w.ok(&command.AbortJob{Id: jobID(0)})
	w.ok(&command.RunJob{Id: jobID(1)})

	large := guestDraft(4)
	large.Inputs = []*command.Input{{Name: "in", Sha256: sha("large"), Size: 21}}
	w.expect(command.Result_OVER_LIMIT, large)
}

func TestGuestCannotKeepDraft(t *testing.T) {
	w := withGuests(t)
	late := guestDraft(0)
	late.DestructionUs = w.time + weekUs
	w.ok(late)
	for n := 1; n < 5; n++ {
		w.ok(guestDraft(n))
	}
	w.ok(&command.UpdateJob{Id: jobID(1), DestructionUs: proto.Int64(0)})
	w.ok(&command.AbortJob{Id: jobID(2)})
	w.ok(&command.UpdateJob{Id: jobID(2), DestructionUs: &late.DestructionUs})
	w.ok(&command.UpdateJob{Id: jobID(3), DestructionUs: &late.DestructionUs})
	for n := range 4 {
		w.wantKept("the draft "+jobID(n), n, hourUs)
	}
	w.ok(&command.UpdateJob{Id: jobID(4), DestructionUs: proto.Int64(w.head(jobID(4)).CreatedUs + 60e6)})
	w.wantKept("a draft with an early time", 4, 60e6)

	w.ok(&command.RunJob{Id: jobID(3)})
	all := []string{jobID(0), jobID(1), jobID(2), jobID(3), jobID(4)}
	w.ok(&command.ArchiveJobs{Ids: all, DueUs: w.time + hourUs, Needed: true})
	if got := w.phase(jobID(3), "QUEUED").DestructionUs; got != late.DestructionUs {
		t.Errorf("the draft that was run is destroyed at %d, want the time that was chosen, %d", got, late.DestructionUs)
	}
	w.view(func(v *View) error {
		for _, n := range []int{0, 1, 2, 4} {
			if _, err := v.Job(jobID(n)); !errors.Is(err, ErrNotFound) {
				t.Errorf("draft %d after an hour: got %v, want it to be deleted", n, err)
			}
		}
		u, err := v.Usage("")
		diff(t, &Usage{Jobs: 1}, u)
		return err
	})
}

// TestGuestDraftBelowLevel15: all nodes must agree while some run the earlier release, and the count must stay right.
func TestGuestDraftBelowLevel15(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelFifthRelease})
	w.ok(&command.SaveGroup{Name: GroupAnonymous, MaxJobs: proto.Int64(1)})
	w.ok(guestDraft(0))
	w.expect(command.Result_OVER_LIMIT, guestDraft(1))

	w.ok(&command.FeatureLevel{Level: command.LevelNextRelease})
	w.wantKept("a draft from level 14", 0, weekUs)
	w.ok(guestDraft(1))
	w.expect(command.Result_OVER_LIMIT, &command.RunJob{Id: jobID(1)})
	w.ok(&command.DeleteJobs{Ids: []string{jobID(0)}})
	w.ok(&command.RunJob{Id: jobID(1)})
}

func TestNumberOfGuestDrafts(t *testing.T) {
	w := withGuests(t)
	for n := range maxGuestDrafts {
		w.ok(guestDraft(n))
	}
	w.ok(&command.AbortJob{Id: jobID(0)})
	w.expect(command.Result_OVER_LIMIT, guestDraft(maxGuestDrafts))

	atOnce := guestDraft(maxGuestDrafts)
	atOnce.Run = true
	w.ok(atOnce)

	w.archive(0)
	w.ok(guestDraft(maxGuestDrafts + 1))
}

func TestDraftsThatDoNotExpire(t *testing.T) {
	dev := newTestStore(t).setUp()
	dev.ok(&command.FeatureLevel{Level: command.LevelNextRelease})
	dev.ok(guestDraft(0))
	dev.wantKept("a draft of the owner of consort dev", 0, weekUs)

	w := withGuests(t)
	ofUser := guestDraft(0)
	ofUser.Owner = "alice"
	w.ok(ofUser)
	w.wantKept("a user's draft", 0, weekUs)

	w.ok(&command.ImportJobs{Source: "opus", Jobs: []*command.ImportedJob{
		{Request: guestDraft(1), FormerId: "old", CreatedUs: 5e6, Phase: "PENDING"},
	}})
	w.ok(&command.UpdateJob{Id: jobID(1), Label: proto.String("changed")})
	if us := w.phase(jobID(1), "PENDING").DestructionUs; us != 0 {
		t.Errorf("an imported draft is destroyed at %d, want never", us)
	}
	w.ok(guestDraft(2))
	w.ok(&command.RunJob{Id: jobID(2)})
	w.expect(command.Result_OVER_LIMIT, &command.RunJob{Id: jobID(1)})
}
