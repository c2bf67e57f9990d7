package schedulertest

import (
	"net/http"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// newQuietWorld returns a world in which a site counts as online for an hour after its last poll.
func newQuietWorld(t *testing.T) *coordtest.World {
	return coordtest.NewWorld(t, coordtest.InMemory, func(c *coordinator.Config) { c.OfflineAfter = time.Hour })
}

// TestMembership: when a user joins or leaves a group, this counts for the sites that only the group may use.
func TestMembership(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		setGroups := func(names ...string) {
			send(w, http.MethodPatch, "/users/alice", object{"groups": append([]string{}, names...)}, http.StatusNoContent)
			time.Sleep(5 * time.Second)
		}
		send(w, http.MethodPost, "/groups", object{"name": "radio"}, http.StatusCreated)
		send(w, http.MethodPut, "/access", object{"kind": "site", "name": "paris", "groups": []string{"radio"}},
			http.StatusNoContent)
		w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
		if r := w.Site.Poll(1, 5); len(r.Leases) != 0 {
			t.Errorf("leased before the user joined: %+v", r)
		}

		setGroups("radio")
		r := w.Site.Poll(1, 5)
		if len(r.Leases) != 1 {
			t.Fatalf("not leased after the user joined: %+v", r)
		}
		first := siteapi.AttemptRef{Job: r.Leases[0].Job, Epoch: r.Leases[0].Epoch}
		w.Site.Confirm(first)

		setGroups()
		w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN")
		if r := w.Site.Poll(1, 5, siteapi.AttemptInfo{Job: first.Job, Epoch: first.Epoch}); len(r.Leases) != 0 {
			t.Errorf("leased after the user left: %+v", r)
		}
	})
}

// TestEndedPoll: a new job does not wait for a site with more room whose poll has ended.
func TestEndedPoll(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		other := w.AddSite("lyon")
		w.Site.Poll(50, 2)
		held := w.HoldPoll(other, other.PollRequest(2, 50))
		time.Sleep(time.Second)
		began := time.Now()
		w.Run("trial")
		if r := <-held; len(r.Leases) != 1 || time.Since(began) > time.Second {
			t.Errorf("%d leases after %s", len(r.Leases), time.Since(began))
		}
	})
}

// TestClosedJustNow: a job of a definition that was closed just now takes no room from other jobs.
func TestClosedJustNow(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		w.Run("trial")
		time.Sleep(time.Second)
		w.Run("probe")
		time.Sleep(5 * time.Second)
		setClosed(w, "site", "paris", true) // the scheduler looks at the definitions now, and then not for a second
		setClosed(w, "site", "paris", false)
		setClosed(w, "definition", "trial", true)
		began := time.Now()
		if r := w.Site.Poll(1, 40); len(r.Leases) != 1 || time.Since(began) > 2*time.Second {
			t.Errorf("%d leases after %s", len(r.Leases), time.Since(began))
		}
	})
}

// TestUnconfirmedLease: a job that the site with the most room does not confirm goes to another site.
func TestUnconfirmedLease(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		other := w.AddSite("lyon")
		job := w.Run("trial")
		for range 2 {
			if r := w.Site.Poll(50, 5); len(r.Leases) != 1 {
				t.Fatalf("got %+v, want a lease", r)
			}
			time.Sleep(time.Second)
			w.Site.Poll(0, 0)
			time.Sleep(2 * time.Minute) // the lease is taken back
		}
		w.Site.Poll(0, 0)
		w.WantReason(job, "paris: it did not confirm the last job")
		coordtest.CheckHas(t, w.GetAs(coordtest.Operator, "/api/v1/sites").Text(), "it did not confirm the last job")
		silent := w.HoldPoll(w.Site, w.Site.PollRequest(50, 20))
		if r := other.Poll(2, 20); len(r.Leases) != 1 {
			t.Errorf("the other site did not get the job: %+v", r)
		}
		if r := <-silent; len(r.Leases) != 0 {
			t.Errorf("the same site got it again: %+v", r)
		}
	})
}

// TestSiteIsBack: a site whose line was cut when it got a lease gets the job with its next poll, each time.
func TestSiteIsBack(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := newQuietWorld(t)
		w.Run("trial")
		for epoch := range uint64(4) {
			if r := w.Site.Poll(1, 5); len(r.Leases) != 1 || r.Leases[0].Epoch != epoch+1 {
				t.Fatalf("got %+v, want attempt %d", r, epoch+1)
			}
			time.Sleep(2 * time.Minute)
		}
	})
}
