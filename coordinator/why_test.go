package coordinator_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// TestWhy checks what the owner of a waiting job, an operator and others read about it.
func TestWhy(t *testing.T) {
	w := coordtest.NewWorld(t, coordtest.InMemory)
	lyon := w.AddSite("lyon")
	for _, site := range []*coordtest.Site{w.Site, lyon} {
		r := site.PollRequest(2, 0)
		r.Free = siteapi.Capacity{}
		if site == lyon {
			r.Capabilities.MaxSeconds, r.Accepts = 7200, []siteapi.AcceptRule{{MaxMemoryBytes: 1 << 30}}
		}
		w.SendPoll(site, r)
	}
	first := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN", "resource_memory", "2 GiB")
	job := w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN", "resource_memory", "2 GiB")
	path := "/jobs/" + coordtest.JobID(job) + "/why"
	testenv.WaitFor(t, "a place in the queue", func() bool {
		var why userapi.Why
		w.JSON(coordtest.Alice, path, &why)
		return why.Place != nil && why.Place.Before == 1
	})

	var why userapi.Why
	w.JSON(coordtest.Alice, path, &why)
	if p := why.Place; !p.OwnerFirst || p.Groups != nil || why.Phase != "QUEUED" ||
		p.Text != "1 of its owner's jobs is ahead of it. By fair share, its owner is next." {
		t.Errorf("place: %+v", p)
	}
	if len(why.Sites) != 2 || why.Sites[0].Accepts || why.Sites[0].Needs != "2 GiB" || why.Sites[0].Allows != "1 GiB" ||
		!why.Sites[1].Accepts || !strings.Contains(why.Sites[1].Text, "is busy: 0 of 2 slots") {
		t.Errorf("sites: %+v", why.Sites)
	}
	if want := []string{"With at most 1 GiB of memory, 1 more site could run it."}; !slices.Equal(why.Advice, want) {
		t.Errorf("advice: %q", why.Advice)
	}

	page := w.GetAs(coordtest.Alice, "/jobs/"+coordtest.JobID(job)).Text()
	coordtest.CheckHas(t, page, "1 of its owner&#39;s jobs is ahead of it.", "With at most 1 GiB of memory, 1 more site could run it.",
		"1 site accepts this job", "<dt>lyon</dt><dd>Memory 2 GiB is over its limit of 1 GiB.")

	var all userapi.Why
	if w.JSON(coordtest.Operator, path, &all); all.Place.Groups == nil || *all.Place.Groups != 0 {
		t.Errorf("an operator sees %+v", all.Place)
	}
	w.Want(http.StatusNotFound, w.GetAs(coordtest.Bob, "/api/v1"+path))

	w.PostAs(coordtest.Alice, "/rest/trial/"+coordtest.JobID(first)+"/phase", http.StatusSeeOther, "PHASE", "ABORT")
	var ended userapi.Why
	w.JSON(coordtest.Alice, "/jobs/"+coordtest.JobID(first)+"/why", &ended)
	if ended.Phase != "ABORTED" || ended.Place != nil || len(ended.Sites) > 0 {
		t.Errorf("after the abort: %+v", ended)
	}
}

// TestCheck checks jobs that are not created, and the usual wait at a site.
func TestCheck(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		for range 3 {
			job := w.Run("trial")
			time.Sleep(time.Minute)
			w.Site.Complete(job, coordtest.MainOutput("42"))
		}
		check := func(body string, status int) *coordtest.Answer {
			t.Helper()
			return w.Want(status, w.Do(coordtest.Request{
				Method: http.MethodPost, Path: "/api/v1/definitions/trial/check", Token: coordtest.Alice,
				Type: "application/json", Body: strings.NewReader(body),
			}))
		}
		var got userapi.SiteAnswers
		if err := json.Unmarshal(check(`{}`, http.StatusOK).Body, &got); err != nil || len(got.Sites) != 1 {
			t.Fatalf("%+v, %v", got, err)
		}
		if wait := got.Sites[0].Wait; wait == nil || wait.Jobs != 3 || wait.MedianSeconds < 59 || wait.MostSeconds > 61 {
			t.Errorf("usual wait: %+v", wait)
		}
		w.WantWords(check(`{"parameters":{"resource_cores":["2"]}}`, http.StatusOK).Text(), `"needs":"2","allows":"1"`)

		w.WantWords(check(`{"sites":["lyon"]}`, http.StatusOK).Text(), "the job is only for lyon",
			"If the job were not restricted to certain sites, 1 site could run it.")
		w.WantWords(check(`{"parameters":{"number":["x"],"unknown":["1"]}}`, http.StatusBadRequest).Text(), "number", "unknown")
		w.WantWords(check(`{"parameters":{"data":["https://b.example/x"]}}`, http.StatusOK).Text(), `"rule":"url"`)
		check(`{"uploads":[{"input":"nothing","size":1}]}`, http.StatusBadRequest)
		form := w.GetAs(coordtest.Alice, "/codes/trial?resource_cores=2").Text()
		coordtest.CheckHas(t, form, "<dt>paris</dt><dd>2 cores are over its limit of 1.", "With at most 1 core, 1 site could run it.")
		preview := w.PostAs(coordtest.Alice, "/codes/trial/preview", http.StatusOK, "text", "x").Text()
		coordtest.CheckHas(t, preview, `<dd id="sites">paris</dd>`, "Such jobs usually wait 1 min.")
		var list userapi.JobList
		if w.JSON(coordtest.Operator, "/jobs", &list); len(list.Jobs) != 3 {
			t.Errorf("%d jobs after the checks", len(list.Jobs))
		}
	})
}

// TestAdvice checks who sees the use of whose jobs.
func TestAdvice(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		for i := range 6 {
			owner := coordtest.Alice
			if i == 0 {
				owner = coordtest.Bob
			}
			w.CreateAs(owner, "trial", "PHASE", "RUN")
			a := w.Site.TakeLease()
			a.Report("running")
			a.Commit(siteapi.Facts{Usage: &siteapi.Usage{CPUSeconds: 50, WallSeconds: 100, MaxRSSBytes: 10 << 20}},
				coordtest.MainOutput("42"))
		}
		for token, want := range map[string]struct {
			jobs     int
			all      bool
			hasValue bool
		}{coordtest.Alice: {5, false, true}, coordtest.Bob: {1, false, false}, coordtest.Operator: {6, true, true}} {
			var got userapi.ResourceAdvice
			w.JSON(token, "/definitions/trial/advice", &got)
			hasValue := strings.HasPrefix(got.RunTime.Advice, "Ask for a time limit of 5 m instead of 1 h") &&
				strings.HasPrefix(got.Memory.Advice, "Ask for 16 MiB instead of 64 MiB")
			if got.Jobs != want.jobs || got.AllUsers != want.all || hasValue != want.hasValue || got.Memory.Median != 10<<20 {
				t.Errorf("%s: %+v", token, got)
			}
		}
		w.Want(http.StatusNotFound, w.GetAs(coordtest.Alice, "/api/v1/definitions/none/advice"))
	})
}
