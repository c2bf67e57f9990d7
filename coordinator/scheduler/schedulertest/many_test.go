package schedulertest

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// TestManyJobs: several sites get many jobs, many with one answer. Each job goes to one of them.
func TestManyJobs(t *testing.T) {
	w := coordtest.NewWorld(t)
	const sites, slots, jobs = 4, 40, 200
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() { submit(w, coordtest.Alice, jobs/4) })
	}
	wg.Wait()

	all := []*coordtest.Site{w.Site}
	for i := 1; i < sites; i++ {
		all = append(all, w.AddSite(fmt.Sprintf("site%d", i)))
	}
	var mu sync.Mutex
	leasedTo := map[string]string{}
	for _, s := range all {
		wg.Go(func() {
			r := w.SendPoll(s, s.PollRequest(slots, 20))
			mu.Lock()
			defer mu.Unlock()
			if len(r.Leases) != slots {
				t.Errorf("%s got %d leases with one answer, want %d", s.Site, len(r.Leases), slots)
			}
			for _, l := range r.Leases {
				if other := leasedTo[l.Job]; other != "" {
					t.Errorf("%s is leased to %s and %s", l.Job, other, s.Site)
				}
				leasedTo[l.Job] = s.Site
			}
		})
	}
	wg.Wait()
}

// TestPlaceOfRetry: a job that did not end for a reason of its site is again before those that came later.
func TestPlaceOfRetry(t *testing.T) {
	for name, end := range map[string]func(*coordtest.Attempt){
		"failed":    func(a *coordtest.Attempt) { a.Fail(definition.ClassSiteTransient, "no disk", siteapi.Facts{}) },
		"preempted": func(a *coordtest.Attempt) { a.Fail(definition.ClassPreempted, "preempted", siteapi.Facts{}) },
		"returned": func(a *coordtest.Attempt) {
			if _, e := a.Site.Call(a.Path()+"/return", siteapi.ReturnRequest{Reason: "busy"}, nil); e != nil {
				t.Errorf("%+v", e)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			coordtest.FakeTime(t, func(t *testing.T) {
				w := coordtest.NewWorld(t, coordtest.InMemory)
				first, second := w.Run("trial"), w.Run("trial")
				a := w.TakeLeaseOf(first)
				end(a)
				time.Sleep(10 * time.Minute) // longer than the pause before the next attempt
				w.TakeLeaseOf(first)
				w.TakeLeaseOf(second)
			})
		})
	}
}

// TestClosing: waiting jobs of a closed definition and those for a drained site start when an operator opens it again.
func TestClosing(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory, func(c *coordinator.Config) { c.OfflineAfter = time.Hour })
		for _, c := range [][2]string{{"definition", "trial"}, {"site", "paris"}} {
			setClosed(w, c[0], c[1], false)
			job := w.Run("trial")
			setClosed(w, c[0], c[1], true)
			if r := w.Site.Poll(1, 10); len(r.Leases) > 0 {
				t.Errorf("%s %s is closed, and %+v was leased", c[0], c[1], r.Leases)
			}
			poll := w.HoldPoll(w.Site, w.Site.PollRequest(1, 30))
			setClosed(w, c[0], c[1], false)
			r := <-poll
			if len(r.Leases) != 1 || r.Leases[0].Job != coordtest.JobID(job) {
				t.Fatalf("%s %s is open again: %+v", c[0], c[1], r)
			}
			w.Post(job+"/phase", "PHASE", "ABORT")
			a := coordtest.Attempt{Site: w.Site, Lease: r.Leases[0]}
			if _, e := w.Site.Call(a.Path()+"/close", siteapi.CloseRequest{}, nil); e != nil {
				t.Errorf("%+v", e)
			}
		}
	})
}

// TestRefusedLease: the state refuses a lease because an operator has just closed the definition. The job waits again,
// and later it starts.
func TestRefusedLease(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		job := w.Run("trial")
		time.Sleep(5 * time.Second)
		setClosed(w, "definition", "probe", true) // after such a change, the scheduler does not look for others for a second
		setClosed(w, "definition", "trial", true)
		if r := w.Site.Poll(1, 20); len(r.Leases) > 0 {
			t.Errorf("%+v was leased", r.Leases)
		}
		setClosed(w, "definition", "trial", false)
		w.TakeLeaseOf(job)
	})
}
