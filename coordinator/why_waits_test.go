package coordinator_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/setting"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// reportQueue makes a site describe its batch queue in each poll.
func reportQueue(site *coordtest.Site, q siteapi.BatchQueue) {
	site.ChangePoll = func(r *siteapi.PollRequest) {
		unused := siteapi.BatchQueue{Cores: 99, Idle: []siteapi.NodeKind{{Count: 1, Cores: 99}}}
		r.Queues = []siteapi.BatchQueue{unused, q}
		r.Accepts[0].Queue = 1
	}
	site.Poll(4, 0)
}

// TestFullSiteIsNotCalledFree has a job that is pinned to a full cluster, a free cluster, and a site without a report.
func TestFullSiteIsNotCalledFree(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		lyon := w.AddSite("lyon")
		w.AddSite("old").Poll(4, 0)
		reportQueue(w.Site, siteapi.BatchQueue{Partition: "<long>", Cores: 64, Waiting: 1, LongestWaitSeconds: 30})
		reportQueue(lyon, siteapi.BatchQueue{Cores: 8, Idle: []siteapi.NodeKind{{Count: 1, Cores: 2}}})
		job := coordtest.JobID(w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN", setting.SiteField, "paris"))
		w.Site.TakeLease().Report("submitted")
		time.Sleep(10 * time.Second)

		var list userapi.SiteStatusList
		w.JSON(coordtest.Alice, "/site-status", &list)
		for i, want := range []int{2, 4, 0} {
			if site := list.Sites[i]; site.Free.Slots != want {
				t.Errorf("%s has %d free slots, want %d", site.Name, site.Free.Slots, want)
			}
		}
		const full = "0 of 64 cores idle in &lt;long&gt;, a job has been waiting for 40 s"
		coordtest.CheckHas(t, w.GetAs(coordtest.Alice, "/sites").Text(), full, "2 of 8 cores idle", "wait not known")
		coordtest.CheckHas(t, w.GetAs(coordtest.Alice, "/codes/trial").Text(),
			"is busy: "+full, "has free capacity: 2 of 8 cores idle", "not known whether the job would start")

		const reason = "the site lyon is free, but the job is only for paris"
		const advice = "The site lyon is free. To let the job start there, submit it without --site."
		why := "/api/v1/jobs/" + job + "/why"
		coordtest.CheckHas(t, w.GetAs(coordtest.Alice, why).Text(), reason, advice, `"batch":{"site":"paris","seconds":10}`)
		coordtest.CheckHas(t, w.GetAs(coordtest.Alice, "/jobs/"+job).Text(), reason, advice, "The job waits there: "+full)

		reportQueue(lyon, siteapi.BatchQueue{Cores: 8})
		if text := w.GetAs(coordtest.Alice, why).Text(); strings.Contains(text, "is free") {
			t.Errorf("all clusters are full, but one is called free: %s", text)
		}
	})
}

// TestMoveIsNoFailure checks what users read about a job that has moved.
func TestMoveIsNoFailure(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		job := coordtest.JobID(w.CreateAs(coordtest.Alice, "trial", "PHASE", "RUN"))
		read := func(path string) string { return w.GetAs(coordtest.Alice, path).Text() }
		first := w.Site.TakeLease()
		first.Report("submitted")
		moved := siteapi.ReturnRequest{Reason: "the cluster is full", Moved: true}
		w.Want(http.StatusOK, w.Site.Post(first.Path()+"/return", moved))
		coordtest.CheckHas(t, read("/api/v1/jobs/"+job), "the job is moving from the batch queue of paris")

		lyon := w.AddSite("lyon")
		second := lyon.TakeLease()
		coordtest.CheckHas(t, read("/api/v1/jobs/"+job), `"move":{"to":"lyon","reason":"the cluster is full"}`)
		coordtest.CheckHas(t, read("/jobs/"+job), "<dt>Moved to</dt> <dd>lyon</dd>", "<dd>the cluster is full</dd>")

		second.Fail("preempted", "the node is needed", siteapi.Facts{})
		coordtest.CheckHas(t, read("/api/v1/jobs/"+job), "the next attempt starts in 5 s")
	})
}

// TestFreePersonalSiteStaysPrivate: only the owner of a personal site learns that it is free.
func TestFreePersonalSiteStaysPrivate(t *testing.T) {
	coordtest.FakeTime(t, func(t *testing.T) {
		w := coordtest.NewWorld(t, coordtest.InMemory)
		den := w.AddSiteAs(coordtest.Alice, userapi.AddSite{Name: "den", Personal: true})
		reportQueue(den, siteapi.BatchQueue{Cores: 8, Idle: []siteapi.NodeKind{{Count: 1, Cores: 8}}})
		reportQueue(w.Site, siteapi.BatchQueue{Cores: 64})
		why := func(token string, pairs ...string) string {
			job := w.CreateAs(token, "trial", append(pairs, "PHASE", "RUN")...)
			return w.GetAs(token, "/api/v1/jobs/"+coordtest.JobID(job)+"/why").Text()
		}

		coordtest.CheckHas(t, why(coordtest.Alice, setting.AvoidSiteField, "den.alice"), "without --avoid-site")
		coordtest.CheckHas(t, why(coordtest.Alice, setting.SiteField, "paris"),
			"another site is free, but the job is only for paris", "The site den.alice is free.")

		text := why(coordtest.Bob, setting.SiteField, "paris")
		if strings.Contains(text, "is free") || strings.Contains(text, "den.alice") {
			t.Errorf("bob learns about the site of alice: %s", text)
		}
	})
}
