package schedulertest

import (
	"net/http"
	"slices"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// TestWaitingJobMoves: the held poll of a full site gets the recall, and the held poll of an idle site gets the job.
func TestWaitingJobMoves(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		w.Site.ChangePoll = func(p *siteapi.PollRequest) { p.Queues = []siteapi.BatchQueue{{Cores: 32}} }
		w.Run("trial")
		first := w.Site.TakeLease()
		waiting := siteapi.AttemptInfo{Job: first.Job, Epoch: first.Epoch, Recallable: true, WaitSeconds: 1}
		if answer := w.Site.Poll(32, 40, waiting); len(answer.Move) > 0 {
			t.Fatalf("%v is recalled, want no recall without another site", answer.Move)
		}

		lyon := w.AddSite("lyon")
		idle := lyon.PollRequest(4, 40)
		idle.Queues = []siteapi.BatchQueue{{Cores: 4, Idle: []siteapi.NodeKind{{Count: 1, Cores: 4}}}}
		atLyon := w.HoldPoll(lyon, idle)

		want := []siteapi.AttemptRef{{Job: first.Job, Epoch: first.Epoch}}
		if answer := w.Site.Poll(32, 20, waiting); !slices.Equal(answer.Move, want) {
			t.Fatalf("%v is recalled, want %v", answer.Move, want)
		}
		if status, e := w.Site.Call(first.Path()+"/return", siteapi.ReturnRequest{Moved: true}, nil); e != nil {
			t.Fatalf("the return was refused: %d %+v", status, e)
		}

		leases := (<-atLyon).Leases
		if len(leases) != 1 || leases[0].Epoch != 2 || !leases[0].IsFirstRun() {
			t.Fatalf("the idle site got %+v, want the second attempt as the first run", leases)
		}
		if !slices.Equal(leases[0].RetryClasses, first.RetryClasses) {
			t.Errorf("the job is retried after %v, want %v as before", leases[0].RetryClasses, first.RetryClasses)
		}
	})
}

func TestMoveDoesNotFailJobOverQuota(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		own := w.AddSiteAs(coordtest.Alice, userapi.AddSite{Name: "den", Personal: true})
		w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
		first := own.TakeLease()
		send(w, http.MethodPatch, "/users/alice", object{"maxBytes": 10}, http.StatusNoContent)

		own.Call(first.Path()+"/return", siteapi.ReturnRequest{Moved: true}, nil)
		if next := w.Site.TakeLease(); next.Job != first.Job {
			t.Errorf("the other site got %s, want %s", next.Job, first.Job)
		}
	})
}

func TestStoppedAgentGetsNoJobThroughItsHeldPoll(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		held := w.HoldPoll(w.Site, w.Site.PollRequest(4, 40))
		last := w.Site.PollRequest(4, 0)
		last.Drain = true
		last.Problem = siteapi.AgentStopped
		w.SendPoll(w.Site, last)

		w.Run("trial")
		if leases := (<-held).Leases; len(leases) > 0 {
			t.Errorf("the stopped agent got %d leases, want none", len(leases))
		}
	})
}
