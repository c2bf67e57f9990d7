package attemptstest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

func at(a *coordtest.Attempt) siteapi.AttemptInfo {
	return siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch}
}

// TestDifference: the answer to a poll is the difference between the site's journal and the state.
func TestDifference(t *testing.T) {
	w := coordtest.NewWorld(t)
	done, a := w.Run("trial"), w.Site.TakeLease()
	a.Commit(siteapi.Facts{}, coordtest.MainOutput("x"))
	open, b := w.Run("trial"), w.Site.TakeLease()
	aborted, c := w.Run("trial"), w.Site.TakeLease()
	w.Post(aborted+"/phase", "PHASE", "ABORT")
	other := w.AddSite("meudon")
	stranger := siteapi.AttemptInfo{Job: ids.NewJob(time.Now()), Epoch: 3}
	cancelling := at(c)
	cancelling.Cancelling = true

	for name, tc := range map[string]struct {
		site                          *coordtest.Site
		journal                       []siteapi.AttemptInfo
		leases, cancel, forget, watch string
	}{
		"nothing known":          {w.Site, nil, open, aborted, "", ""},
		"all known":              {w.Site, []siteapi.AttemptInfo{at(a), at(b), at(c)}, "", aborted, done, ""},
		"in agreement":           {w.Site, []siteapi.AttemptInfo{at(b), cancelling}, "", aborted, "", ""},
		"an unknown attempt":     {w.Site, []siteapi.AttemptInfo{at(b), at(c), stranger}, "", aborted, stranger.Job, ""},
		"a newer attempt":        {w.Site, []siteapi.AttemptInfo{{Job: b.Job, Epoch: 2}, at(c)}, open, aborted, "", ""}, // after a restore
		"an impossible attempt":  {w.Site, []siteapi.AttemptInfo{{Job: b.Job, Epoch: 1 << 40}, at(c)}, open, aborted, b.Job, ""},
		"the same, twice":        {w.Site, []siteapi.AttemptInfo{at(b), at(b), at(c)}, "", aborted, "", ""},
		"another site":           {other, nil, "", "", "", ""},
		"another site's attempt": {other, []siteapi.AttemptInfo{at(b)}, "", "", b.Job, ""},
	} {
		r := w.SendPoll(tc.site, tc.site.PollRequest(0, 0, tc.journal...))
		var leases []string
		for _, l := range r.Leases {
			leases = append(leases, fmt.Sprint(l.Job))
		}
		same := func(what, got, want string) {
			if want = strings.TrimPrefix(coordtest.JobID(want), "."); got != want {
				t.Errorf("%s: %s: %q, want %q", name, what, got, want)
			}
		}
		same("leases", strings.Join(leases, " "), tc.leases)
		same("cancel", refs(r.Cancel), tc.cancel)
		same("forget", refs(r.Forget), tc.forget)
		same("watch", refs(r.Watch), tc.watch)
		if len(r.SFTP) != 1 || r.Time.IsZero() {
			t.Errorf("%s: %+v", name, r)
		}
	}
	w.Get("/api/v1/jobs/" + b.Job + "/logs/stdout") // somebody looks
	if r := w.SendPoll(w.Site, w.Site.PollRequest(0, 0, at(b))); refs(r.Watch) != b.Job {
		t.Errorf("%+v", r)
	}
}

func refs(all []siteapi.AttemptRef) string {
	var text []string
	for _, r := range all {
		text = append(text, r.Job)
	}
	return strings.Join(text, " ")
}

// TestHeldPollWakes: a held poll is answered as soon as a job is queued or aborted.
func TestHeldPollWakes(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		held := w.HoldPoll(w.Site, w.Site.PollRequest(1, 50))
		job := w.Create("trial")
		began := time.Now()
		w.Post(job+"/phase", "PHASE", "RUN")
		r := <-held
		if len(r.Leases) != 1 || r.Leases[0].Job != coordtest.JobID(job) || time.Since(began) > 10*time.Second {
			t.Errorf("after %s: %+v", time.Since(began), r)
		}
		held = w.HoldPoll(w.Site, w.Site.PollRequest(3, 50, siteapi.AttemptInfo{Job: r.Leases[0].Job, Epoch: 1}))
		w.Post(job+"/phase", "PHASE", "ABORT")
		if r := <-held; refs(r.Cancel) != coordtest.JobID(job) {
			t.Errorf("%+v", r)
		}
	})
}

// TestSilence: a site that does not poll is offline, and its jobs say since when.
func TestSilence(t *testing.T) {
	w := coordtest.NewWorld(t, func(c *coordinator.Config) { c.OfflineAfter = time.Nanosecond })
	job := w.Run("trial")
	w.Site.TakeLease().Report("running")
	var sites struct{ Sites []struct{ State string } }
	w.JSON(coordtest.Operator, "/sites", &sites)
	if sites.Sites[0].State != "offline" {
		t.Errorf("%+v", sites)
	}
	if text := w.Get(job).Text(); !strings.Contains(text, "siteUnreachableSince") {
		t.Errorf("%s", text)
	}
}

// TestFence: of two agents of one site the newer one works. The older one ends when the newer one keeps polling.
func TestFence(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		old := w.Site.PollRequest(1, 50)
		held := w.HoldPoll(w.Site, old)
		fresh := w.Site.PollRequest(2, 0)
		fresh.Boot = ids.NewKey()
		w.SendPoll(w.Site, fresh)
		if r := <-held; r.Refused != "503 busy" {
			t.Errorf("the held poll of the older agent: got %+v, want 503 busy", r)
		}
		w.Site.Call(siteapi.PollPath, old, nil)
		fresh.Wait = 30
		for range 4 {
			time.Sleep(time.Second)
			w.SendPoll(w.Site, fresh)
		}
		if status, e := w.Site.Call(siteapi.PollPath, old, nil); status != 409 || e.Code != siteapi.CodeStale ||
			!strings.Contains(e.Message, "another agent") {
			t.Errorf("the older agent: got %d %+v, want 409 stale", status, e)
		}
		job := w.Run("trial")
		if r := w.SendPoll(w.Site, fresh); len(r.Leases) != 1 || r.Leases[0].Job != coordtest.JobID(job) {
			t.Errorf("the newer agent: got %+v, want the job", r)
		}
	})
}

// TestLatePollAfterElection: the last poll of an agent that has ended arrives at a leader which never saw that agent.
func TestLatePollAfterElection(t *testing.T) {
	nodes := coordtest.NewCluster(t, 3)
	site := nodes[0].AddSite("paris")
	ended, live := site.PollRequest(1, 0), site.PollRequest(1, 0)
	ended.Start = siteapi.Start{Folder: "f", Count: 1}
	live.Start, live.Boot = siteapi.Start{Folder: "f", Count: 2}, ids.NewKey()
	nodes[1].Lead()

	for i, step := range []struct {
		poll siteapi.PollRequest
		want int
	}{{live, 200}, {ended, 503}, {live, 200}} {
		if status, e := site.Call(siteapi.PollPath, step.poll, nil); status != step.want {
			t.Errorf("poll %d: got %d %+v, want %d", i+1, status, e, step.want)
		}
	}
}
