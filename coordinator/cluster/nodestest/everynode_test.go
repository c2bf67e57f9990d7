package nodestest

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// withThreeNodes runs a test with three nodes. The first one leads, and publishes the definitions.
func withThreeNodes(t *testing.T, test func(t *testing.T, a, b, c *coordtest.Node)) {
	coordtest.FakeTime(t, func(t *testing.T) {
		shortGrace := func(c *coordinator.Config) { c.FileGrace = 5 * time.Second }
		first := coordtest.NewWorld(t, coordtest.InMemory, coordtest.WithPeers, shortGrace)
		test(t, first.Node, first.AddNode(simulated, shortGrace), first.AddNode(simulated, shortGrace))
	})
}

// waiting starts a request, and returns when it waits.
func waiting[A any](request func() A) <-chan A {
	answer := make(chan A, 1)
	go func() { answer <- request() }()
	time.Sleep(time.Second)
	return answer
}

func TestWaitingSurvivesChangesOfLeader(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *coordtest.Node) {
		site := b.AddSite("brest")
		poll := waiting(func() *siteapi.PollResponse { return site.Poll(1, 25) })
		var sites userapi.SiteList
		if c.JSON(coordtest.Operator, "/sites", &sites); sites.Sites[0].State != "online" {
			t.Errorf("on a third node: %+v", sites)
		}
		b.Lead()
		time.Sleep(7 * time.Second) // longer than a call waits for a leader
		c.Lead()
		job := coordtest.JobID(a.Create("trial", "PHASE", "RUN"))
		if answer := <-poll; len(answer.Leases) != 1 || answer.Leases[0].Adopt {
			t.Fatalf("the poll at a follower: %+v", answer)
		}
		attempt := site.TakeLease()

		wait := waiting(func() *coordtest.Answer { return c.Get("/rest/trial/" + job + "?WAIT=30") })
		a.Lead()
		attempt.Report("running")
		if answer := <-wait; !strings.Contains(answer.Text(), "EXECUTING") {
			t.Errorf("WAIT: %d %s", answer.Status, answer.Text())
		}

		send := func(offset int, text string) string {
			return b.Do(coordtest.Request{
				Method: http.MethodPost, Path: fmt.Sprint(attempt.Path(), "/logs/stdout/live?offset=", offset),
				Token: site.Token(), Body: strings.NewReader(text),
			}).Text()
		}
		send(0, "one\n")
		log := waiting(func() *coordtest.Answer { return c.Get("/api/v1/jobs/" + job + "/logs/stdout?offset=4&wait=30") })
		b.Lead()
		time.Sleep(time.Second)
		if answer := send(4, "two\n"); !strings.Contains(answer, `"next":-1`) {
			t.Errorf("the new leader does not ask for the begin of the log: %s", answer)
		}
		if answer := send(0, "one\ntwo\n"); !strings.Contains(answer, `"watching":true`) {
			t.Errorf("the new leader does not know the reader: %s", answer)
		}
		sent := time.Now()
		if answer := <-log; answer.Text() != "two\n" || time.Since(sent) > time.Second {
			t.Errorf("live log after %v: %d %q", time.Since(sent), answer.Status, answer.Text())
		}
	})
}

func TestFollowersShowWhatWasAcknowledged(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *coordtest.Node) {
		begun := time.Now()
		var job string
		for range 10 {
			job = b.Create("trial", "PHASE", "RUN")
			c.View(job)
		}
		if waited := time.Since(begun); waited > 0 { // simulated time passes only while everything waits
			t.Errorf("followers waited %v for news of commits", waited)
		}

		time.Sleep(time.Second)
		var why userapi.Why
		if c.JSON(coordtest.Operator, "/jobs/"+coordtest.JobID(job)+"/why", &why); why.Place == nil {
			t.Errorf("no place in the queue on a follower: %+v", why)
		}

		site := c.AddSite("brest")
		sftp, err := site.Dial()
		if err != nil {
			t.Fatal(err)
		}
		begun = time.Now()
		if err := a.API().RevokeSite(t.Context(), "brest"); err != nil {
			t.Fatal(err)
		}
		if _ = sftp.Wait(); time.Since(begun) > time.Second {
			t.Error("the connection of a revoked site to another node stayed open")
		}
	})
}

func TestUpdatesThroughTwoNodes(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *coordtest.Node) {
		for range 10 {
			job := "/rest/trial/" + coordtest.JobID(a.Create("trial"))
			var updates sync.WaitGroup
			updates.Go(func() { b.Post(job+"/parameters", userapi.SiteField, "wanted-site") })
			updates.Go(func() { c.Post(job+"/parameters", userapi.AvoidSiteField, "avoided-site") })
			updates.Wait()
			got := a.Get("/api/v1/jobs/" + coordtest.JobID(job)).Text()
			if !strings.Contains(got, "wanted-site") || !strings.Contains(got, "avoided-site") {
				t.Fatalf("an update was lost: %s", got)
			}
		}
	})
}
