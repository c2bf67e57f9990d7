package schedulertest

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

func TestMain(m *testing.M) {
	testenv.SlowPackage()
	goleak.VerifyTestMain(testenv.MainInMemory(m), coordtest.KnownLeaks()...)
}

// TestCapacity: a site gets no more jobs than it offered to run.
func TestCapacity(t *testing.T) {
	w := coordtest.NewWorld(t)
	const slots, queued = 3, 20
	var wg sync.WaitGroup
	for range queued {
		wg.Go(func() { w.Run("trial") })
	}
	wg.Wait()
	var journal []siteapi.AttemptInfo
	for leased, done := 0, 0; leased < queued; {
		r := w.SendPoll(w.Site, w.Site.PollRequest(slots-len(journal), 10, journal...))
		for _, l := range r.Leases {
			journal = append(journal, siteapi.AttemptInfo{Job: l.Job, Epoch: l.Epoch})
			leased++
		}
		if len(journal) > slots || len(r.Leases) == 0 {
			t.Fatalf("%d attempts on %d slots, %d leases of %d", len(journal), slots, leased, queued)
		}
		for range min(len(journal), 1+done%slots) {
			a := coordtest.Attempt{Site: w.Site, Lease: siteapi.Lease{Job: journal[0].Job, Epoch: journal[0].Epoch}}
			a.Fail("user", "done", siteapi.Facts{})
			journal, done = journal[1:], done+1
		}
	}
}

// TestRoom: cores and memory are counted, a small job can pass a large one, and the site with the most room comes
// first.
func TestRoom(t *testing.T) {
	w := coordtest.NewWorld(t)
	large := w.Run("trial", "resource_cores", "8", "resource_memory", "32 GiB")
	small := w.Run("trial", "resource_cores", "2")
	r := w.Site.PollRequest(5, 5)
	r.Free = siteapi.Capacity{Slots: 5, Cores: 3, MemoryBytes: 1 << 30}
	r.Total.Cores = 16
	answer := w.SendPoll(w.Site, r)
	if len(answer.Leases) != 1 || answer.Leases[0].Job != coordtest.JobID(small) {
		t.Fatalf("%+v", answer)
	}
	w.WantReason(large, "waiting for a free slot")
	r.Total = r.Free
	r.Wait = 0
	w.SendPoll(w.Site, r)
	w.WantReason(large, "paris: 8 cores are over its limit of 3")

	big := w.AddSite("meudon")
	few, many := w.Site.PollRequest(
		2, 20, siteapi.AttemptInfo{Job: coordtest.JobID(small), Epoch: 1},
	), big.PollRequest(
		30, 20,
	)
	many.Accepts = []siteapi.AcceptRule{{Definition: "nothing"}} // or it would take the large one
	held := w.HoldPoll(w.Site, few)
	many.Accepts = []siteapi.AcceptRule{{}}
	many.Free.Cores, many.Free.MemoryBytes = 4, 1<<30
	other := w.HoldPoll(big, many)
	job := w.Run("trial")
	if got := <-other; len(got.Leases) != 1 || got.Leases[0].Job != coordtest.JobID(job) {
		t.Errorf("%+v", got)
	}
	w.Run("trial", "resource_memory", "2 GiB")
	if got := <-held; len(got.Leases) != 1 {
		t.Errorf("%+v", got)
	}
}

// TestPolicyOfSites: a site gets no job that its policy refuses, and none while it drains. The job says why it
// waits.
func TestPolicyOfSites(t *testing.T) {
	testenv.Slow(t)
	w := coordtest.NewWorld(t, func(c *coordinator.Config) { c.OfflineAfter = time.Hour })
	job := w.Run("trial")
	w.WantReason(job, "no site is online")
	deny := w.Site.PollRequest(1, 1)
	deny.Accepts = []siteapi.AcceptRule{{Digests: []string{strings.Repeat("0", 64)}}}
	if r := w.SendPoll(w.Site, deny); len(r.Leases) != 0 {
		t.Errorf("%+v", r)
	}
	w.WantReason(job, "no online site can run it: paris: its policy does not allow trial 1.0.0")
	limit := w.Site.PollRequest(1, 1)
	limit.Accepts = []siteapi.AcceptRule{{MaxSeconds: 2}}
	if r := w.SendPoll(w.Site, limit); len(r.Leases) != 0 {
		t.Errorf("%+v", r)
	}
	w.WantReason(job, "paris: wall time 1 h is over its limit of 2 s")
	drain := w.Site.PollRequest(1, 1)
	drain.Drain = true
	if r := w.SendPoll(w.Site, drain); len(r.Leases) != 0 {
		t.Errorf("%+v", r)
	}
	w.WantReason(job, "paris: it is not accepting new jobs")
	if r := w.Site.Poll(0, 1); len(r.Leases) != 0 {
		t.Errorf("%+v", r)
	}
	w.WantReason(job, "paris: it offers no slots")
	ok := w.Site.PollRequest(1, 5)
	ok.Accepts = []siteapi.AcceptRule{{Digests: []string{w.View(job).DefinitionDigest}}}
	if r := w.SendPoll(w.Site, ok); len(r.Leases) != 1 {
		t.Errorf("%+v", r)
	}
}

// TestURLsOfSites: a job goes to a site that may fetch all of its inputs. While there is none, the job names a URL
// that is missing.
func TestURLsOfSites(t *testing.T) {
	testenv.Slow(t)
	w := coordtest.NewWorld(t, func(c *coordinator.Config) { c.OfflineAfter = time.Hour })
	job := w.Run("trial", "data", "https://a.example/x?token=key", "data", "https://b.example/y")
	for _, urls := range [][]string{nil, {"https://a.example/"}, {"https://b.example/", "http://a.example/"}, {"nonsense"}} {
		r := w.Site.PollRequest(1, 1)
		r.URLs = urls
		if got := w.SendPoll(w.Site, r); len(got.Leases) != 0 {
			t.Errorf("%q: leased", urls)
		}
	}
	w.WantReason(job, "paris: it is not allowed to download https://a.example/x?token=")
	if reason := fmt.Sprint(w.View(job)); strings.Contains(reason, "key") {
		t.Errorf("a key is shown: %s", reason)
	}
	r := w.Site.PollRequest(1, 10)
	r.URLs = []string{"https://*/"}
	if got := w.SendPoll(w.Site, r); len(got.Leases) != 1 || len(got.Leases[0].Inputs) != 2 {
		t.Errorf("%+v", got)
	}
}

// TestRulesOfSites: every condition of a rule counts.
func TestRulesOfSites(t *testing.T) {
	testenv.Slow(t)
	w := coordtest.NewWorld(t)
	job := w.Run("trial")
	digest := w.View(job).DefinitionDigest
	for name, rule := range map[string]siteapi.AcceptRule{
		"another definition": {Definition: "probe", Versions: []string{siteapi.AnyVersion}},
		"another version":    {Definition: "trial", Versions: []string{"9.9"}},
		"another digest":     {Definition: "trial", Digests: []string{strings.Repeat("0", 64)}},
		"another owner":      {Definition: "trial", Digests: []string{digest}, Owners: []string{"nobody else"}},
		"too little memory":  {Definition: "trial", Digests: []string{digest}, MaxMemoryBytes: 1},
		"too short":          {Definition: "trial", Digests: []string{digest}, MaxSeconds: 1},
	} {
		r := w.Site.PollRequest(1, 1)
		r.Accepts = []siteapi.AcceptRule{rule}
		if got := w.SendPoll(w.Site, r); len(got.Leases) != 0 {
			t.Errorf("%s: leased", name)
		}
	}
	r := w.Site.PollRequest(1, 10)
	r.Accepts = []siteapi.AcceptRule{
		{Definition: "probe"},
		{Definition: "trial", Digests: []string{digest}, MaxCores: 64, MaxSeconds: 1 << 30},
	}
	if got := w.SendPoll(w.Site, r); len(got.Leases) != 1 {
		t.Errorf("not leased though a rule allows it: %+v", got)
	}
}

// TestReasonBetweenAttempts checks that a job says what it waits for now, and how its last attempt ended.
func TestReasonBetweenAttempts(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		job := w.Run("trial")
		a := w.TakeLeaseOf(job)
		a.Fail("site-transient", "node7 failed", siteapi.Facts{})
		w.WantReason(job, "the next attempt starts in 5 s; the last attempt ended: node7 failed")
		w.WantWords(w.Get(job).Text(), "the next attempt starts in 5 s; the last attempt ended: node7 failed")

		time.Sleep(time.Minute)
		w.Site.Poll(0, 0, siteapi.AttemptInfo{Job: a.Job, Epoch: 1, Done: true})
		w.WantReason(job, "paris: it offers no slots for jobs; the last attempt ended: node7 failed")

		a = w.TakeLeaseOf(job)
		if reason := w.View(job).Reason; reason != "" {
			t.Errorf("at the site: %q", reason)
		}
		if _, e := w.Site.Call(a.Path()+"/return", siteapi.ReturnRequest{Reason: "the work folder is full"}, nil); e != nil {
			t.Fatalf("%+v", e)
		}
		w.WantReason(job, "; the last attempt ended: site paris: the work folder is full")
	})
}
